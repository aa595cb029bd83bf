import { spawnSync } from 'node:child_process'
import { globSync } from 'node:fs'
import { basename, join, relative } from 'node:path'
import t from 'tap'
import { readCosts, recordCosts } from '../../scripts/lib/test-costs.mjs'
import { findTests, fitsCores, hasLongTests, listSuite, planProcesses } from '../../scripts/lib/test-plan.mjs'
import { runTestProcess } from '../../scripts/lib/test-process.mjs'
import { TestSummary } from '../../scripts/lib/test-summary.mjs'

const FILES = {
  'passes.ts': `import t from 'tap'
t.test('is quiet', async t => t.equal(1, 1))`,
  'fails.ts': `import t from 'tap'
t.test('compares', async t => t.strictSame({ a: 1 }, { a: 2 }))
t.test('throws', () => { setImmediate(() => { throw new Error('from a timer') }) })`,
  'cannot-load.ts': `throw new Error('while loading')`,
  'exits.ts': `import t from 'tap'
t.test('exits', () => process.exit(0))`,
}

const describe = (tests: { name: string; outcome: string; reason?: string }[]) =>
  tests.map(({ name, outcome, reason }) => `${outcome} ${basename(name)}${reason === undefined ? '' : ` (${reason})`}`)

t.test('each test counts once, however many assertions it has', async t => {
  const source = `import t from 'tap'
t.test('many', async t => { for (let count = 0; count < 9; count++) t.equal(count, count) })
t.test('only throws if it fails', async () => {})
t.test('group', async t => {
  t.equal(1, 1)
  t.test('good', async t => t.equal(1, 1))
  t.test('bad twice', async t => { t.equal(1, 2); t.equal('ok 1 - quoted\\n# Subtest: quoted\\n...\\n', '') })
  t.test('left out #1', { skip: 'needs root' }, async t => t.equal(1, 1))
})
t.test('bad parent', async t => { t.equal(1, 2); t.test('child', async t => t.equal(1, 1)) })
t.test('finds out late', async t => t.pass('IPv6', { skip: 'optional: no IPv6' }))
t.test('plans nothing', t => t.plan(0, 'no plan'))
t.test('is not written')
t.equal(1, 1)
t.equal(2, 2)`
  const file = join(t.testdir({ 'all.ts': source }), 'all.ts')
  t.strictSame(describe((await runTestProcess([file], { timeoutMs: 60_000 }).ended).tests), [
    'passed all.ts > many',
    'passed all.ts > only throws if it fails',
    'passed all.ts > group > good',
    'failed all.ts > group > bad twice',
    'skipped all.ts > group > left out #1 (needs root)',
    'passed all.ts > bad parent > child',
    'failed all.ts > bad parent',
    'skipped all.ts > finds out late > IPv6 (optional: no IPv6)',
    'skipped all.ts > plans nothing (no plan)',
    'skipped all.ts > is not written (no reason is given)',
  ])
})

t.test('a test that cannot run fails the command, unless it is optional or skips are allowed', async t => {
  const source = `import t from 'tap'
t.test('runs', async t => t.equal(1, 1))
t.test('in a browser', { skip: 'not installed: chromium' }, async () => {})`
  const long = "import t from 'tap'\nt.plan(0, 'optional: too long')"
  const folder = relative('.', t.testdir({ 'some.ts': source, 'long.ts': long }))
  const run = (...options: string[]) => {
    const args = ['scripts/test.mjs', ...options, `${folder}/some.ts`, `${folder}/long.ts`]
    const { status, stdout } = spawnSync(process.execPath, args, { encoding: 'utf8' })
    const lines = stdout.replaceAll(`${folder}/`, '').trimEnd().split('\n')
    return [status, ...lines.filter(line => /^(?:FAILED|skipped) /.test(line)), lines.at(-1)]
  }
  t.strictSame(run(), [
    1,
    'FAILED some.ts > in a browser: it cannot run (not installed: chromium), and only --allow-skips would skip it',
    'skipped long.ts (optional: too long)',
    '1 passed, 1 failed, 1 skipped',
  ])
  t.strictSame(run('--allow-skips'), [
    0,
    'skipped long.ts (optional: too long)',
    'skipped some.ts > in a browser (not installed: chromium)',
    '1 passed, 0 failed, 2 skipped',
  ])
})

t.test('a command takes over the summaries of the commands that it runs', async t => {
  const printed: string[] = []
  const summary = new TestSummary({ print: (line: string) => void printed.push(line) })
  t.equal(await summary.include(['skipped a (why)', '3 passed, 0 failed, 1 skipped'], 'on docker: '), 0)
  t.equal(await summary.include(['FAILED b', '2 passed, 1 failed, 0 skipped'], 'on podman: '), 1)
  t.equal(await summary.include(['it has crashed']), undefined)
  t.equal(summary.finish(), 1)
  t.strictSame(printed, [
    'FAILED on podman: b',
    'it has crashed',
    'skipped on docker: a (why)',
    '5 passed, 1 failed, 1 skipped',
  ])
  t.equal(new TestSummary({ print: () => undefined }).finish(), 1, 'a run without tests fails')
})

t.test('without root or programs, the container and cluster suites fail or name what they skip', async t => {
  for (const [main, suite] of [
    ['test/containers/rig/test-main.ts', 'containers'],
    ['test/cluster/test-main.ts', 'cluster'],
  ] as const) {
    // With this PATH, no program of /usr/bin is found.
    const run = (...options: string[]) =>
      spawnSync(process.execPath, [main, ...options], { env: { PATH: t.testdirName }, encoding: 'utf8' })
    t.match(run(), { status: 1, stdout: /^0 passed, [1-9]\d* failed, \d+ skipped\n$/m }, suite)
    const { status, stdout } = run('--allow-skips')
    t.equal(status, 0)
    t.strictSame(
      listSuite(suite).filter((file: string) => !stdout.includes(`${file} (`)),
      [],
    )
  }
})

t.test('a shared process loses no failure', async t => {
  const folder = t.testdir(FILES)
  const run = (...names: string[]) =>
    runTestProcess(
      names.map(name => join(folder, name)),
      { timeoutMs: 60_000 },
    ).ended
  const { tests, report } = await run('fails.ts', 'passes.ts')
  t.strictSame(describe(tests), [
    'failed fails.ts > compares',
    'failed fails.ts > throws',
    'passed passes.ts > is quiet',
  ])
  t.match(report.join('\n'), /fails\.ts\s+lineNumber: 2\n.*from a timer/s)
  t.notMatch(report.join('\n'), 'is quiet')
  t.match((await run('passes.ts', 'cannot-load.ts')).report.join('\n'), /not ok.*while loading/s)
  t.type((await run('passes.ts', 'exits.ts')).problem, 'string')
})

t.test('in a shared process, an uncaught error after an await fails the test that is running', async t => {
  const folder = t.testdir({
    'passes.ts': FILES['passes.ts'],
    'late.ts': `import t from 'tap'
const hang = () => new Promise(() => {})
t.test('throws', async () => { await null; setImmediate(() => { throw new Error('thrown') }); await hang() })
t.test('group', async t => {
  t.test('rejects', async () => { await new Promise(setImmediate); Promise.reject(new Error('rejected')); await hang() })
  t.test('goes on', async t => t.equal(1, 1))
})`,
    'afterwards.ts': `import t from 'tap'
t.test('has ended', async () => { await null; setTimeout(() => { throw new Error('afterwards') }) })`,
  })
  const run = (...names: string[]) =>
    runTestProcess(
      names.map(name => join(folder, name)),
      { timeoutMs: 60_000 },
    ).ended
  const { tests, report } = await run('late.ts', 'passes.ts')
  t.strictSame(describe(tests), [
    'failed late.ts > throws',
    'failed late.ts > group > rejects',
    'passed late.ts > group > goes on',
    'passed passes.ts > is quiet',
  ])
  t.match(report.join('\n'), /not ok 1 - thrown.*not ok 1 - rejected/s)
  t.type((await run('passes.ts', 'afterwards.ts')).problem, 'string', 'after the last test, it fails the process')
})

t.test('the tests of a shared process begin when all its files are loaded', async t => {
  const folder = t.testdir({
    'first.ts': "import t from 'tap'\nt.test('begins', async t => t.equal(globalThis.isLoaded, true))",
    'last.ts': 'await new Promise(setImmediate)\nglobalThis.isLoaded = true\nexport {}',
  })
  const files = ['first.ts', 'last.ts'].map(name => join(folder, name))
  t.strictSame(describe((await runTestProcess(files, { timeoutMs: 60_000 }).ended).tests), ['passed first.ts > begins'])
})

t.test('test directories work in a process with many files', async t => {
  const test = "import t from 'tap'\nt.test('writes', async t => t.ok(t.testdir({ file: '' })))"
  const file = join(t.testdir({ 'writes.ts': test }), 'writes.ts')
  const { tests } = await runTestProcess(Array(20).fill(file), { timeoutMs: 60_000 }).ended
  t.strictSame(describe(tests), ['passed writes.ts > writes'])
})

t.test('filling the compile cache compiles what a file imports, and runs nothing', async t => {
  const folder = t.testdir({
    'first.ts': `import './second.ts'`,
    'second.ts': `console.log('ran' as string)`,
  })
  const env = { NODE_COMPILE_CACHE: join(folder, 'cache'), NODE_DEBUG_NATIVE: 'COMPILE_CACHE' }
  const run = (...args: string[]) =>
    spawnSync(process.execPath, [...args, join(folder, 'first.ts')], { env, encoding: 'utf8' })
  t.match(run('scripts/lib/fill-compile-cache.mjs'), { status: 0, stdout: /^$/ })
  t.match(run(), { stdout: 'ran', stderr: /code cache for ESM \S+second\.ts was accepted/ })
})

t.test('a file that runs alone may await its tests', async t => {
  const source = "import t from 'tap'\nawait t.test('first', async () => {})\nt.test('second', async () => {})"
  const file = join(t.testdir({ 'alone.ts': source }), 'alone.ts')
  const { tests, problem } = await runTestProcess([file], { timeoutMs: 60_000 }).ended
  t.strictSame([describe(tests), problem], [['passed alone.ts > first', 'passed alone.ts > second'], undefined])
})

t.test('in a shared process, a file is charged with the CPU time of its tests and their children', async t => {
  const folder = t.testdir({
    'passes.ts': FILES['passes.ts'],
    'last.ts': FILES['passes.ts'],
    'works.ts': `import { spawnSync } from 'node:child_process'
import t from 'tap'
t.test('works', async () => spawnSync(process.execPath, ['-e', 'while (process.cpuUsage().user < 150_000);']))`,
  })
  const files = ['passes.ts', 'works.ts', 'last.ts'].map(name => join(folder, name))
  const { costs } = await runTestProcess(files, { timeoutMs: 60_000 }).ended
  t.ok(costs.get(files[1]!)!.cpuSeconds >= 0.13)
})

t.test('recording replaces the measured costs, keeps the others, and drops those of deleted files', async t => {
  const stored = { 'README.md': [1, 1], 'package.json': [2, 2], 'deleted.test.ts': [3, 3] }
  const path = join(t.testdir({ 'costs.json': JSON.stringify(stored) }), 'costs.json')
  recordCosts(new Map([['package.json', { seconds: 4.26, cpuSeconds: 0.01 }]]), path)
  t.strictSame(Object.fromEntries(readCosts(path)), {
    'README.md': { seconds: 1, cpuSeconds: 1 },
    'package.json': { seconds: 4.3, cpuSeconds: 0 },
  })
})

t.test('the longest files start first, and those that mostly wait run beside more others', async t => {
  const costs = new Map([
    ['test/empty', { seconds: 0, cpuSeconds: 0 }],
    ['test/busy', { seconds: 30, cpuSeconds: 50 }],
    ['test/waiting', { seconds: 90, cpuSeconds: 1 }],
    ['test/deleted', { seconds: 500, cpuSeconds: 1 }],
  ])
  const planned = planProcesses(['test/empty', 'test/unknown', 'test/busy', 'test/waiting'], costs)
  const countAtOnce = (share: number) => [9, 8, 7, 6, 5, 4, 3].find(count => fitsCores(Array(count).fill(share)))
  t.strictSame(
    planned.map(({ name, share }) => `${name} ${countAtOnce(share)}`),
    ['test/waiting 5', 'test/busy 3', 'test/unknown 5', 'test/empty 5'],
  )
})

t.test('a file that runs alone comes last, and leaves room for no other', async t => {
  const file = 'test/scaling/full-core.test.ts'
  const [other, alone] = planProcesses([file, 'test/unknown'], new Map([[file, { seconds: 90, cpuSeconds: 1 }]]))
  t.equal(alone.name, file)
  t.strictSame([fitsCores([alone.share]), fitsCores([alone.share, other.share])], [true, false])
})

t.test('the files of a package share a process until it would take too long', async t => {
  const files: string[] = findTests('packages/slots/test').slice(0, 4)
  const plan = (seconds: number) =>
    planProcesses(files, new Map(files.map(file => [file, { seconds, cpuSeconds: 1 }]))).map(({ files }) => files)
  t.strictSame(plan(1), [files])
  t.strictSame(plan(40), [files.slice(0, 2), files.slice(2)])
})

t.test('the test commands together run each test file once', async t => {
  const listed = ['default', 'e2e', 'containers', 'cluster'].flatMap(listSuite)
  const planned = planProcesses(listed, readCosts()).flatMap(({ files }) => files)
  const tracked = spawnSync('git', ['ls-files', '*.test.ts'], { encoding: 'utf8' }).stdout.trim().split('\n')
  t.equal(new Set(planned).size, planned.length)
  t.strictSame(
    tracked.filter(file => !planned.includes(file)),
    [],
  )
})

t.test('npm test has the simulations and a first request, and none of the long tests', async t => {
  const files: string[] = listSuite('default')
  const elsewhere: string[] = ['e2e', 'containers', 'cluster'].flatMap(listSuite)
  t.strictSame(
    elsewhere.filter(file => /simulat|first-request/.test(file)),
    [],
  )
  t.ok(files.some(file => file.endsWith('/first-request.test.ts')))
  t.strictSame(files.filter(hasLongTests), [])
})

t.test('a file that is too long for CI is reported as skipped, and --long finds it', async t => {
  const file = 'test/project/package.test.ts'
  const env = { ...process.env, TEST_LONG: undefined }
  t.match(spawnSync(process.execPath, ['scripts/test.mjs', file], { env, encoding: 'utf8' }), {
    status: 0,
    stdout: /^skipped test\/project\/package\.test\.ts \(optional: too long for CI.*\n0 passed, 0 failed, 1 skipped$/m,
  })
  t.ok(hasLongTests('test/containers/standby.test.ts'))
})

t.test('no helper hides a long test from --long, which reads only the test files', async t => {
  const helpers = globSync('test/**/*.ts').filter(file => !/(\.test|test-main)\.ts$/.test(file))
  t.ok(helpers.includes('test/support/python-builds.ts'))
  t.strictSame(helpers.filter(hasLongTests), [])
})

t.test('no file that a test has left in the top folder is committed', async t => {
  const tracked = spawnSync('git', ['ls-files'], { encoding: 'utf8' }).stdout.trim().split('\n')
  t.strictSame(
    tracked.filter(file => !/\/|^\.|\.(json|md|yaml)$|^LICENSE$/.test(file)),
    [],
  )
})
