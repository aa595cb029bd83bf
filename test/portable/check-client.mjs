// `node test/portable/check-client.mjs PACKAGE`: tries the `waiter` command on this system and this Node, against a mock.
// PACKAGE is the file from `npm pack`, or a folder with the built package. This needs only Node, npm and Git.
import assert from 'node:assert/strict'
import { execFile, execFileSync, execSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { KEY, startMockWaiter } from './mock-waiter.mjs'

const COMMAND_MS_MAX = 120_000

if (process.argv.length !== 3) {
  console.error('Usage: node test/portable/check-client.mjs PACKAGE.tgz')
  process.exit(2)
}
// Paths with spaces and accents are usual on laptops.
const home = mkdtempSync(join(tmpdir(), 'waiter client é '))
const installed = statSync(process.argv[2]).isDirectory() ? resolve(process.argv[2]) : install(process.argv[2])
const mock = await startMockWaiter()
const inherited = Object.entries(process.env).filter(([name]) => !/^(?:WAITER_|XDG_|GIT_|NETRC)|_PROXY$/i.test(name))
const env = { ...Object.fromEntries(inherited), HOME: home, USERPROFILE: home }
after(() => {
  mock.close()
  rmSync(home, { recursive: true, force: true, maxRetries: 5 })
})

/** Leaves out the Node that Waiter brings for Linux, so that this one is tested. */
function install(file) {
  copyFileSync(file, join(home, 'package.tgz'))
  write({ 'package.json': '{}' })
  // On Windows, npm and the installed command are scripts, which only a shell can start.
  execSync('npm install --omit=optional --no-audit --no-fund ./package.tgz', { cwd: home, stdio: 'inherit' })
  execSync(`${join('node_modules', '.bin', 'waiter')} --version`, { cwd: home, stdio: 'inherit' })
  const [name] = Object.keys(JSON.parse(readFileSync(join(home, 'package.json'), 'utf8')).dependencies)
  return join(home, 'node_modules', name)
}

function write(files) {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(home, path)), { recursive: true })
    writeFileSync(join(home, path), content)
  }
}

function waiter(args, stdin = '') {
  const words = [...process.execArgv, join(installed, 'packages/cli/bin/waiter.mjs'), ...args]
  return new Promise(done => {
    const child = execFile(process.execPath, words, { cwd: home, env, timeout: COMMAND_MS_MAX }, (error, out, err) =>
      done({ code: error === null ? 0 : error.code, out, err }),
    )
    child.stdin.on('error', () => undefined).end(stdin)
  })
}

test('prints its version', async () => {
  const { version } = JSON.parse(readFileSync(join(installed, 'package.json'), 'utf8'))
  assert.deepEqual(await waiter(['--version']), { code: 0, out: `${version}\n`, err: '' })
})

test('says that a server needs Linux', { skip: process.platform === 'linux' }, async () => {
  const { code, err } = await waiter(['up'])
  assert.match(err, /^waiter: waiter up needs Linux, [^\n]+\n$/)
  assert.equal(code, 1)
})

test('logs in twice, and then uses the stored key without a warning', async () => {
  for (const ending of ['\n', '\r\n']) {
    const { code, err } = await waiter(['login', mock.url], KEY + ending)
    assert.deepEqual({ code, err }, { code: 0, err: '' })
  }
  const { code, out, err } = await waiter(['open', 'shop', '--print'])
  assert.deepEqual({ code, err }, { code: 0, err: '' })
  assert.match(out, /^http:\/\/shop\./)
})

test('uploads a folder of a repository with its run bits, and without what is ignored', async () => {
  const programs = ['tracked-tool', 'bin/start.sh']
  write({
    '.config/git/ignore': '*.bak',
    'repository/.gitignore': 'apps/web/by-top\r\n',
    'repository/apps/web/waiter-app.yaml': 'cmd: bin/start.sh\r\n',
    'repository/apps/web/.gitignore': 'signing.key\r\n',
    'repository/apps/web/.waiterignore': 'dump.sql\r\n.*ignore\r\n',
    'repository/apps/web/tracked-tool': 'echo without a first line\n',
    'repository/apps/web/bin/start.sh': '#!/bin/sh\n',
    'repository/apps/web/page.txt': '',
  })
  for (const name of ['.env', '.env.production', 'signing.key', 'dump.sql', 'by-top', 'old.bak'])
    write({ [`repository/apps/web/${name}`]: 'PRIVATE=1' })
  const git = (...args) => execFileSync('git', args, { cwd: join(home, 'repository'), env, stdio: 'pipe' })
  git('init')
  // No file on the disk has a run bit. Git for Windows sets this by itself.
  git('config', 'core.fileMode', 'false')
  git('add', '--chmod=+x', 'apps/web/tracked-tool')
  const { err } = await waiter(['deploy', join('repository', 'apps', 'web')])
  assert.match(err, /The mock stores no tokens/)
  const wanted = { 'bin/': '755', 'page.txt': '644', ...Object.fromEntries(programs.map(path => [path, '755'])) }
  assert.deepEqual(mock.uploads, [wanted])
})

test('runs a command with its input, output and exit code', async () => {
  assert.deepEqual(await waiter(['run', 'shop', '--', 'cat'], 'é\r\n'), { code: 3, out: 'cat: é\r\n', err: '' })
})

test('logs out', async () => {
  assert.equal((await waiter(['logout'])).code, 0)
  assert.match((await waiter(['--url', mock.url, 'open', 'shop', '--print'])).err, /waiter login/)
})
