// `waiter tag`, `waiter deploy --tag` and `waiter promote`. test/routing/version-addresses.test.ts has the rules of addresses.
import { chmodSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { writeFiles } from '../../packages/cli/test/support/folders.ts'
import { configureLogins, keyOf } from '../support/logins.ts'
import { webAppSource } from '../support/web-app.ts'

const USERS = ['owner', 'editor', 'caller']
/** Answers with the text of its release. `PUT` and `POST` write a file, whose content then follows the text. `PATCH` uploads the text. */
const SERVER = `const fs = require('fs')
const text = fs.readFileSync('text.txt', 'utf8')
console.log('runs ' + text)
if (text === 'broken') throw new Error('It cannot start')
if (text === 'sick') require('http').createServer(({ url }, response) => response.writeHead(url === '/' ? 500 : 200).end()).listen(process.env.PORT)
else ${webAppSource('/')}(({ method, headers: { 'x-file': file } }, response) => {
  if (method === 'PATCH') fs.writeFileSync(file, text)
  if (file) return response.end(fs.existsSync(file) ? fs.readFileSync(file) : 'missing')
  if (method === 'PUT') { fs.mkdirSync('uploads', { recursive: true }); fs.writeFileSync('uploads/photo.jpg', ' and a photo') }
  if (method === 'POST') { fs.mkdirSync('uploads', { recursive: true }); fs.writeFileSync('uploads/photo.jpg', ' and a test') }
  response.end(text + (fs.existsSync('uploads/photo.jpg') ? fs.readFileSync('uploads/photo.jpg') : ''))
}).listen(process.env.PORT)`

t.setTimeout(300_000)
const waiter = await startWaiter({ config: configureLogins('admin', USERS) })
const cli = createCommandLine('')
t.teardown(async () => {
  await waiter.stop()
  cli.remove()
})
// Release steps write to this directory, and may run under another account.
chmodSync(cli.directory, 0o777)
for (const user of USERS) {
  const clusters = [{ name: 'test', url: waiter.url, auth: { type: 'bearer', bearer: { key: keyOf(user) } } }]
  writeFileSync(join(cli.directory, `${user}.json`), JSON.stringify({ clusters }), { mode: 0o600 })
}

const run = (line: string, { user = 'owner', columns = 0 } = {}) =>
  cli.runHere(['--config', `${user}.json`, ...line.split(' ')], { ...(columns > 0 && { columns }) })
const read = async (line: string) => JSON.parse((await run(`${line} --json`)).stdout)
const urlOf = (name: string): string => `http://${name}.localhost:${waiter.port}/`

function deploy(
  token: string,
  text: string,
  flags = '',
  { user = 'owner', ...settings }: Record<string, unknown> = {},
) {
  const keys = { cmd: 'exec "$WAITER_NODE" server.js', cpus: 0.1, mem: 128, editor: 'editor', 'permitted-user': '*' }
  const files = { 'server.js': SERVER, 'text.txt': text, 'waiter-app.yaml': { ...keys, ...settings } }
  writeFiles(join(cli.directory, token), files)
  return run(`deploy ${token} ${flags || '--watch-secs 0'}`, { user: String(user) })
}

async function ask(name: string, user = 'caller', method = 'GET'): Promise<string> {
  const headers = { host: `${name}.localhost`, authorization: `Bearer ${keyOf(user)}` }
  const { status, text } = await waiter.request({ method, headers })
  return status === 200 ? text : String(status)
}

t.test('a tag is set, changed, moved and removed', async t => {
  await deploy('shop', 'one')
  t.match(await run('tag list shop'), { code: 0, stdout: /^$/, stderr: /no tags.*waiter tag set shop TAG/ })
  const set = await run('tag set shop v1')
  t.match(set.stdout, /^Successfully set the tag v1 of shop to version \w{12} \(id \w{10}\)\.\n/)
  t.match(set.stdout, `It answers at ${urlOf('shop---v1')}\n`)
  await deploy('shop', 'two')
  t.strictSame([await ask('shop---v1'), await ask('shop')], ['one', 'two'])

  t.match((await run('tag close shop v1')).stdout, /It is closed/)
  t.match((await run('tag expire shop v1 30d')).stdout, /after 30d without requests/)
  t.strictSame([await ask('shop---v1'), await ask('shop---v1', 'editor')], ['403', 'one'], 'it has not moved')
  t.match((await run('tag list shop')).stdout, /^v1 +\w{12} +\w{10} +no +closed +30d +http:\/\/shop---v1\./m)
  await run('tag open shop v1')
  t.has(await read('tag expire shop v1 never'), { cluster: 'test', tag: { 'expires-after-hours': null } })
  t.equal(await ask('shop---v1'), 'one')

  const [latest, old] = (await read('history shop')).versions
  const shown = (await run('history shop', { columns: 120 })).stdout
  t.match(shown, `\n  ${urlOf(latest.address.token)} (closed)\n`)
  t.match(shown, `\n  ${urlOf(old.address.token)} (open; tag v1)\n`)
  t.equal((await run('history shop')).stdout.trimEnd().split('\n').length, 3, 'a pipe gets the table alone')

  const countStarts = async (name: string, user = 'owner') =>
    (await run(`logs ${name} --since 1h`, { user })).stdout
      .match(/runs \w+/g)
      ?.sort()
      .join(', ')
  await eventually(async () => (await countStarts('shop')) === 'runs one, runs one, runs two' || undefined, 'all logs')
  t.equal(await countStarts('shop---v1', 'editor'), 'runs one, runs one')
  t.equal(await countStarts(latest.address.token), 'runs two')
  t.match(await run('logs shop---v1', { user: 'caller' }), { code: 1, stderr: /403/ })
  t.match(await run('logs shop---v7'), { code: 1, stdout: /^$/, stderr: /shop has no version v7/ })

  t.match(
    (await run('tag set shop v1')).stdout,
    `from version ${old.version} (id ${old.address.id}) to version ${latest.version}`,
  )
  t.equal(await ask('shop---v1'), 'two')
  await run(`tag set shop v1 ${old.address.id}`)
  t.equal(await ask('shop---v1'), 'one')
  t.match((await run('tag set shop mine v1 --closed')).stderr, /stays open.*other tags: v1/)
  t.match(await run('tag remove shop v1'), { code: 0, stdout: /^Successfully removed the tag v1 of shop/ })
  t.equal(await ask('shop---v1'), '404')
  for (const line of ['tag open shop v1', 'tag remove shop v1', 'promote shop v1'])
    t.match(await run(line).then(one => [one.code, one.stdout + one.stderr]), [1, /shop has no tag "v1"/], line)
  t.match(await run('tag set shop v2', { user: 'caller' }), { code: 1, stderr: /owned by owner/ })
})

t.test('a trial leaves the token alone, and its promotion keeps the files that were written meanwhile', async t => {
  await deploy('blog', 'one')
  const before = await read('history blog')
  const trial = await deploy('blog', 'two', '--tag next', { user: 'editor', build: 'echo built' })
  t.strictSame([trial.code, trial.stdout], [0, `${urlOf('blog---next')}\n`], trial.stderr)
  t.match(trial.stderr, /\| built\n.*waiter tag open blog next\n.*waiter promote blog next\n/s)
  t.strictSame(await read('history blog'), before)
  t.strictSame([await ask('blog'), await ask('blog---next'), await ask('blog---next', 'owner')], ['one', '403', 'two'])

  t.equal(await ask('blog', 'caller', 'PUT'), 'one and a photo')
  await run('update blog --hosts ["blog.apps.test"] --env DATABASE=moved')
  const promoted = await run('promote blog next --watch-secs 0 --json', { user: 'editor' })
  t.has(JSON.parse(promoted.stdout), { result: 'updated', url: urlOf('blog') }, promoted.stderr)
  t.notMatch(promoted.stderr, /Building|Uploading|hosts/)
  t.match(promoted.stderr, /changed since the trial, and stay as they are: env\.DATABASE\n/)
  // The leader may keep the upload after the update, before the promotion does. The token is the same either way.
  t.has((await read('show blog')).clusters.test.token, { env: { DATABASE: 'moved' }, keep: ['uploads'] })
  t.equal(await ask('blog'), 'two and a photo')
})

t.test("what a closed trial writes does not become the token's data", async t => {
  for (const [token, hasPhoto] of [
    ['empty', false],
    ['filled', true],
  ] as const) {
    const suffix = hasPhoto ? ' and a photo' : ''
    await deploy(token, 'one')
    await deploy(token, 'three', '--tag next')
    t.equal(await ask(`${token}---next`, 'owner', 'POST'), 'three and a test')
    if (hasPhoto) await ask(token, 'caller', 'PUT')
    const promoted = await run(`promote ${token} next --watch-secs 0 --json`)
    t.strictSame([promoted.code, await ask(token)], [0, `three${suffix}`], promoted.stderr)
    t.strictSame(JSON.parse(promoted.stdout)['kept-paths'], hasPhoto ? ['uploads'] : undefined)
    const next = await deploy(token, 'four')
    t.strictSame([next.code, await ask(token)], [0, `four${suffix}`], next.stderr)
    t.match((await run(`data recover ${token}`)).stdout, /uploads/, 'the files are not lost')
  }
})

t.test('a tag and a trial share the uploads, see their own files beside them, and are not ended unasked', async t => {
  const deployWith = (text: string, flags = '', settings = {}) => {
    writeFiles(join(cli.directory, 'forum'), { 'uploads/default.jpg': text })
    return deploy('forum', text, flags, settings)
  }
  const file = async (name: string, path: string, method = 'GET') => {
    const headers = { host: `${name}.localhost`, authorization: `Bearer ${keyOf('owner')}` }
    return (await waiter.request({ method, headers: { ...headers, 'x-file': `uploads/${path}` } })).text
  }
  await deployWith('one')
  await run('tag set forum v1')
  await file('forum', 'first.jpg', 'PATCH')
  await deployWith('two')
  const trial = await deployWith('three', '--tag next')
  t.equal(trial.code, 0, trial.stderr)
  const names = ['forum---v1', 'forum', 'forum---next']
  const readAll = (path: string) => Promise.all(names.map(name => file(name, path)))
  t.strictSame(await readAll('default.jpg'), ['one', 'two', 'three'])
  t.strictSame(await readAll('first.jpg'), ['one', 'one', 'one'])
  for (const [index, text] of ['one', 'two', 'three'].entries()) {
    await file(names[index]!, `${text}.jpg`, 'PATCH')
    await eventually(async () => (await readAll(`${text}.jpg`)).every(one => one === text) || undefined, 'the upload')
  }

  const refused = await run('update forum --single-instance true')
  t.match([refused.code, refused.stdout + refused.stderr], [1, /v1 is in use.*waiter tag remove forum v1/s])
  t.match(await run('promote forum next --watch-secs 0'), { code: 0 })
  t.strictSame(await readAll('default.jpg'), ['one', 'three', 'three'])
  t.strictSame(await readAll('one.jpg'), ['one', 'one', 'one'])
})

t.test('a store that nobody has noticed yet rules out a tag and a trial', async t => {
  await deploy('notes', 'one')
  const headers = { host: 'notes.localhost', authorization: `Bearer ${keyOf('owner')}`, 'x-file': 'notes.db' }
  await waiter.request({ method: 'PATCH', headers })
  for (const { code, stdout, stderr } of [await run('tag set notes v1'), await deploy('notes', 'two', '--tag next')])
    t.strictSame(
      [code, /damage notes\.db/.test(stdout + stderr), stderr.includes('Uploading')],
      [1, true, false],
      stderr,
    )
})

t.test('a promotion drops no path that the token has begun to keep since the trial', async t => {
  for (const [token, isAutomatic] of [
    ['album', true],
    ['gallery', false],
  ] as const) {
    await deploy(token, 'one', '', { 'auto-keep': isAutomatic })
    await deploy(token, 'two', '--tag next', { 'auto-keep': isAutomatic })
    await ask(token, 'caller', 'PUT')
    t.match(await run(`data keep ${token} uploads`), { code: 0, stderr: /the tag next no longer answers/ })
    const { code, stderr } = await run(`promote ${token} next --watch-secs 0`)
    t.strictSame([code, await ask(token)], [0, 'two and a photo'], stderr)
  }
})

t.test('a rollback starts its version without a request', async t => {
  await deploy('diary', 'one')
  await deploy('diary', 'two')
  const { version } = await read('rollback diary')
  const hasStarted = async () => {
    const [{ state, version: latest }] = (await read('history diary')).versions
    return (latest === version && ['probation', 'serving'].includes(state)) || undefined
  }
  await eventually(hasStarted, 'the takeover')
  t.equal(await ask('diary'), 'one')
})

t.test('a trial says what it leaves out, and why it fails', async t => {
  await deploy('news', 'one')
  const open = await deploy('news', 'two', '--tag next --public --host news.apps.test --json')
  t.strictSame(JSON.parse(open.stdout)['unapplied-keys'], ['authentication', 'hosts'])
  t.match(open.stderr, /Neither a trial nor its promotion changes authentication, hosts/)
  const broken = await deploy('news', 'broken', '--tag next')
  t.match(broken, {
    code: 1,
    stdout: /^$/,
    stderr: /trial next of news fails.*It cannot start.*waiter logs news---next/s,
  })
  t.match(await deploy('news', 'sick', '--tag next'), { code: 1, stdout: /^$/, stderr: /answers \/ with 500/ })
  t.equal(await ask('news'), 'one')
  await run('update news --permitted-user caller')
  const untried = await deploy('news', 'three', '--tag next --json', { user: 'editor' })
  t.match([untried.code, JSON.parse(untried.stdout).deployment], [1, { state: 'unknown', reason: /isn't allowed/ }])
})

t.test('a trial runs its release step only on request, and again after a failure', async t => {
  const [log, gate] = [join(cli.directory, 'steps.log'), join(cli.directory, 'gate')]
  const step = { 'release-cmd': `echo Migrating; cat text.txt >> ${log}; test $(cat text.txt) = one || ls ${gate}` }
  await deploy('bank', 'one', '', step)
  await run('tag set bank v1')
  t.match(await deploy('bank', 'two', '--tag next', step), { code: 0, stderr: /leaves out its release step/ })
  t.equal(readFileSync(log, 'utf8'), 'one')

  const refused = await deploy('bank', 'two', '--tag next --release-step', step)
  t.match(refused, { code: 1, stderr: /waiter update bank --migrate-under-tags v1\n/ })
  t.match(await run('update bank --migrate-under-tags v1'), { code: 0 })
  const failed = await deploy('bank', 'two', '--tag next --release-step', step)
  t.match(failed, {
    code: 1,
    stderr: /\| Migrating\n.*No such file.*release step failed[^\n]*\n[^\n]*bank---next --release\n/s,
  })
  t.match(await run('logs bank---next --release'), { code: 0, stdout: /No such file/, stderr: /failed/ })
  writeFileSync(gate, '')
  t.match(await deploy('bank', 'two', '--tag next --release-step', step), { code: 0, stderr: /\| Migrating/ })
  t.match(await run('promote bank next --watch-secs 0'), { code: 0 })
  t.strictSame([await ask('bank'), readFileSync(log, 'utf8')], ['two', 'onetwotwo'])
})

t.test('a deployment warns once before it disables a tag, and an impossible trial is not built', async t => {
  const refuses = async (pattern: RegExp, flags: string, settings = {}): Promise<void> => {
    const { code, stderr } = await deploy('wiki', 'unbuilt', flags, settings)
    t.strictSame([code, pattern.test(stderr), stderr.includes('Uploading')], [1, true, false], stderr)
  }
  await refuses(/Deploy without --tag first/, '--tag next')
  t.notMatch((await deploy('wiki', 'one', '--verbose')).stderr, '/token-tags', 'without tags, nothing is asked')
  t.notMatch((await deploy('wiki', 'two', '--verbose')).stderr, '/token-tags')
  await run('tag set wiki v1')
  await refuses(/v1 is open to callers/, '--tag v1')
  await refuses(/single-instance/, '--tag next', { 'single-instance': true })

  const { stderr } = await deploy('wiki', 'three', '', { 'single-instance': true })
  t.strictSame(stderr.match(/the tag v1 no longer answers|Updated the token/g), [
    'the tag v1 no longer answers',
    'Updated the token',
  ])
  t.match((await run('tag list wiki')).stdout, /^v1 .*\n {2}! The token has single-instance/m)
  t.match(
    (await run('history wiki', { columns: 200 })).stdout,
    /\(does not run; tag v1\): The token has single-instance/,
  )
})
