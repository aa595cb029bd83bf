import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ArchiveDirectory } from '@waiter/releases'
import { FREE_BYTES, runOnFullDisk } from '@waiter/testkit'
import t, { type Test } from 'tap'
import { inPieces } from './make-archive.ts'

function makePath(t: Test): string {
  const path = mkdtempSync(join(tmpdir(), 'waiter-archives-test-'))
  t.teardown(() => rmSync(path, { recursive: true, force: true }))
  return path
}

t.test('a write that the disk cuts short gives an error and leaves no file', async t => {
  const path = makePath(t)
  const { stdout } = runOnFullDisk(`
    import { ArchiveDirectory } from '${new URL('../src/archive-directory.ts', import.meta.url)}'
    const directory = await ArchiveDirectory.open({ path: '${path}', writer: 'node-1' })
    await directory.stage([Buffer.alloc(${FREE_BYTES + 1})]).catch(error => console.log(error.code, error.message))`)
  t.match(stdout, `WTR_NO_SPACE node-1 cannot store the release in ${path}`)
  t.strictSame(readdirSync(path), [])
})

t.test('an archive of unknown size is refused when it reaches the reserve of the disk', async t => {
  const path = makePath(t)
  const free = [100, 100, 4]
  const measureDisk = async () => ({ bsize: 2 ** 20, blocks: 100, bavail: free.shift() ?? 0 })
  const directory = await ArchiveDirectory.open({ path, writer: 'node-1', measureDisk })
  await t.rejects(directory.stage(inPieces(Buffer.alloc(3 * 2 ** 20), 2 ** 19)), {
    status: 507,
    message: /the disk is full \(4 MiB are free, and Waiter needs 5.5 MiB with its reserve\)/,
  })
  t.strictSame(readdirSync(path), [])
})

t.test('a restarted process removes its own temporary files, and not those of its neighbour', async t => {
  const path = makePath(t)
  for (const name of ['.node-1.a.tmp', '.node-10.b.tmp']) writeFileSync(join(path, name), '')
  await ArchiveDirectory.open({ path, writer: 'node-1' })
  t.strictSame(readdirSync(path), ['.node-10.b.tmp'])
})
