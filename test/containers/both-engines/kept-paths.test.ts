// The paths that an image keeps, as a user meets them.
import { chownSync, mkdirSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../../packages/cli/test/support/command-line.ts'
import { createLayer } from '../../support/namespaces/layers.ts'
import { postToken } from '../../support/services.ts'
import { IMAGES, pushImage } from '../fixture.ts'
import { imageService, startWaiterWithEngine } from '../waiter.ts'

const IMAGE = 'registry.test:5000/notes:1'
const layer = await createLayer(root => {
  for (const name of ['own', 'of-root', 'srv', 'srv/seeded']) mkdirSync(join(root, name))
  for (const name of ['own/seed', 'srv/seeded/seed', 'file']) writeFileSync(join(root, name), 'seed')
  for (const name of ['own', 'own/seed']) chownSync(join(root, name), 1234, 1234)
  symlinkSync('/etc', join(root, 'own/link'))
})
await pushImage(IMAGE, {
  from: IMAGES.shell,
  layers: [layer],
  config: { User: '1234', Volumes: { '/data': {}, '/srv/seeded': {}, '/tmp': {} } },
})
const waiter = await startWaiterWithEngine()
const cli = createCommandLine(waiter.url)
t.teardown(() => Promise.all([waiter.stop(), cli.remove()]))
const run = (line: string) => cli.runHere(line.split(' '))
const call = async (token: string, path: string, body?: string) =>
  (await waiter.request({ path, headers: { 'x-waiter-token': token }, ...(body && { method: 'POST', body }) })).text

t.test("a new token keeps its image's VOLUME, and the image's USER can write to all kept paths", async t => {
  t.match(await run(`deploy --image ${IMAGE} --watch-secs 0 --name notes --env AT=$WAITER_DATA/a`), {
    code: 0,
    stderr: /VOLUME \/data, \/srv\/seeded, which is kept/,
  })
  t.match(await call('notes', '/env'), /AT\W+\/waiter\/data\/a/)
  t.equal(await call('notes', '/read?/srv/seeded/seed'), 'seed')
  for (const file of ['/data/a', '/own/a', '/waiter/data/a'])
    t.equal(await call('notes', `/write?${file}`, file), 'written')
  t.match(await run(`deploy --image ${IMAGE} --watch-secs 0 --name notes`), {
    code: 0,
    stderr: /\/own\/a.*waiter data keep notes \/own\n/s,
  })
  await call('notes', '/write?/own/a', '/own/a')
  t.match(await run('data keep notes /own /of-root /missing'), { code: 0 })
  for (const file of ['/own/seed', '/of-root/a', '/missing/a'])
    t.equal(await call('notes', `/write?${file}`, file), 'written')
  await run('kill notes --force')
  for (const file of ['/data/a', '/own/a', '/waiter/data/a', '/of-root/a', '/missing/a'])
    t.equal(await call('notes', `/read?${file}`), file)
  const [{ path }] = await waiter.api('/data-directories?token=notes')
  t.equal(readlinkSync(join(path, 'paths/%own/own/link')), '/etc', 'a link is copied as a link')
  t.match(await call('notes', '/read?/proc/self/status'), /Uid:\s+1234/)
  t.match(await run('data keep notes /file'), { code: 1, stderr: /\/file is no directory in the image/ })
  await run('delete notes --in-use')
  t.match(await run('data remove notes'), { code: 0 })
})

t.test('an existing token must choose, and keeps the files of its data directory and of its VOLUME', async t => {
  await postToken(waiter, 'old', imageService(IMAGE, { 'run-as-user': 'root', 'data-directory': true }))
  t.match(await run(`deploy --image ${IMAGE} --watch-secs 0 --name old`), {
    code: 1,
    stderr: /VOLUME \/data, \/srv\/seeded are lost.*keep old \/data/s,
  })
  for (const file of ['/data/a', '/waiter/data/a']) t.equal(await call('old', `/write?${file}`, file), 'written')
  t.match(await run('data keep old /data'), { code: 0 })
  for (const file of ['/data/a', '/waiter/data/a']) t.equal(await call('old', `/read?${file}`), file)
  await run('kill old --force')
  await run('rollback old --wait')
  await eventually(
    async () => (await call('old', '/read?/waiter/data/a')) === '/waiter/data/a' || undefined,
    'the data',
  )
})

t.test('a path that contains a VOLUME is refused, because the volume would hide a part of it', async t => {
  await postToken(waiter, 'outer', imageService(IMAGE, { 'run-as-user': 'root' }))
  t.match(await run('data keep outer /srv'), { code: 1, stderr: /the image has the VOLUME \/srv\/seeded in it/ })
})
