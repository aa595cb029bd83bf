/** Secrets as a user sees them: with the command, real instances and traffic. The tests build on each other. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually, type StartedWaiter, startWaiter } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { SteadyLoad } from '../support/steady-load.ts'

const root = mkdtempSync(join(tmpdir(), 'waiter-secrets-test-'))
const dataDirectory = join(root, 'data')
const cli = createCommandLine('')
let waiter: StartedWaiter = await startWaiter({ dataDirectory })
t.teardown(async () => {
  await waiter.stop()
  cli.remove()
  rmSync(root, { recursive: true, force: true })
})

const BEFORE = join(root, 'before.snapshot')
const AFTER = join(root, 'after.snapshot')
const PEM = '-----BEGIN KEY-----\nplain-text "$HOME" ü\n-----END KEY-----\n'
const SERVE = `exec '${process.execPath}' -e "require('http').createServer((_, s) => s.end(JSON.stringify(process.env))).listen(process.env.PORT)"`
const APP = { cmd: SERVE, cpus: 0.1, mem: 128, 'concurrency-level': 50, 'idle-timeout-mins': 30 }

const run = (line: string, stdin = '') => cli.runHere(line.split(' '), { stdin, url: waiter.url })
const apply = (token: string, version: string, changes: object = {}) =>
  run(`apply ${token} -f ${cli.file('app.json', { ...APP, version, env: { V: version }, ...changes })} --wait`)
const call = (token: string) => waiter.request({ headers: { 'x-waiter-token': token } })
const envOf = async (token: string) => JSON.parse((await call(token)).text)

async function succeed(t: Test, line: string, stdin = ''): Promise<string> {
  const { code, stdout, stderr } = await run(line, stdin)
  t.equal(code, 0, line, { stdout, stderr })
  return stdout + stderr
}

async function restartWith(passwords: readonly string[], directory = dataDirectory): Promise<void> {
  await waiter.stop()
  waiter = await startWaiter({
    dataDirectory: directory,
    config: { 'password-store-config': { configured: { passwords } } },
  })
}

t.test('changes reach the instances without a failed request, and a rollback keeps them', async t => {
  await apply('shop', '1')
  await apply('shop', '2')
  const load = new SteadyLoad({ port: waiter.port, token: 'shop', perSecond: 20 })
  load.start()
  t.teardown(() => load.stop())
  await succeed(t, 'secrets set shop KEY', 'plain-text-1\n')
  t.has(await envOf('shop'), { KEY: 'plain-text-1', V: '2', WAITER_SECRETS_ID: undefined })
  await succeed(t, 'secrets set shop PEM', PEM)
  const file = cli.file('.env', 'export KEY="plain-text-2" # rotated\r\nEMPTY=\r\nPORT=3000\r\napp.mode=fast\r\n')
  t.match(await succeed(t, `secrets import shop ${file}`), /Set 3 secrets.*Left out what Waiter sets itself: PORT/s)
  t.has(await envOf('shop'), { KEY: 'plain-text-2', EMPTY: '', 'app.mode': 'fast', PEM })
  await succeed(t, 'secrets unset shop EMPTY app.mode')
  await succeed(t, 'rollback shop --wait')
  t.has(await envOf('shop'), { V: '1', KEY: 'plain-text-2', EMPTY: undefined })
  await load.stop()
  t.has(load.figures, { succeeded: load.figures.sent }, load.figures.failures.join('\n'))
  t.match(await succeed(t, 'secrets list shop'), /^NAME.*\nKEY .*\nPEM .*\n$/)
})

t.test('a value in the arguments is refused, and not repeated', async t => {
  for (const words of ['KEY=plain-text', 'KEY plain-text'])
    t.match(await run(`secrets set shop ${words}`), { code: 2, stderr: /standard input.*secrets set shop KEY\n$/ })
})

t.test('secrets for a token that does not exist are refused, and create nothing', async t => {
  for (const line of ['secrets set shpo KEY', 'secrets import shpo']) {
    const { code, stdout, stderr } = await run(line, 'KEY=plain-text')
    t.equal(code, 1, line)
    t.match(stdout, /^No matching data found: there is no token "shpo" in .* lists all tokens\n$/)
    t.match(stderr, /add --create/)
  }
  const body = JSON.stringify({ set: [{ name: 'KEY', value: 'plain-text' }] })
  const headers = { 'content-type': 'application/json' }
  t.has(await waiter.request({ method: 'POST', path: '/token-secrets?token=shpo', headers, body }), { status: 404 })
  t.has(await waiter.request({ path: '/token?token=shpo' }), { status: 404 })
})

t.test('secrets come before the first deployment, and the named ones are inputs of its build', async t => {
  const folder = join(root, 'early')
  mkdirSync(folder)
  writeFileSync(join(folder, 'code'), '')
  const deploy = (cmd: string, build = 'echo "key=$KEY other=$OTHER"') => {
    const settings = { cmd, build, 'build-secrets': ['KEY'], mem: 128, cpus: 0.1 }
    writeFileSync(join(folder, 'waiter-app.yaml'), JSON.stringify(settings))
    return run(`deploy ${folder} --watch-secs 0`)
  }
  t.match(await deploy(SERVE), {
    code: 1,
    stderr: /not have: KEY. Set each with: waiter secrets set early KEY --create/,
  })
  t.match(await run('secrets set early PORT --create', '1'), { code: 1, stderr: /cannot be secrets: PORT/ })
  t.match(await run('secrets list early'), { stdout: /there is no token/ })
  t.match(
    await succeed(t, 'secrets import early --create', 'KEY=plain-text-3\nOTHER=other'),
    /There was no token early/,
  )
  t.match(await deploy(SERVE), { code: 0, stderr: /key=\*\*\* other=\n.*Created the token.*auto-tune: true/s })
  t.has(await envOf('early'), { KEY: 'plain-text-3', OTHER: 'other' })
  t.match(await run('rollback early'), { code: 1 }, 'the token without code is no version to return to')
  await succeed(t, 'secrets set early OTHER --no-wait --create', 'changed')
  t.match(await deploy(`true; ${SERVE}`), { code: 0, stderr: /built already/ }, 'neither cmd nor OTHER is an input')
  await succeed(t, 'secrets set early KEY --no-wait', 'plain-text-4')
  t.match(await deploy(SERVE), { code: 0, stderr: /The build succeeded/ })
  t.match(await deploy(SERVE, 'exit 1'), { code: 1, stderr: /did not get these secrets: OTHER\..*build-secrets/ })
  await succeed(t, 'delete early --in-use')
})

t.test('the commit is no input of a build, but --rebuild and variables are', async t => {
  const cwd = join(root, 'news')
  mkdirSync(cwd)
  writeFileSync(join(cwd, 'code'), '')
  const build = 'cp code ~/.cache/ && echo "commit=$WAITER_COMMIT"'
  writeFileSync(join(cwd, 'waiter-app.yaml'), JSON.stringify({ cmd: SERVE, build, mem: 128, cpus: 0.1 }))
  const script = 'git init -q && git -c user.name=a -c user.email=a@b.example commit --allow-empty -qm a'
  const commit = () => String(execFileSync('sh', ['-c', `${script} && git rev-parse HEAD`], { cwd })).trim()
  const deploy = `deploy ${cwd} --watch-secs 0`
  t.match(await succeed(t, `${deploy} --d`), /^code\n/, '--d is still short for --dry-run')
  const first = commit()
  t.match(await succeed(t, deploy), `commit=${first}`)
  t.has(await envOf('news'), { WAITER_COMMIT: first })
  const second = commit()
  t.match(await succeed(t, deploy), /add --rebuild.*Nothing has changed/s)
  t.match(await succeed(t, `${deploy} --rebuild`), `commit=${second}`)
  t.has(await envOf('news'), { WAITER_COMMIT: second })
  t.match(await succeed(t, deploy), /Nothing has changed/, 'the earlier build does not return')
  t.match(await succeed(t, 'update news --env.TITLE new'), /If its build reads TITLE, run waiter deploy again/)
  t.match(await run('update news --keep-w 1'), { stderr: /did you mean keep-warm-secs/ })
  await succeed(t, 'delete news --in-use')
})

t.test('a first deployment for another owner says that it removes the secrets', async t => {
  const folder = join(root, 'given')
  mkdirSync(folder)
  writeFileSync(join(folder, 'code'), '')
  writeFileSync(join(folder, 'waiter-app.yaml'), JSON.stringify({ cmd: SERVE, owner: 'team', mem: 128, cpus: 0.1 }))
  await succeed(t, 'secrets set given KEY --create', 'plain-text-5')
  t.match(await succeed(t, `deploy ${folder} --watch-secs 0`), /another owner now, so its secrets are removed/)
  t.match(await succeed(t, 'secrets list given'), /has no secrets/)
  await succeed(t, 'delete given --in-use')
})

t.test('no response, file or log has a value', async t => {
  const paths = ['/token?token=shop&include=metadata', '/token-history?token=shop', '/token-secrets?token=shop']
  const apps = (await waiter.api('/apps')).map((app: { 'service-id': string }) => `/apps/${app['service-id']}`)
  for (const path of [...paths, ...apps, '/explain?name=shop', '/state', '/settings', '/cluster/snapshot'])
    t.notMatch((await waiter.request({ path })).text, /plain-text/, path)
  t.notMatch(waiter.log(), /plain-text/)
  t.throws(() => execFileSync('grep', ['-rl', '-D', 'skip', 'plain-text', dataDirectory]), { status: 1 })
})

t.test('a missing secret can be added to a failing token, and a bad one leaves the old instance', async t => {
  t.match(await apply('picky', '1', { cmd: `[ "$A$B" = ab ] || exit 3; ${SERVE}` }), { code: 1 })
  await succeed(t, 'secrets set picky A', 'a')
  t.match(await succeed(t, 'secrets set picky B', 'b'), /Version 1 of picky serves/)
  t.match(await run('secrets set picky B', 'wrong'), { code: 1, stderr: /New instances of picky fail/ })
  t.has(await envOf('picky'), { B: 'b' })
  await succeed(t, 'secrets import picky', 'B=b\nC=c')
  t.has(await envOf('picky'), { C: 'c' })
  await succeed(t, 'delete picky --in-use')
})

t.test('a change of a secret does not wait for sessions if the token says so', async t => {
  await apply('sticky', '1', {
    affinity: 'cookie',
    'session-idle-secs': 1800,
    metadata: { 'secrets-wait': 'new-instances' },
  })
  await succeed(t, 'secrets set sticky A', 'old')
  const cookie = (await call('sticky')).headers['set-cookie']!.map(line => line.split(';')[0]).join('; ')
  const resume = async () =>
    JSON.parse((await waiter.request({ headers: { 'x-waiter-token': 'sticky', cookie } })).text)
  await resume()
  t.match(await succeed(t, 'secrets set sticky A', 'new'), /Existing sessions stay on/)
  t.strictSame([(await resume()).A, (await envOf('sticky')).A], ['old', 'new'])
  await succeed(t, 'kill sticky --force')
  await succeed(t, 'delete sticky --in-use')
})

t.test('the first secret also reaches the version that serves in place of a withdrawn one', async t => {
  await apply('back', '1', { 'idle-timeout-mins': 31 })
  t.match(await apply('back', '2', { cmd: 'exit 3' }), { stderr: /withdrawn/ })
  const load = new SteadyLoad({ port: waiter.port, token: 'back', perSecond: 10 })
  load.start()
  t.teardown(() => load.stop())
  await succeed(t, 'secrets set back KEY', 'one')
  await eventually(async () => (await envOf('back')).KEY, 'version 1 to have the secret')
  await load.stop()
  t.has(load.figures, { succeeded: load.figures.sent }, load.figures.failures.join('\n'))
  await succeed(t, 'delete back --in-use')
})

t.test('secrets survive rotations of the cluster secret', async t => {
  const renewed = () =>
    eventually(() => /with the newest cluster secret/.test(waiter.log()) || undefined, 'the renewal')
  await succeed(t, `cluster snapshot ${BEFORE}`)
  await restartWith(['the first configured password'])
  await renewed()
  await restartWith(['the second configured password', 'the first configured password'])
  await renewed()
  await succeed(t, `cluster snapshot ${AFTER}`)
  await restartWith(['the second configured password'], join(root, 'other'))
  await succeed(t, `cluster restore ${AFTER}`)
  t.has(await envOf('shop'), { KEY: 'plain-text-2', PEM })
  t.notMatch(readFileSync(AFTER, 'utf8'), /plain-text/)
})

t.test('a restore without the key names the unreadable secrets, and setting them repairs the token', async t => {
  await succeed(t, 'kill shop --force')
  t.match(await succeed(t, `cluster restore ${BEFORE} --force`), /secrets of shop .*: KEY, PEM\./)
  t.match(await succeed(t, 'secrets list shop'), /KEY .* unreadable/)
  t.match(await call('shop'), { status: 503, text: /KEY, PEM/ })
  await succeed(t, 'secrets unset shop PEM')
  await succeed(t, 'secrets set shop KEY', 'new')
  t.has(await envOf('shop'), { KEY: 'new' })
})
