// Tokens as `waiter deploy` writes them, whose files Waiter keeps by itself, on three routers.
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { webAppSource } from '../support/web-app.ts'

/** `/save/PATH` writes a file, `/read/PATH` reads one, `/list/DIRECTORY` lists some, and `/hold` answers once the file `pics/go` exists. */
const SERVER = `const fs = require('fs'), { dirname } = require('path')
const pause = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
${webAppSource('/', '/save*', '/hold*', '/list*', '/read*')}(async ({ url }, response) => {
  const [, verb, path] = /^.(\\w*).?(.*)/.exec(url)
  if (verb === 'save') fs.mkdirSync(dirname(path), { recursive: true }), fs.writeFileSync(path, 'x')
  if (verb === 'list' && fs.realpathSync(path) !== require('path').resolve(path)) return response.end('a link')
  while (verb === 'hold' && !fs.existsSync('pics/go')) await new Promise(resolve => setTimeout(resolve, 20))
  response.end(verb === 'list' ? fs.readdirSync(path).join() : verb === 'read' ? fs.readFileSync(path) : 'ok')
}).listen(process.env.PORT)`

const waiter = await startWaiter({ args: ['--nodes', '3'] })
t.teardown(() => waiter.stop())
const cli = createCommandLine(waiter.url)
t.teardown(() => cli.remove())
const run = (line: string) => cli.runHere(line.split(' '))
const root = t.testdir()
const marks = mkdtempSync(`${tmpdir()}/waiter-marks-`)
t.teardown(() => rmSync(marks, { recursive: true }))
const read = (token: string) => waiter.api(`/token?token=${token}`)

function deploy(token: string, code: string, keys: object = {}) {
  const settings = { cmd: 'exec $WAITER_NODE server.js', mem: 128, cpus: 0.1, 'concurrency-level': 1, ...keys }
  writeFiles(`${root}/${token}`, { 'waiter-app.yaml': settings, 'server.js': `${SERVER}\n${code}` })
  return run(`deploy ${root}/${token} --name ${token} --watch-secs 0`)
}

async function get(token: string, path: string, router = 0): Promise<string> {
  const { status, text } = await waiter.request({ port: waiter.ports[router], path, headers: { host: token } })
  return `${status} ${text}`
}

let uploads = 0

/** Uploads through every router until a command has ended. Returns its exit code, the refusals and the lost files. */
async function uploadDuring(token: string, command: ReturnType<typeof run>) {
  const [saved, failures]: string[][] = [[], []]
  let isDone = false
  const clients = waiter.ports.map(async (_, router) => {
    for (let index = 0; !isDone && index < 3_000; index++) {
      const name = `${uploads++}.jpg`
      const answer = await get(token, `/save/pics/${name}`, router)
      if (answer === '200 ok') saved.push(name)
      else failures.push(answer)
    }
  })
  const { code } = await command.finally(() => (isDone = true))
  await Promise.all(clients)
  const present = new Set((await get(token, '/list/pics')).slice('200 '.length).split(','))
  return { code, failures, lost: saved.filter(name => !present.has(name)) }
}

t.test('uploads move into the data directory under load, and bring no single-instance', async t => {
  await deploy('album', '// 1')
  await get('album', '/save/pics/first.jpg')
  await get('album', '/save/log.txt')
  await get('album', '/save/var/cover.jpg')
  for (const [name, command] of [
    ['the first move', () => deploy('album', '// 2', { 'release-cmd': 'test -f pics/first.jpg' })],
    ['a later deployment', () => deploy('album', '// 3')],
    ['a rollback', () => run('rollback album --wait')],
  ] as const)
    t.strictSame(await uploadDuring('album', command()), { code: 0, failures: [], lost: [] }, name)
  // The leader may keep the paths before the command does, in another order.
  const { keep, 'single-instance': isSingle } = await read('album')
  t.strictSame([keep.toSorted(), isSingle], [['pics', 'var'], false])
  await get('album', '/save/var/index.sqlite')
  t.match(await deploy('album', '// 4'), { code: 0, stderr: /runs a single instance/ }, 'until a database appears')
})

t.test('a database brings single-instance, and the command of the status lifts it and loses no file', async t => {
  await deploy('shop', `new (require('node:sqlite').DatabaseSync)('shop.db').exec('create table if not exists a (b)')`)
  t.has(await read('shop'), { keep: ['shop.db'], 'single-instance': true, 'fixed-directory': true })
  await get('shop', '/save/pics/first.jpg')
  const held = [0, 1].map(router => get('shop', '/hold', router))
  const [, command] = await eventually(
    async () =>
      /Waiter chose single-instance.*waiter (update [^\n]*)/s.exec((await run('status shop')).stdout) ?? undefined,
    'the status to explain the queue',
  )
  t.match(await run('run shop --beside -- touch pics/go'), { code: 0 })
  t.strictSame(await Promise.all(held), ['200 ok', '200 ok'])
  t.match(await run(`${command} --wait`), { code: 0, stderr: /several instances may write/ })
  t.has(await read('shop'), { 'single-instance': false })
  t.match(await get('shop', '/list/pics'), 'first.jpg')
  t.match(await deploy('shop', '// 2'), { code: 0 })
  t.has(await read('shop'), { 'single-instance': false }, 'a deployment leaves the choice to the owner')
  await get('shop', '/save/notes/a.md')
  t.match([await run('data keep shop notes'), await get('shop', '/list/notes')], [{ code: 0 }, '200 a.md'])
})

t.test('a store limits the token without a deployment, and a rollback keeps it', async t => {
  const code = `// It saves 'todos.json'.`
  await deploy('list', `${code} 1`)
  await deploy('list', `${code} 2`)
  await get('list', '/save/todos.json')
  t.match(await run('rollback list --wait'), { code: 0 })
  t.equal(await get('list', '/read/todos.json'), '200 x')
  t.has(await read('list'), { keep: ['todos.json'], 'single-instance': true })
})

t.test('the first uploads may arrive while the next version starts', async t => {
  await deploy('late', '// 1')
  const [began, go] = ['began', 'go'].map(name => `${marks}/${name}`)
  const deployment = deploy('late', `fs.writeFileSync('${began}', ''); while (!fs.existsSync('${go}')) pause()`)
  await eventually(() => existsSync(began) || undefined, 'the start of the new version')
  await get('late', '/save/pics/early.jpg')
  writeFileSync(go, '')
  t.strictSame(await uploadDuring('late', deployment), { code: 0, failures: [], lost: [] })
  t.equal(await get('late', '/read/pics/early.jpg'), '200 x')
  t.has(await read('late'), { keep: ['pics'], 'single-instance': false })
})

t.test('data in HOME outlasts its instance, and what a start writes there does not tie a token to a host', async t => {
  await deploy('notes', `fs.writeFileSync(process.env.HOME + '/id', 'x'), process.chdir(process.env.HOME)`)
  t.match(await run('restart notes --wait'), { code: 0 })
  await get('notes', '/save/notes/a.md')
  t.equal((await read('notes')).keep, undefined)
  t.match(await run('kill notes'), { code: 0 })
  t.equal(await get('notes', '/read/notes/a.md'), '200 x')
  t.has(await read('notes'), { keep: ['HOME'], 'single-instance': false })
})

t.test(
  'a file that each start writes into the fixed directory does not become a store with the next version',
  async t => {
    const code = `fs.writeFileSync('sitemap.xml', String(Math.random())) //`
    await deploy('map', `${code} 1`)
    await get('map', '/save/pics/first.jpg')
    t.match(await run('kill map'), { code: 0 })
    t.equal(await get('map', '/read/pics/first.jpg'), '200 x')
    t.match(await deploy('map', `${code} 2`), { code: 0 })
    t.has(await read('map'), { keep: ['pics'], 'fixed-directory': true, 'single-instance': false })
  },
)

t.test('a kept path gets a fixed directory only once requests write there', async t => {
  const code = `fs.mkdirSync('keys', { recursive: true }), fs.existsSync('keys/id') || fs.writeFileSync('keys/id', 'x') //`
  const deployAndRead = async (version: number) => {
    t.match(await deploy('keys', code + version), { code: 0 })
    const { keep, 'fixed-directory': isFixed } = await read('keys')
    return { keep, isFixed }
  }
  await deployAndRead(1)
  for (const version of [2, 3]) t.strictSame(await deployAndRead(version), { keep: ['keys'], isFixed: undefined })
  await get('keys', '/save/keys/1.jpg')
  t.strictSame(await deployAndRead(4), { keep: ['keys'], isFixed: true })
  t.equal(await get('keys', '/read/keys/1.jpg'), '200 x')
})

t.test("the release's files follow deployments, failures and rollbacks, and a command settles a conflict", async t => {
  const ship = (text: string, code = '', keys = {}) => {
    writeFiles(`${root}/site`, { 'pics/logo': text, 'pics/theme': text })
    return deploy('site', code, { 'withdraw-bad-versions': true, ...keys })
  }
  const show = async () => `${await get('site', '/read/pics/logo')}, ${await get('site', '/read/pics/theme')}`
  await ship('1')
  await get('site', '/save/pics/theme')
  await get('site', '/save/pics/first.jpg')
  t.match(await ship('2'), { code: 0, stderr: /deleted pics\/theme, so.*data keep site pics\/theme --from release/s })
  t.equal(await show(), '200 2, 200 x')
  t.match(await run('data keep site pics/theme --from release'), { code: 0 })
  t.equal(await show(), '200 2, 200 2')
  const { code, stderr } = await ship('3')
  t.strictSame([code, /will not see|do not apply/.test(stderr), await show()], [0, false, '200 3, 200 3'])
  t.strictSame([(await run('rollback site --wait')).code, await show()], [0, '200 2, 200 2'])
  const step = { 'release-cmd': 'grep 4 pics/logo && exit 3' }
  t.match([await ship('4', '', step), await show()], [{ code: 1, stderr: /code 3/ }, '200 2, 200 2'])
  t.equal((await ship('5', 'process.exit(1)')).code, 1)
  t.ok(await eventually(async () => (await show()) === '200 2, 200 2' || undefined, 'the files of version 2'))
})
