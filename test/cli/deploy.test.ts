import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, cpSync, readdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { eventually, startWaiter } from '@waiter/testkit'
import t from 'tap'
import { BIN, createCommandLine } from '../../packages/cli/test/support/command-line.ts'
import { type Files, writeFiles } from '../../packages/cli/test/support/folders.ts'
import { startLocalRegistry } from '../support/local-registry.ts'
import { long, SKIPS_LONG_TESTS } from '../support/long-tests.ts'
import { missing } from '../support/programs.ts'

/** Debian's Python finds Debian's Django; the first one on the PATH may be another. */
const PYTHON = '/usr/bin/python3'
const withoutDjango =
  missing('/usr/bin/gunicorn') ||
  (spawnSync(PYTHON, ['-c', 'import django']).status !== 0 && 'not installed: python3-django')

const registry = await startLocalRegistry()
t.teardown(registry.close)
const waiter = await startWaiter({
  args: ['--nodes', '1', '--workers', '1'],
  environment: { npm_config_registry: registry.url },
})
t.teardown(() => waiter.stop())
const { runHere: run, run: runBuilt, directory, environment, remove } = createCommandLine(waiter.url)
t.teardown(remove)

const write = (folder: string, files: Files): string => writeFiles(join(directory, folder), files)
const copy = (from: string, folder: string): void => cpSync(from, join(directory, folder), { recursive: true })
const urlOf = (token: string): string => `http://${token}.localhost:${waiter.port}/`
const get = (token: string, path = '/') => waiter.request({ path, headers: { host: new URL(urlOf(token)).host } })
const server = (handler: string, before = ''): Files => ({
  'package.json': { scripts: { start: 'node server.js' } },
  'server.js': `${before}; require('http').createServer((q, s) => { ${handler} }).listen(process.env.PORT)`,
})

async function deploy(...args: string[]) {
  const { code, stdout, stderr } = await run(['deploy', ...args, '--json'])
  return { code, stderr, ...JSON.parse(stdout) }
}

t.test('an Express application gets its dependencies, and is built only once', async t => {
  copy('test/applications/express', 'My Orders')
  const dependencies = { express: '*', helmet: '*' }
  write('My Orders', { 'package.json': { type: 'module', scripts: { start: 'node server.js' }, dependencies } })
  const first = await run(['deploy', 'My Orders'])
  t.strictSame([first.code, first.stdout], [0, `${urlOf('my-orders')}\n`], 'it prints only the URL', first)
  t.match(first.stderr, /Found package.json.*build: npm install.*\| added \d+ packages/s)
  t.match((await get('my-orders')).text, /<title>Orders/)
  t.match(await waiter.api('/token?token=my-orders'), {
    'auto-tune': true,
    'concurrency-level': 250,
    cpus: 0.5,
    mem: 512,
    'termination-grace-period-secs': 30,
  })
  t.match(await deploy('My Orders'), { code: 0, uploaded: false, built: false, result: 'unchanged' })
})

t.test('a Vite site is built with its development dependencies, although it has a start script', long(), async t => {
  copy('test/applications/vite', 'counter')
  write('counter', {
    'package.json': { type: 'module', scripts: { start: 'vite', build: 'vite build' }, devDependencies: { vite: '*' } },
    'waiter-app.yaml': 'env: { NODE_ENV: production }',
  })
  const { code, stderr } = await run(['deploy', 'counter'])
  t.equal(code, 0, 'it serves', { stderr })
  const [script = ''] = /\/assets\/[\w-]+\.js/.exec((await get('counter')).text) ?? []
  t.match(await get('counter', script), { status: 200, headers: { 'content-type': /javascript/ }, text: /count is/ })
  t.equal((await get('counter', '/package.json')).status, 404)
})

t.test('a static site answers under its path prefix', async t => {
  write('manual', { 'index.html': 'home', 'a.html': 'a' })
  t.match(await deploy('manual', '--host', 'example.test/docs'), { code: 0 })
  for (const [path, text] of Object.entries({ '/docs/': 'home', '/docs/a': 'a' }))
    t.match(await waiter.request({ path, headers: { host: 'example.test' } }), { status: 200, text })
})

t.test(
  'a Django project runs the release and web lines of its Procfile',
  { skip: SKIPS_LONG_TESTS || withoutDjango },
  async t => {
    const Procfile = `release: ${PYTHON} manage.py migrate\r\nweb: /usr/bin/gunicorn mysite.wsgi\r\n`
    const folder = write('my_site', { Procfile })
    execFileSync(PYTHON, ['-m', 'django', 'startproject', 'mysite', folder])
    t.match(await deploy('my_site'), { code: 0, url: urlOf('my-site'), stderr: /\| +Applying auth/ })
    t.match((await get('my-site')).text, /The install worked/)
    t.match(await run(['logs', 'my-site', '--release']), { code: 0, stdout: /Applying auth/, stderr: /succeeded/ })

    execFileSync('sed', ['-i', 's/^ALLOWED_HOSTS.*/ALLOWED_HOSTS = ["localhost"]/', join(folder, 'mysite/settings.py')])
    write('my_site', { 'waiter-app.yaml': 'grace-period-secs: 3' })
    t.match(await deploy('my_site', '--name', 'strict'), { code: 1, stderr: /Add "strict.localhost" to ALLOWED_HOSTS/ })
  },
)

t.test('a failed build publishes nothing, and names the line that does without it', async t => {
  // A script stands for Python, because a virtual environment takes seconds to make.
  const programs = write('programs', { python3: '#!/bin/sh\necho No index. >&2; exit 1' })
  chmodSync(join(programs, 'python3'), 0o755)
  const files: Files = {
    'index.html': '',
    'requirements.txt': 'flask',
    'app.py': 'from flask import Flask\napp = Flask(__name__)',
    'waiter-app.yaml': { env: { PATH: `${programs}:/usr/bin:/bin` } },
  }
  const error = { code: 'WTR_BUILD_FAILED', message: /build: python3 -m venv --system-site-packages/ }
  t.match(await deploy(write('offline', files)), { code: 1, error, stderr: /No index/ })
  t.equal((await waiter.request({ path: '/token?token=offline' })).status, 404)
})

t.test('a missing runtime and a site without its index.html fail before the token is written', async t => {
  const go = { 'go.mod': 'module a', 'a.go': 'package main\nfunc main() {}', 'waiter-app.yaml': 'env: { PATH: /none }' }
  const results = await Promise.all([
    deploy(write('no-go', go)),
    deploy(write('no-site', { 'waiter-app.yaml': 'static: dist\nbuild: mkdir out && touch out/index.html' })),
  ])
  t.match(results, [
    { code: 1, error: { message: /needs Go \(Debian: apt install golang-go\)/ } },
    { code: 1, stderr: /no dist\/index\.html.*\| +static: out/s },
  ])
  for (const token of ['no-go', 'no-site'])
    t.equal((await waiter.request({ path: `/token?token=${token}` })).status, 404)
})

t.test(
  'the built command serves a static folder without its dotfiles, and restarts nothing if it is unchanged',
  async t => {
    write('site', { 'index.html': 'one', '.env': 'A=b', '.private': 'x', '.well-known/a.txt': 'known' })
    t.match(await runBuilt(['deploy', 'site']), { code: 0, stdout: urlOf('site'), stderr: /Not uploaded: site\/\.env/ })
    t.equal((await get('site', '/.well-known/a.txt')).text, 'known')
    for (const path of ['/.env', '/.private']) t.equal((await get('site', path)).status, 404)
    const instances = async () =>
      (await waiter.api('/explain?name=site')).instances.map((one: { 'instance-id': string }) => one['instance-id'])
    await run(['update', 'site', '--min-instances', '1', '--env.KEPT', 'yes'])
    write('site', { 'index.html': 'two' })
    t.match(await deploy('site'), { code: 0, result: 'updated' })
    t.equal((await get('site')).text, 'two')
    t.match(await waiter.api('/token?token=site'), {
      'min-instances': 1,
      env: { KEPT: 'yes' },
      'auto-tune': true,
      'concurrency-level': 200,
    })
    const before = await instances()
    t.match(await deploy('site'), { code: 0, uploaded: false, result: 'unchanged' })
    write('site', { 'waiter-app.yaml': 'hosts: [site.example.com]' })
    t.match(await deploy('site'), { code: 0, uploaded: false, result: 'updated' })
    t.ok((await instances()).every((id: string) => before.includes(id)))
  },
)

t.test('a server that goes into the background fails its deployment', async t => {
  const starter = `require('child_process').spawn(process.execPath, ['server.js'], { detached: true, stdio: 'ignore' })
const look = () => fetch('http://127.0.0.1:' + process.env.PORT).then(() => setTimeout(process.exit, 500), () => setTimeout(look, 20))
look()`
  write('daemon', {
    'server.js': `require('http').createServer((q, s) => s.end()).listen(process.env.PORT)`,
    'start.js': starter,
    'waiter-app.yaml': { cmd: 'exec "$WAITER_NODE" start.js' },
  })
  t.match(await deploy('daemon'), { code: 1, stderr: /went to the background.*remove --daemon/s })
})

t.test('a dry run refuses what the cluster would refuse, and writes nothing', async t => {
  write('dry', { 'index.html': '' })
  const rows = [
    [[], 0, /would get these keys/],
    [['--env', 'WAITER_X=1'], 1, /WAITER_X/],
    [['--host', 'a b'], 1, /hosts/],
    [['--tag', 'next'], 1, /Deploy without --tag first/],
  ] as const
  for (const [flags, code, stderr] of rows) t.match(await run(['deploy', 'dry', '-n', ...flags]), { code, stderr })
  t.equal((await waiter.request({ path: '/token?token=dry' })).status, 404)
})

t.test('the same folder is deployed again after a rollback and after a withdrawal', long(), async t => {
  const database = join(directory, 'database')
  write('shop', server("s.end('one')"))
  t.equal((await deploy('shop')).code, 0)
  write('shop', server("s.end('two')", `require('fs').readFileSync(${JSON.stringify(database)})`))
  t.match(await deploy('shop'), { code: 1, deployment: { state: 'withdrawn' }, stderr: /ENOENT/ })
  t.equal((await get('shop')).text, 'one')
  write('.', { database: '' })
  t.match(await deploy('shop'), { code: 0, uploaded: false, stderr: /withdrawn earlier/ })
  t.equal((await get('shop')).text, 'two')
  t.equal((await run(['rollback', 'shop', '--wait-timeout', '60'])).code, 0)
  t.equal((await get('shop')).text, 'one')
  t.match(await deploy('shop'), { code: 0, uploaded: false, result: 'updated' })
  t.equal((await get('shop')).text, 'two')
})

t.test('the exit code says whether the application serves', async t => {
  const answering = (status: number): Files => server(`s.writeHead(q.url === '/' ? ${status} : 404).end()`)
  const results = await Promise.all(
    Object.entries({
      api: answering(404),
      login: answering(302),
      broken: server(`s.writeHead(q.url === '/' ? 500 : 200).end()`),
      deaf: { ...server('', 'process.env.PORT = 0'), 'waiter-app.yaml': 'grace-period-secs: 3' },
    }).map(([name, files]) => deploy(write(name, files))),
  )
  t.match(results, [
    { code: 0 },
    { code: 0 },
    { code: 1, deployment: { state: 'failed', reason: /answers \/ with 500/ } },
    { code: 1, deployment: { symptom: 'other-port' }, stderr: /not on \$PORT.*process\.env\.PORT/s },
  ])
  for (const { stderr } of results) t.notMatch(stderr, /waiter rollback/, 'a new token has nothing to roll back to')
})

t.test('a version with a broken front page is withdrawn, unless the way back is no better', async t => {
  const answering = (status: number, text: string): Files =>
    server(`s.writeHead(q.url === '/' ? ${status} : 200).end('${text}')`)
  const update = async (name: string, before: number, more: Files = {}) => {
    await deploy(write(name, answering(before, 'old')))
    const result = await deploy(write(name, { ...answering(500, 'new'), ...more }))
    return { ...result, text: (await get(name)).text }
  }
  const results = await Promise.all([
    update('worked', 200),
    update('failed', 500),
    update('migrated', 200, { 'waiter-app.yaml': 'release-cmd: echo migrated' }),
  ])
  t.match(results, [
    { code: 1, text: 'old', deployment: { state: 'withdrawn' }, stderr: /serves instead.*set health-check-url/s },
    { code: 1, text: 'new', deployment: { state: 'failed', reason: /the version before it answers with 500/ } },
    { code: 1, text: 'new', deployment: { state: 'failed', reason: /Its migration has run/ } },
  ])
})

t.test('a release without /status whose front page fails gets no request', long(), async t => {
  const answering = (status: number): Files => ({
    ...server(`s.writeHead(q.url === '/' ? ${status} : 404).end()`),
    'waiter-app.yaml': { 'grace-period-secs': 3, 'health-check-max-consecutive-failures': 1 },
  })
  t.equal((await deploy(write('blog', answering(200)))).code, 0)
  t.match(await deploy(write('blog', answering(500))), { code: 1, stderr: /GET \/ on port \d+ answered 500\./ })
  t.equal((await get('blog')).status, 200)
})

t.test('a version that has lost its health page is withdrawn with a hint', long(), async t => {
  const limits = { 'waiter-app.yaml': { 'grace-period-secs': 3, 'health-check-max-consecutive-failures': 1 } }
  t.equal((await deploy(write('wiki', { ...server('s.end()'), ...limits }))).code, 0)
  // The leader stores a moment later that the page exists, and accepts a version without it until then.
  let attempt = 0
  const refused = await eventually(async () => {
    const result = await deploy(write('wiki', server(`s.writeHead(q.url === '/' ? 200 : 404).end('${++attempt}')`)))
    return result.code === 0 ? undefined : result
  }, 'a refused version')
  t.match(refused, { code: 1, stderr: /An earlier version answered \/status/ })
})

t.test('a failed build, a link to the outside and Ctrl-C leave no token and no temporary file', async t => {
  write('failing', { 'waiter-app.yaml': "cmd: x\nbuild: printf '\\033[31mno\\033[0m compiler'; exit 3" })
  t.match(await deploy('failing'), {
    code: 1,
    error: { code: 'WTR_BUILD_FAILED' },
    stderr: /\| no compiler\n.*code 3/s,
  })
  symlinkSync('../site', join(write('linked', { 'index.html': '' }), 'outside'))
  t.match(await deploy('linked'), { code: 1, error: { message: /"outside".*\.waiterignore/ } })

  write('slow', { 'waiter-app.yaml': 'cmd: x\nbuild: echo compiling; sleep 600' })
  const TMPDIR = join(write('temporary', { kept: '' }))
  const env = { ...environment, TMPDIR, NODE_DISABLE_COMPILE_CACHE: '1' }
  const child = spawn(process.execPath, [BIN, '--url', waiter.url, 'deploy', 'slow'], { cwd: directory, env })
  t.teardown(() => void child.kill())
  let stderr = ''
  child.stderr.on('data', piece => {
    stderr += piece
  })
  await eventually(() => stderr.includes('| compiling') || undefined, 'the output of the build')
  child.kill('SIGINT')
  t.strictSame(await once(child, 'close'), [130, null])
  t.match(stderr, /Interrupted\. The token slow is unchanged/)
  t.strictSame(readdirSync(TMPDIR), ['kept'])
  for (const token of ['failing', 'linked', 'slow'])
    t.equal((await waiter.request({ path: `/token?token=${token}` })).status, 404)
})
