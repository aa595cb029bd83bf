// The first copy of a kept path cannot come from another host, but `waiter data recover` brings its files.
import { join } from 'node:path'
import { eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { createHosts } from '../support/several-hosts.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'
import { webAppSource } from '../support/web-app.ts'

/** Each host's instance writes to a directory of its own. `/stored` reads them through the directory of the first release. */
const SERVER = `const fs = require('fs'), own = 'photos-' + process.env.HOST.split('.').pop()
${webAppSource('/', '/add', '/stored')}(({ url }, response) => {
  if (url === '/add') fs.mkdirSync(own, { recursive: true }), fs.writeFileSync(own + '/a.jpg', __dirname)
  const top = url === '/stored' ? fs.readFileSync(own + '/a.jpg') : '.'
  const read = name => (fs.existsSync(top + '/' + name + '/a.jpg') ? [name] : [])
  setTimeout(() => response.end(url === '/add' ? own : ['photos-10', 'photos-11'].flatMap(read).join()), 100)
}).listen(process.env.PORT)`

t.setTimeout(TEST_MS_MAX)

const hosts = createHosts(t)
const waiter = await hosts.start('a')
await hosts.start('b', [waiter])
const { runHere, directory, remove } = createCommandLine(waiter.url)
t.teardown(remove)

const run = (line: string) => runHere(line.split(' '))
const get = async (host: string, path: string) => (await waiter.request({ path, headers: { host } })).text

function deploy(token: string, edition: string, more: object) {
  const keys = { cmd: 'exec node server.js', cpus: 0.1, mem: 128, 'auto-keep': false, 'release-cmd': 'true', ...more }
  writeFiles(join(directory, token), { 'waiter-app.yaml': keys, 'server.js': SERVER, edition })
  return run(`deploy ${token} --watch-secs 0`)
}

async function writeOnBothHosts(token: string): Promise<void> {
  await deploy(token, 'one', { 'min-instances': 2, 'concurrency-level': 1 })
  const written = new Set<string>()
  const write = async () => {
    for (const place of await Promise.all([get(token, '/add'), get(token, '/add')])) written.add(place)
    return written.size === 2 || undefined
  }
  await eventually(write, 'a file on each host', { everyMs: 1 })
}

t.test('the choice of a copy runs the release step that has waited for it', async t => {
  await writeOnBothHosts('album')
  const both = await deploy('album', 'two', { keep: ['photos-10', 'photos-11'] })
  t.match(both, { code: 1, stderr: /Waiter cannot fetch.*waiter data keep album --from none/s })
  const chosen = await run('data keep album --from none')
  t.equal(chosen.code, 0, chosen.stderr)
})

t.test('files of another host come back at a path that the token does not keep yet', async t => {
  await writeOnBothHosts('blog')
  t.match(await deploy('blog', 'two', { keep: ['uploads'] }), { code: 0 })
  const { entries } = JSON.parse((await run('data recover blog --json')).stdout)
  for (const { id } of entries.filter(({ examples }) => /photos/.test(examples))) {
    const recovered = await run(`data recover blog ${id}`)
    t.equal(recovered.code, 0, recovered.stderr)
  }
  t.equal(await get('blog', '/'), 'photos-10,photos-11')
  t.equal(await get('blog', '/stored'), 'photos-10,photos-11', 'a stored path leads to them')
})
