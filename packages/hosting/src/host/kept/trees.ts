// Copies, moves and merges trees of files. Only a process that runs as the service's user may call these functions.
import {
  chmodSync,
  constants,
  copyFileSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  type Stats,
  statfsSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { findDiskShortage, tolerate } from '@waiter/base'
import { flushPath } from '@waiter/base/node'

/** The endings of the files that make up an SQLite database. The database itself comes last. */
const ENDINGS: readonly string[] = ['-wal', '-journal', '']

/** So little may come out of the disk's reserve, so that a small application can be rolled back on a full disk. */
const SMALL_BYTES = 1024 * 1024

/** Throws ENOSPC unless copies of the sources fit. A copy that fills the disk would fail the writes of all applications. */
export function requireRoom(target: string, sources: readonly string[], leftOut: readonly string[]): void {
  const disk = statfsSync(target)
  const measure = (path: string): number => {
    const stats = leftOut.includes(path) ? undefined : look(path)
    if (!stats?.isDirectory()) return Math.ceil((stats?.size ?? 0) / disk.bsize) * disk.bsize
    return readdirSync(path).reduce((sum, name) => sum + measure(join(path, name)), disk.bsize)
  }
  const bytes = sources.reduce((sum, source) => sum + measure(source), 0)
  const shortage = bytes > SMALL_BYTES ? findDiskShortage(disk, bytes) : undefined
  if (shortage !== undefined) throw Object.assign(new Error(shortage), { code: 'ENOSPC' })
}

/** Copies durably. A link is copied as a link, and sockets, pipes and devices are left out. */
export function copy(from: string, to: string, leftOut: readonly string[] = []): void {
  const stats = look(from)
  if (stats === undefined || leftOut.includes(from) || !copyEntry(from, to, stats)) return
  if (stats.isDirectory()) for (const name of readdirSync(from)) copy(join(from, name), join(to, name), leftOut)
  utimesSync(to, stats.atime, stats.mtime)
  flushPath(to)
}

/**
 * Adds the files that `to` lacks. Where the file system allows it, they are hard links, so that a process which has one
 * open goes on writing to the kept file.
 */
export function share(from: string, to: string): void {
  const [source, target] = [look(from), look(to)]
  if (source?.isDirectory() && target?.isDirectory() !== false) {
    if (target === undefined) copyEntry(from, to, source)
    for (const name of readdirSync(from)) share(join(from, name), join(to, name))
    flushPath(to)
  } else if (target === undefined) {
    try {
      linkSync(from, to)
    } catch {
      copy(from, to)
    }
    if (look(to)?.isFile()) flushPath(to)
  }
}

/** Copies an entry without those below it. Returns true if it is a file or a directory. */
export function copyEntry(from: string, to: string, stats: Stats): boolean {
  if (stats.isSymbolicLink()) symlinkSync(readlinkSync(from), to)
  if (stats.isFile()) copyFileSync(from, to, constants.COPYFILE_EXCL | constants.COPYFILE_FICLONE)
  if (!stats.isDirectory()) return stats.isFile()
  mkdirSync(to)
  // An interrupted draft must be removable.
  chmodSync(to, stats.mode | 0o700)
  return true
}

/**
 * Moves `from` to `to`. Two directories are merged, and anything else that is in the way goes to `aside`. A database
 * moves with its journal, because the journal of another one would damage it. A repetition finishes the work.
 */
export function merge(from: string, to: string, aside: string): void {
  const [source, target] = [look(from), look(to)]
  if (source?.isDirectory() && target?.isDirectory()) {
    for (const directory of [from, to]) makeWritable(directory)
    // A database sorts before its journal.
    for (const name of readdirSync(from).sort()) merge(join(from, name), join(to, name), join(aside, name))
    flushPath(to)
    if (!removeIfEmpty(from)) moveAside(from, aside)
    return
  }
  if (source !== undefined && target !== undefined) for (const end of endingsOf(to)) moveAside(to + end, aside + end)
  for (const end of endingsOf(from)) {
    moveAside(to + end, aside + end)
    move(from + end, to + end)
  }
}

/** Lists the endings with which a path exists. Only files have journals, and only files are journals. */
export function endingsOf(path: string): readonly string[] {
  if (look(path)?.isDirectory()) return ['']
  return ENDINGS.filter(end => (end === '' ? look(path) !== undefined : look(path + end)?.isFile()))
}

/** Moves an entry if it exists. It gets a number if its new name is taken. */
export function moveAside(from: string, to: string): void {
  if (look(from) === undefined) return
  let free = to
  for (let count = 1; look(free) !== undefined; count++) free = `${to}.${count}`
  move(from, free)
}

export function move(from: string, to: string): void {
  mkdirSync(dirname(to), { recursive: true })
  makeWritable(from)
  renameSync(from, to)
}

/** Moving a directory, or its entries, needs the right to write to it. */
export function makeWritable(path: string): void {
  const stats = look(path)
  if (stats?.isDirectory() && (stats.mode & 0o700) !== 0o700) chmodSync(path, stats.mode | 0o700)
}

export function removeIfEmpty(directory: string): boolean {
  const isEmpty = readdirSync(directory).length === 0
  if (isEmpty) rmdirSync(directory)
  return isEmpty
}

/** Removes a tree, even if it has read-only directories. */
export function remove(path: string): void {
  makeWritable(path)
  if (look(path)?.isDirectory())
    for (const entry of readdirSync(path, { withFileTypes: true }))
      if (entry.isDirectory()) remove(join(path, entry.name))
  rmSync(path, { recursive: true, force: true })
}

export function makeEmpty(directory: string): string {
  remove(directory)
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  return directory
}

/** Returns true if each parent of the path is a real directory, or is missing. */
export function hasPlainParents(root: string, path: string): boolean {
  const parent = dirname(path)
  return parent === '.' || (hasPlainParents(root, parent) && look(join(root, parent))?.isDirectory() !== false)
}

/** Replaces a file durably, and in one step. */
export function saveJson(file: string, value: unknown): void {
  writeFileSync(`${file}.new`, JSON.stringify(value), { flush: true })
  renameSync(`${file}.new`, file)
  flushPath(dirname(file))
}

export function look(path: string): Stats | undefined {
  return tolerate(['ENOENT', 'ENOTDIR'], () => lstatSync(path))
}
