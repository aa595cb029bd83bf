import { chmodSync, closeSync, linkSync, openSync, readFileSync, statSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { FREE_BYTES, runOnFullDisk } from '@waiter/testkit'
import t from 'tap'
import { saveFile } from '../src/output/save-file.ts'

const TOO_LONG = `'x'.repeat(${FREE_BYTES + 1})`

t.test('saving keeps the mode of a file, and writes through links', async t => {
  const folder = t.testdir({ token: 'old' })
  const file = join(folder, 'token')
  chmodSync(file, 0o640)
  for (const [name, link] of Object.entries({ token: undefined, soft: symlinkSync, hard: linkSync })) {
    link?.(file, join(folder, name))
    saveFile(join(folder, name), name, name)
    t.strictSame([readFileSync(file, 'utf8'), statSync(file).mode & 0o777], [name, 0o640])
  }
})

t.test('a full disk leaves the existing file intact', async t => {
  const file = join(t.testdir({ token: 'old' }), 'token')
  const { stderr } = runOnFullDisk(`
    import { saveFile } from '${new URL('../src/output/save-file.ts', import.meta.url)}'
    saveFile('${file}', ${TOO_LONG}, 'token')`)
  t.match(stderr, /cannot write token: EFBIG/)
  t.equal(readFileSync(file, 'utf8'), 'old')
})

t.test('the command fails if redirected output does not fit on the disk', async t => {
  const output = openSync(join(t.testdir(), 'output'), 'w')
  t.teardown(() => closeSync(output))
  const source = `
    import { createProcessIo } from '${new URL('../src/io.ts', import.meta.url)}'
    createProcessIo('/').out(${TOO_LONG})`
  t.match(runOnFullDisk(source, output), { status: 1, stderr: /^waiter: cannot write the output: EFBIG/ })
})
