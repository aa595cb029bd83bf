import { execFileSync, spawn } from 'node:child_process'
import { chmodSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { findDefaultDataDirectory } from '@waiter/base/node'
import { waitForEvent } from '@waiter/testkit'
import t from 'tap'
import { openDataDirectory } from '../src/launcher/data-directory.ts'
import { refuseLostSecret } from '../src/launcher/lost-secret.ts'
import { createPasswordFor } from '../src/service-password.ts'

const modeOf = (file: string): string => (statSync(file).mode & 0o777).toString(8)
const startTimeOf = (pid: number): string | undefined =>
  readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ').at(-1)?.split(' ')[19]

t.test('sets up a new data directory', async t => {
  const path = join(t.testdir(), 'a', 'b')
  const data = openDataDirectory(path)
  t.match(data.clusterSecret, /^[0-9a-f]{64}$/)
  t.equal(modeOf(join(path, 'cluster-secret')), '600')
  t.equal(modeOf(join(path, 'lock')), '600')
  t.equal(modeOf(join(path, 'lock.held')), '600')
  for (const name of ['logs', 'raft'] as const) t.equal(modeOf(data.paths[name]), '700', name)
  data.release()
  t.throws(() => statSync(join(path, 'lock')), { code: 'ENOENT' })
})

t.test('the default directory has no dot, and Git ignores it, but an existing .waiter is still used', async t => {
  const root = t.testdir({ new: {}, old: { '.waiter': {} } })
  const [cwd, old] = [join(root, 'new'), join(root, 'old')]
  t.strictSame([cwd, old].map(findDefaultDataDirectory), [join(cwd, 'waiter-data'), join(old, '.waiter')])
  openDataDirectory(findDefaultDataDirectory(cwd)).release()
  t.equal(execFileSync('sh', ['-c', 'git init -q && git status --porcelain'], { cwd, encoding: 'utf8' }), '')
  t.equal(readFileSync(join(cwd, 'waiter-data/.waiterignore'), 'utf8'), '*\n')
})

t.test('services of other users reach their own directory, if root runs Waiter', async t => {
  const path = join(t.testdir(), 'parent', 'data')
  const umask = process.umask(0o077)
  t.teardown(() => process.umask(umask))
  const want = process.getuid?.() === 0 ? '711' : '700'
  const check = (): void => {
    const data = openDataDirectory(path)
    for (const directory of [path, data.paths.scheduler]) t.equal(modeOf(directory), want, directory)
    data.release()
  }
  check()
  // As an earlier release made them.
  for (const directory of [path, join(path, 'scheduler')]) chmodSync(directory, 0o700)
  check()
})

t.test('a directory that cannot be created causes an error, not an endless loop', async t => {
  for (const path of ['/proc/nope', '/proc/nope/deeper'])
    t.throws(() => openDataDirectory(path), {
      code: 'WTR_DATA_DIR',
      message: /^cannot use the data directory \/proc\/nope.*: ENOENT.*--data-dir/,
    })
})

t.test('the secret stays the same, and only its owner can read it', async t => {
  const path = t.testdir()
  const first = openDataDirectory(path)
  first.release()
  chmodSync(join(path, 'cluster-secret'), 0o644)
  const second = openDataDirectory(path)
  t.equal(second.clusterSecret, first.clusterSecret)
  t.equal(modeOf(join(path, 'cluster-secret')), '600', 'mended')
  second.release()
  t.not(openDataDirectory(join(path, 'other')).clusterSecret, first.clusterSecret)
  for (const text of ['', 'short', `${'0'.repeat(63)}g`]) {
    writeFileSync(join(path, 'cluster-secret'), text)
    t.throws(() => openDataDirectory(path), { code: 'WTR_DATA_DIR', message: /cluster-secret is damaged: restore it/ })
  }
})

t.test('locks the data directory', async t => {
  const path = t.testdir()
  const lock = join(path, 'lock')
  const other = spawn('sleep', ['60'])
  await waitForEvent(other, 'spawn')
  const pid = other.pid ?? 0
  writeFileSync(lock, JSON.stringify({ pid, startTime: startTimeOf(pid) }))
  t.throws(() => openDataDirectory(path), {
    code: 'WTR_DATA_DIR',
    message: `the data directory ${path} is in use by process ${pid}: stop that Waiter or choose another --data-dir`,
  })
  t.equal(JSON.parse(readFileSync(lock, 'utf8')).pid, pid, 'its lock is left alone')

  writeFileSync(lock, JSON.stringify({ pid, startTime: '1' }))
  t.doesNotThrow(
    () => openDataDirectory(path).release(),
    'a later process with the pid of a dead owner is not that owner',
  )

  writeFileSync(lock, JSON.stringify({ pid, startTime: startTimeOf(pid) }))
  const gone = waitForEvent(other, 'exit')
  other.kill('SIGKILL')
  await gone
  const data = openDataDirectory(path)
  t.equal(JSON.parse(readFileSync(lock, 'utf8')).pid, process.pid, 'taken over from the dead')
  writeFileSync(lock, JSON.stringify({ pid: 1, startTime: startTimeOf(1) }))
  data.release()
  t.equal(JSON.parse(readFileSync(lock, 'utf8')).pid, 1, 'a lock that another process has taken is not released')

  for (const text of ['', '{', 'null', '{"pid":"1"}', '[]']) {
    writeFileSync(lock, text)
    t.doesNotThrow(() => openDataDirectory(path).release(), `a damaged lock (${text}) keeps nobody out`)
  }
})

t.test("the lock works between containers that cannot see each other's processes", async t => {
  const path = t.testdir()
  const lock = join(path, 'lock')
  const first = openDataDirectory(path)
  for (const [owner, who] of [
    [{ pid: 2 ** 30, startTime: '1', hostname: '3f2ab9' }, 'process 1073741824 of 3f2ab9'],
    [{ pid: process.pid, startTime: '1', hostname: '3f2ab9' }, `process ${process.pid} of 3f2ab9`],
    [{}, 'another Waiter'],
  ] as const) {
    writeFileSync(lock, JSON.stringify(owner))
    t.throws(() => openDataDirectory(path), { code: 'WTR_DATA_DIR', message: `is in use by ${who}: stop that Waiter` })
  }
  first.release()
  openDataDirectory(path).release()
})

t.test('reports a path at which no directory can be created', async t => {
  const path = join(t.testdir({ file: '' }), 'file', 'x')
  t.throws(() => openDataDirectory(path), {
    code: 'WTR_DATA_DIR',
    message: /^cannot use the data directory .*ENOTDIR.*Choose another with --data-dir DIR$/,
  })
})

t.test('derives the passwords of services', async t => {
  const passwordFor = createPasswordFor('a secret')
  t.match(passwordFor('a'), /^[0-9a-f]{64}$/)
  t.equal(passwordFor('a'), createPasswordFor('a secret')('a'), 'the same on every node')
  t.not(passwordFor('a'), passwordFor('b'))
  t.not(passwordFor('a'), createPasswordFor('another secret')('a'))
})

t.test("a joining host uses the cluster's secret instead of generating one", async t => {
  const root = t.testdir()
  const secretFile = join(root, 'secret')
  const path = join(root, 'joining')
  const code = 'WTR_NO_SECRET'
  t.throws(() => openDataDirectory(path, { isShared: true }), { code, message: /--secret-file FILE, a copy of/ })
  for (const [text, message] of [
    [undefined, /--secret-file .*secret: ENOENT/],
    ['guess', /not a copy of a file cluster-secret/],
  ] as const) {
    if (text !== undefined) writeFileSync(secretFile, text)
    t.throws(() => openDataDirectory(path, { isShared: true, secretFile }), { code: 'WTR_USAGE', message })
  }
  writeFileSync(secretFile, `${'5a'.repeat(32)}\n`)
  const first = openDataDirectory(path, { isShared: true, secretFile })
  t.equal(first.clusterSecret, '5a'.repeat(32))
  t.equal(modeOf(join(path, 'cluster-secret')), '600')
  first.release()
  const again = openDataDirectory(path, { isShared: true })
  t.equal(again.clusterSecret, first.clusterSecret, 'kept')
  again.release()
  writeFileSync(secretFile, '6b'.repeat(32))
  t.throws(() => openDataDirectory(path, { secretFile }), {
    code: 'WTR_DATA_DIR',
    message: /has another secret already/,
  })
})

t.test('a single host that has lost its secret does not start with a new one', async t => {
  const path = t.testdir()
  t.throws(() => openDataDirectory(path, { isShared: true }), { code: 'WTR_NO_SECRET' })
  t.doesNotThrow(() => refuseLostSecret(path), 'a start that failed before it had a secret has lost none')
  openDataDirectory(path).release()
  rmSync(join(path, 'cluster-secret'))
  t.throws(() => refuseLostSecret(path), { code: 'WTR_NO_SECRET', message: /Restore that file from a backup/ })
})
