import { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { FREE_BYTES, runOnFullDisk } from '@waiter/testkit'
import t from 'tap'
import { FileReplacement, replaceFile } from '../src/node/replace-file.ts'

const MODULE = new URL('../src/node/replace-file.ts', import.meta.url)
const OPTIONS = { mode: 0o666, isDurable: true }

t.test('replaces a file, and sets its mode regardless of the umask', async t => {
  const folder = t.testdir({ state: 'old', [`state.${process.pid}.tmp`]: 'left by a crash' })
  const file = join(folder, 'state')
  replaceFile(file, 'new', OPTIONS)
  t.strictSame(
    [readFileSync(file, 'utf8'), statSync(file).mode & 0o777, readdirSync(folder)],
    ['new', 0o666, ['state']],
  )
})

t.test('a short write fails, and keeps the old file', async t => {
  const folder = t.testdir({ state: 'old' })
  const { stdout } = runOnFullDisk(`
    import { replaceFile } from '${MODULE}'
    const text = 'x'.repeat(${FREE_BYTES + 1})
    for (const content of [text, Buffer.from(text)])
      try { replaceFile('${folder}/state', content, { mode: 0o600, isDurable: false }) } catch ({ code }) { console.log(code) }`)
  t.equal(stdout, 'EFBIG\nEFBIG\n')
  t.strictSame([readFileSync(join(folder, 'state'), 'utf8'), readdirSync(folder)], ['old', ['state']])
})

t.test('a failed rename leaves no temporary file', async t => {
  const folder = t.testdir()
  mkdirSync(join(folder, 'state'))
  t.throws(() => replaceFile(join(folder, 'state'), 'new', OPTIONS), { code: 'EISDIR' })
  t.strictSame(readdirSync(folder), ['state'])
})

t.test('pieces become visible only with the commit', async t => {
  const folder = t.testdir({ state: 'old' })
  const file = join(folder, 'state')
  for (const isCommitted of [false, true]) {
    using replacement = new FileReplacement(file, OPTIONS)
    for (const piece of ['n', 'ew']) replacement.write(piece)
    t.equal(readFileSync(file, 'utf8'), 'old')
    if (isCommitted) replacement.commit()
  }
  t.strictSame([readFileSync(file, 'utf8'), readdirSync(folder)], ['new', ['state']])
})
