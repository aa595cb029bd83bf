/** `npm test` runs its own bundle of tap. No failure may get lost in it. */
import { spawnSync } from 'node:child_process'
import { join, relative } from 'node:path'
import t from 'tap'

const FILES = {
  'failures.test.ts': `import t from 'tap'
t.test('compares', async t => t.same({ a: 1 }, { a: 2 }))
t.test('throws', t => {
  t.teardown(() => console.log('# cleaned up'))
  setImmediate(() => { throw new Error('from a timer') })
})
t.test('rejects', () => { Promise.reject(new Error('from a promise')) })
t.test('passes', async t => t.pass())`,
  'after-subtest.test.ts': `import t from 'tap'
const { promise, resolve } = Promise.withResolvers()
t.test('first', async () => { promise.then(() => { throw new Error('after its test') }) })
t.test('second', t => { resolve(); setImmediate(() => t.end()) })`,
  'after-all.test.ts': `import t from 'tap'
t.pass()
t.end()
setImmediate(() => { throw new Error('after all tests') })`,
}

t.test('failed assertions and uncaught errors fail their test and their file', async t => {
  const folder = relative('.', t.testdir(FILES))
  const { status, stdout, stderr } = spawnSync(process.execPath, ['scripts/test.mjs', folder], { encoding: 'utf8' })
  t.equal(status, 1)
  for (const name of Object.keys(FILES)) t.match(stdout, `FAILED ${join(folder, name)}`)
  t.match(stdout, /fileName: \S+failures\.test\.ts\s+lineNumber: 2\n/, 'the report names the line of the test')
  t.match(
    stdout,
    /^not ok 1 - compares.*from a timer.*^not ok 2 - throws.*from a promise.*^not ok 3 - rejects.*^ok 4/ms,
  )
  for (const text of ['\n# cleaned up', 'after its test', 'after all tests']) t.match(stdout + stderr, text)
})

await t.spawn(process.execPath, ['-p', '"1..1\\nok 1"'], 'a program can be a subtest')
