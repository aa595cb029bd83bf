import { spawnSync } from 'node:child_process'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'

/** Attaches a task that ends at its first input, and prints what descriptor 0 is when nothing is left to do. */
const PROGRAM = `
import { fstatSync } from 'node:fs'
import { attach } from '${new URL('../src/run/attach.ts', import.meta.url)}'
const ending = new AbortController()
const send = async () => {
  ending.abort()
  release()
  throw new Error('The task has ended.')
}
const release = attach({ send, ended: ending.signal }, false, { hasUnixShell: true })
process.once('beforeExit', () => console.log(fstatSync(0).isFile() ? 'file' : 'no file'))`

for (const [name, content] of Object.entries({
  'an empty file': '',
  'a file that is not read to its end': 'x'.repeat(1e6),
}))
  t.test(`the end of a task leaves standard input open if it is ${name}`, async t => {
    const input = openSync(join(t.testdir({ input: content }), 'input'), 'r')
    t.teardown(() => closeSync(input))
    const run = spawnSync(process.execPath, ['--input-type=module', '-e', PROGRAM], {
      stdio: [input],
      encoding: 'utf8',
    })
    t.has(run, { status: 0, stdout: 'file\n', stderr: '' })
  })
