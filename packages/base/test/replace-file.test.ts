import fs, { mkdirSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { mock } from 'node:test'
import { FREE_BYTES, runOnFullDisk } from '@waiter/testkit'
import t from 'tap'
import { FileReplacement, replaceFile } from '../src/node/replace-file.ts'
import { describeSystem } from '../src/node/systems.ts'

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

t.test('on Windows, neither the old file nor the directory is opened', async t => {
  const folder = t.testdir({ state: 'old' })
  const file = join(folder, 'state')
  const listOpened = (platform: NodeJS.Platform) => {
    const spy = mock.method(fs, 'openSync')
    syncBuiltinESMExports()
    try {
      replaceFile(file, platform, { ...OPTIONS, system: describeSystem(platform) })
      return spy.mock.calls.map(call => call.arguments[0]).slice(1)
    } finally {
      spy.mock.restore()
      syncBuiltinESMExports()
    }
  }
  t.strictSame([listOpened('linux'), listOpened('win32')], [[file, folder], []])
  t.equal(readFileSync(file, 'utf8'), 'win32')
})
