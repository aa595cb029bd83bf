import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import t from 'tap'
import { listSuite, planProcesses } from '../scripts/lib/test-plan.mjs'
import { runTestProcess } from '../scripts/lib/test-process.mjs'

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

t.test('a shared process loses no failure', async t => {
  const folder = t.testdir(FILES)
  const run = (...names: string[]) =>
    runTestProcess(
      names.map(name => join(folder, name)),
      { timeoutMs: 60_000 },
    ).ended
  const { counts, report } = await run('fails.ts', 'passes.ts')
  t.strictSame(counts, { passed: 1, failed: 2 })
  t.match(report.join('\n'), /fails\.ts\s+lineNumber: 2\n.*from a timer/s)
  t.notMatch(report.join('\n'), 'is quiet')
  t.match((await run('passes.ts', 'cannot-load.ts')).report.join('\n'), /not ok.*while loading/s)
  t.type((await run('passes.ts', 'exits.ts')).problem, 'string')
})

t.test('the tests of a shared process begin when all its files are loaded', async t => {
  const folder = t.testdir({
    'first.ts': "import t from 'tap'\nt.test('begins', async t => t.equal(globalThis.isLoaded, true))",
    'last.ts': 'await new Promise(setImmediate)\nglobalThis.isLoaded = true\nexport {}',
  })
  const files = ['first.ts', 'last.ts'].map(name => join(folder, name))
  t.strictSame((await runTestProcess(files, { timeoutMs: 60_000 }).ended).counts, { passed: 1, failed: 0 })
})

t.test('test directories work in a process with many files', async t => {
  const test = "import t from 'tap'\nt.test('writes', async t => t.ok(t.testdir({ file: '' })))"
  const file = join(t.testdir({ 'writes.ts': test }), 'writes.ts')
  const { counts } = await runTestProcess(Array(20).fill(file), { timeoutMs: 60_000 }).ended
  t.strictSame(counts, { passed: 1, failed: 0 })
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

t.test('the test commands together run each test file once', async t => {
  const listed = ['default', 'e2e', 'containers', 'cluster'].flatMap(listSuite)
  const planned = planProcesses(listed).flatMap(({ files }) => files)
  const tracked = spawnSync('git', ['ls-files', '*.test.ts'], { encoding: 'utf8' }).stdout.trim().split('\n')
  t.equal(new Set(planned).size, planned.length)
  t.strictSame(
    tracked.filter(file => !planned.includes(file)),
    [],
  )
})
