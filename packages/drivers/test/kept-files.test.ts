import fs, { mkdirSync, readdirSync, readFileSync, readlinkSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { dirname, join } from 'node:path'
import t, { type Test } from 'tap'
import { carryOut, isFilled, isLinked, type KeepOrder, locateKept } from '../src/applications/host/kept/kept-files.ts'
import { listFiles } from '../src/process/ended/list-files.ts'

/** The calls by which the orders change the disk. */
const CHANGES = ['copyFileSync', 'mkdirSync', 'renameSync', 'rmSync', 'symlinkSync', 'writeFileSync'] as const

function createPlaces(root: string, files: Record<string, string>) {
  for (const name of ['data', 'old', 'new']) mkdirSync(join(root, name), { recursive: true })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), text)
  }
  const [dataDirectory, from, release] = [join(root, 'data'), join(root, 'old'), join(root, 'new')]
  const order = (kind: KeepOrder['kind'], path: string): KeepOrder => ({ kind, path, dataDirectory, from, release })
  return { dataDirectory, from, release, order, read: (path: string) => readFileSync(join(root, path), 'utf8') }
}

/** Runs `work`, and ends it before its change number `count`. Returns true if it had so many. */
function crashAt(count: number, work: () => void): boolean {
  const originals = Object.fromEntries(CHANGES.map(name => [name, fs[name] as (...args: unknown[]) => unknown]))
  let left = count
  for (const [name, original] of Object.entries(originals)) {
    const guarded = (...args: unknown[]) => {
      if (left-- <= 0) throw new Error('crash')
      return original(...args)
    }
    Object.assign(fs, { [name]: guarded })
  }
  syncBuiltinESMExports()
  try {
    work()
  } catch (error) {
    if ((error as Error).message !== 'crash') throw error
  } finally {
    Object.assign(fs, originals)
    syncBuiltinESMExports()
  }
  return left < 0
}

function forEachCrash(t: Test, run: (root: string, count: number) => boolean): void {
  const root = t.testdir()
  let count = 0
  while (count < 100 && run(join(root, String(count)), count)) count++
  t.ok(count > 5 && count < 100, `${count} crashes`)
}

t.test('the first copy is complete after a crash at any line, and is never made twice', async t => {
  forEachCrash(t, (root, count) => {
    const files = { 'old/var/a': 'a', 'old/var/b/c': 'c', 'old/x.db': 'x', 'old/x.db-wal': 'wal', 'new/var/a': 'seed' }
    const { order, read, dataDirectory } = createPlaces(root, files)
    const orders = [order('fill', 'var'), order('fill', 'x.db'), order('link', 'var'), order('link', 'x.db')]
    const hasCrashed = crashAt(count, () => orders.forEach(carryOut))
    orders.forEach(carryOut)
    writeFileSync(join(root, 'new/var/a'), 'later')
    orders.forEach(carryOut)
    const wal = readFileSync(`${locateKept(dataDirectory, 'x.db')}-wal`, 'utf8')
    t.strictSame(
      [...['new/var/a', 'new/var/b/c', 'new/x.db', 'old/var/a'].map(read), wal],
      ['later', 'c', 'x', 'a', 'wal'],
    )
    return hasCrashed
  })
})

t.test('a file that has replaced the link is kept, also after a crash at any line', async t => {
  forEachCrash(t, (root, count) => {
    const { order, read, dataDirectory, release } = createPlaces(root, { 'old/a.json': 'first', 'new/draft': 'second' })
    for (const kind of ['fill', 'link'] as const) carryOut(order(kind, 'a.json'))
    renameSync(join(release, 'draft'), join(release, 'a.json'))
    const orders = [order('rescue', 'a.json'), order('link', 'a.json')]
    const hasCrashed = crashAt(count, () => orders.forEach(carryOut))
    orders.forEach(carryOut)
    t.strictSame([isLinked(release, dataDirectory, 'a.json'), read('new/a.json')], [true, 'second'])
    return hasCrashed
  })
})

t.test('neither the copy nor a listing ever follows a link', async t => {
  const root = t.testdir()
  const files = { 'outside/in/secret': 's', 'old/own': 'o', 'old/stdout': 'log', 'old/.cache/a': 'c', 'old/a.log': 'l' }
  const { order, from, release, dataDirectory } = createPlaces(root, files)
  for (const directory of [from, release]) symlinkSync(join(root, 'outside'), join(directory, 'planted'))
  for (const path of ['HOME', 'planted/in']) carryOut(order('fill', path))
  const home = locateKept(dataDirectory, 'HOME')
  t.strictSame(readdirSync(home).sort(), ['.cache', 'a.log', 'own', 'planted'])
  t.equal(readlinkSync(join(home, 'planted')), join(root, 'outside'))
  t.strictSame(readdirSync(locateKept(dataDirectory, 'planted/in')), [])
  t.throws(() => carryOut(order('link', 'planted/in')), /planted is a file or a symbolic link/)
  t.strictSame((await listFiles(from)).map(({ path }) => path).sort(), ['own', 'stdout'])
  t.strictSame(await listFiles(from, 'planted/in'), [])
  t.match(await listFiles(from, '.cache'), [{ path: '.cache/a', bytes: 1 }])
})

t.test('a path that does not exist yet becomes a directory, unless it is named like a file', async t => {
  const { order, dataDirectory } = createPlaces(t.testdir(), {})
  const exists = (path: string): boolean => {
    carryOut(order('fill', path))
    return isFilled(dataDirectory, path) && fs.existsSync(locateKept(dataDirectory, path))
  }
  t.strictSame(['uploads', '.data', 'v1.2/', 'db.sqlite3'].map(exists), [true, true, true, false])
})
