// Too long for CI, where shared-files.test.ts lets Waiter find data on one host.
import { join } from 'node:path'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { deployApp, runCommand } from '../support/deployed-app.ts'
import { long } from '../support/long-tests.ts'
import { LATEST_RELEASE, unpackPrograms } from '../support/released.ts'
import { createHosts, untilVoters } from '../support/several-hosts.ts'
import { webAppSource } from '../support/web-app.ts'

/** `/save/PATH` writes a file, `/read/PATH` reads one, and `/` answers with the directory in which the server runs. */
const SERVER = `const fs = require('fs'), { dirname } = require('path')
fs.mkdirSync('public', { recursive: true }), fs.writeFileSync('public/sitemap.xml', String(Date.now()))
fs.writeFileSync(process.env.HOME + '/.machine-id', String(Date.now()))
${webAppSource('/', '/save*', '/read*')}(({ url }, response) => {
  const [, verb, path] = /^.(\\w*).?(.*)/.exec(url)
  if (verb === 'save') fs.mkdirSync(dirname(path), { recursive: true }), fs.writeFileSync(path, String(Math.random()))
  response.end(verb === 'read' ? String(fs.existsSync(path)) : process.cwd())
}).listen(process.env.PORT)`

t.test('on three hosts, uploads tie a token to one, and only a store limits it', long(), async t => {
  const hosts = createHosts(t)
  const a = await hosts.start('a')
  await hosts.start('b', [a])
  await hosts.start('c', [a])
  await untilVoters(a, ['a-1', 'b-1', 'c-1'])
  const { runHere, directory, remove } = createCommandLine(a.url)
  t.teardown(remove)
  const run = async (line: string) => t.match(await runHere(line.split(' ')), { code: 0 }, line)
  const deploy = (token: string, code: string, keys = {}) => {
    const settings = { cmd: 'exec node server.js', cpus: 0.1, mem: 128, ...keys }
    writeFiles(join(directory, token), { 'waiter-app.yaml': settings, 'server.js': `${SERVER}\n// ${code}` })
    return run(`deploy ${token} --watch-secs 0`)
  }
  const get = async (host: string, path = '/') => (await a.request({ path, headers: { host } })).text
  const read = (token: string) => a.api(`/token?token=${token}`)

  await deploy('album', "It lists its pictures in 'index.json'.")
  await get('album', '/save/pics/1.jpg')
  await run('kill album')
  t.equal(await get('album', '/read/pics/1.jpg'), 'true')
  t.has(await read('album'), { keep: ['pics'], 'single-instance': false })
  await get('album', '/save/pics/index.json')
  await deploy('album', '2')
  t.has(await read('album'), { 'single-instance': true })
  t.equal(await get('album', '/read/pics/1.jpg'), 'true')
})

t.test(
  "beside a host of the latest release, the leader's kept paths outlast writes through that host",
  long(),
  async t => {
    const released = unpackPrograms(LATEST_RELEASE)
    const hosts = createHosts(t)
    const a = await hosts.start('a')
    const describe = (code: string) => ({
      'waiter-app.yaml': { cmd: 'exec node server.js', cpus: 0.1, mem: 128, 'health-check-url': '/' },
      'server.js': `${SERVER}\n// ${code}`,
    })
    // The first version must start on the upgraded host, so the other one joins later, with a token that it knows.
    const old = { url: a.url, programs: released.path }
    await deployApp({ ...old, token: 'album', files: describe('1') })
    await a.request({ path: '/save/pics/1.jpg', headers: { host: 'album' } })
    const b = await hosts.start('b', [a], [], released.options)
    const viaOld = { ...old, url: b.url }
    const expectPictures = async (names: readonly string[], when: string): Promise<void> => {
      for (const [waiter, name] of [a, b].flatMap(waiter => names.map(name => [waiter, name] as const))) {
        const { status, text } = await waiter.request({ path: `/read/pics/${name}`, headers: { host: 'album' } })
        t.strictSame([status, text], [200, 'true'], `${name} is there ${when}`)
      }
      const { keep, 'single-instance': isSingle } = await b.api('/token?token=album')
      t.strictSame([keep.includes('pics'), isSingle], [true, false])
    }
    await runCommand(viaOld, ['kill', 'album'])
    await expectPictures(['1.jpg'], 'after a sleep')
    await b.request({ path: '/save/pics/2.jpg', headers: { host: 'album' } })
    // The command of 0.6.0 would take an amendment during its deployment for somebody else's write.
    await deployApp({ url: b.url, token: 'album', files: describe('2') })
    await expectPictures(['1.jpg', '2.jpg'], 'after a deployment')
    await runCommand(viaOld, ['rollback', 'album', '--wait'])
    await expectPictures(['1.jpg', '2.jpg'], 'after a rollback')
  },
)
