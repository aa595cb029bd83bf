import { join } from 'node:path'
import { claimPorts, eventually } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { shareWaiter } from '../support/shared-waiter.ts'
import { TEST_MS_MAX } from '../support/time-limit.ts'

t.setTimeout(TEST_MS_MAX)
const { first: port } = await claimPorts()
const waiter = await shareWaiter()
const { runHere: run, directory, remove } = createCommandLine(waiter.url)
t.teardown(remove)

const get = async (token: string) => (await waiter.request({ path: '/', headers: { 'x-waiter-token': token } })).text
const listen = (text: string, at: number | string): string =>
  `require('http').createServer((q, s) => s.end('${text}')).listen(${at}, '127.0.0.1');`
const write = (folder: string, program: string, settings = {}): string =>
  writeFiles(join(directory, folder), {
    'waiter-app.yaml': { cmd: 'exec $WAITER_NODE server.js', ...settings },
    'server.js': program,
  })

t.test('a folder with --port is deployed, updated, withdrawn and rolled back', async t => {
  write('shop', listen('one', port), { 'release-cmd': 'true' })
  const first = await run(['deploy', 'shop', '--port', String(port), '--json'])
  t.match([first.code, JSON.parse(first.stdout)], [0, { port }], 'it serves', first)
  t.equal(await get('shop'), 'one')
  write('shop', listen('two', port))
  t.match(await run(['deploy', 'shop']), { code: 0 }, 'the port stays')
  t.equal(await get('shop'), 'two')
  write('shop', 'console.error("\\x1b[31mError: no database\\x1b[39m"); process.exitCode = 1')
  t.match(await run(['deploy', 'shop']), { code: 1, stderr: /\| Error: no database\n/ })
  await eventually(async () => (await get('shop')) === 'two' || undefined, 'the earlier version')
  write('shop', listen('three', port))
  t.match(await run(['deploy', 'shop', '--watch-secs', '0']), { code: 0 })
  t.match(await run(['rollback', 'shop']), { code: 0 })
  await eventually(async () => (await get('shop')) === 'two' || undefined, 'the earlier version')
})

t.test('a Node server with a port in its code runs beside its own tag', async t => {
  const deploy = (text: string) => {
    const program = `const port = ${port + 3}\n${listen(text, 'port')}`
    writeFiles(join(directory, 'moved'), { 'package.json': {}, 'server.js': program })
    return run(['deploy', 'moved', '--watch-secs', '0'])
  }
  t.match(await deploy('one'), { code: 0 })
  t.match(await run(['tag', 'set', 'moved', 'v1']), { code: 0 })
  t.match(await deploy('two'), { code: 0 })
  t.strictSame([await get('moved---v1'), await get('moved')], ['one', 'two'])
})

t.test('a fixed port is refused without single-instance, and with an image', async t => {
  write('many', '', { 'single-instance': false })
  t.match(await run(['deploy', 'many', '--port', '3000']), { code: 1, stderr: /fixed-port needs single-instance/ })
  t.match(await run(['update', 'shop', '--image', 'nginx']), { code: 1, stderr: /fixed-port is for processes/ })
})

const LONG = { skip: SKIPS_LONG_TESTS, timeout: 120_000 }

t.test('a port that another token holds fails the deployment', LONG, async t => {
  write('second', listen('second', port))
  t.equal(await get('shop'), 'two')
  t.match(await run(['deploy', 'second', '--port', String(port)]), { code: 1, stderr: /in use by an instance/ })
  t.match(await get('second'), /Deployment Error.*port-taken/s)
})

t.test('the port of a new token is found, and a wrong guess is taken back', LONG, async t => {
  write('found', listen('found', port + 1))
  const debug = `require('net').createServer(socket => socket.destroy()).listen(${port + 2}, '127.0.0.1');`
  write('slow', `${debug} setTimeout(() => { ${listen('slow', 'process.env.PORT')} }, 13_000)`)
  const [found, slow] = await Promise.all([run(['deploy', 'found']), run(['deploy', 'slow'])])
  t.match(found, { code: 0, stderr: new RegExp(`now has fixed-port: ${port + 1}`) })
  t.equal(await get('found'), 'found')
  t.match(await run(['deploy', 'found']), { code: 0, stderr: /Nothing has changed/ })
  t.match(slow, { code: 0, stderr: /now has fixed-port.*The token is as before/s })
  t.equal(await get('slow'), 'slow')
})

t.test('a new token that refuses /status is checked at /, unless it refuses that too', LONG, async t => {
  const answer = (status: string, at: number | string): string =>
    `require('http').createServer((q, s) => s.writeHead(${status}).end('picky')).listen(${at}, '127.0.0.1')`
  write('picky', answer("q.url === '/' ? 200 : 422", port + 5))
  write('hostile', answer('400', 'process.env.PORT'), { 'grace-period-secs': 2 })
  const [picky, hostile] = await Promise.all([run(['deploy', 'picky']), run(['deploy', 'hostile'])])
  t.match(picky, { code: 0, stderr: /now has fixed-port.*now has health-check-url: \/\n/s })
  t.match(await run(['deploy', 'picky']), { code: 0, stderr: /Nothing has changed/ })
  t.equal(await get('picky'), 'picky')
  t.match(hostile, { code: 1, stderr: /The token is as before.*fails\. GET \/status on port \d+ answered 400/s })
})

t.test('the printed command undoes a guess that has taken a port for metrics', LONG, async t => {
  write('late', `${listen('metrics', port + 3)} setTimeout(() => { ${listen('late', 'process.env.PORT')} }, 13_000)`)
  const { stderr } = await run(['deploy', 'late'])
  t.match(await run(/undo this: waiter (.*)/.exec(stderr)?.[1]?.split(' ') ?? []), { code: 0 })
  t.match(await run(['deploy', 'late']), { code: 0 })
  await eventually(async () => (await get('late')) === 'late' || undefined, 'the right port')
})

t.test('the port of a sleeping token is not given to a new one', LONG, async t => {
  const create = `create sleeper --cmd true --cpus 0.1 --mem 64 --version 1 --single-instance true --fixed-port ${port + 4}`
  t.match(await run(create.split(' ')), { code: 0 })
  write('neighbour', listen('neighbour', port + 4))
  const { stderr } = await run(['deploy', 'neighbour', '--wait-timeout', '15'])
  t.match(stderr, /^(?!.*sleeper).*Another token has that fixed port/s)
})
