// Tells the code in a fixed directory from the files that were written there. It runs as the service's user.
import { readdirSync, readFileSync, readlinkSync, rmSync, type Stats, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { MS_PER_SECOND } from '@waiter/base'
import { parseJson } from '@waiter/drivers/process-parts'
import { copyEntry, look, makeWritable, removeIfEmpty } from './trees.ts'

const LIST_FILE = '%%files'

/** Maps each path of the code to a stamp, which a write changes, and which a backup with times preserves. */
export type CodeFiles = ReadonlyMap<string, string>

export function locateCodeFiles(folder: string): string {
  return join(folder, LIST_FILE)
}

/** Without a list, no file counts as code. */
export function readCodeFiles(folder: string): CodeFiles {
  const file = locateCodeFiles(folder)
  return new Map(Object.entries(Object(look(file) && parseJson(readFileSync(file, 'utf8')))))
}

/** Copies a release to `to`, and writes the list of its files into `folder`. Returns the latest time of a copied file. */
export function copyCode(release: string, to: string, leftOut: readonly string[], folder: string): number {
  const files = new Map<string, string>()
  let newestMs = 0
  const visit = (path: string): void => {
    const [source, target] = [join(release, path), join(to, path)]
    const stats = look(source)
    if (stats === undefined || leftOut.includes(path)) return
    copyEntry(source, target, stats)
    // Tar stores whole seconds.
    if (stats.isFile()) utimesSync(target, stats.atime, Math.floor(stats.mtimeMs / MS_PER_SECOND))
    const copied = look(target)
    if (copied !== undefined) files.set(path, stampOf(target, copied))
    if (copied?.isFile()) newestMs = Math.max(newestMs, copied.mtimeMs)
    if (stats.isDirectory()) for (const name of readdirSync(source)) visit(join(path, name))
  }
  visit('')
  writeFileSync(locateCodeFiles(folder), JSON.stringify(Object.fromEntries(files)))
  return newestMs
}

/** Removes the files of the code that are unchanged, and its directories that become empty. */
export function removeCode(root: string, files: CodeFiles, parent = ''): void {
  makeWritable(join(root, parent))
  const names = new Set(readdirSync(join(root, parent)))
  for (const name of names) {
    const [path, place] = [join(parent, name), join(root, parent, name)]
    const stats = look(place)
    if (stats === undefined || files.get(path) !== stampOf(place, stats)) continue
    if (stats.isDirectory()) {
      removeCode(root, files, path)
      removeIfEmpty(place)
    }
    // A write-ahead log is useless without its database.
    else if (!names.has(`${name}-wal`)) rmSync(place)
  }
}

/** Returns true if the path is or contains a file that is neither the code's nor in one of the `kept` paths. */
export function hasWritten(root: string, files: CodeFiles, path: string, kept: readonly string[]): boolean {
  if (kept.includes(path)) return false
  const place = join(root, path)
  const stats = look(place)
  if (stats?.isDirectory()) return readdirSync(place).some(name => hasWritten(root, files, join(path, name), kept))
  return stats?.isFile() === true && files.get(path) !== stampOf(place, stats)
}

export function stampOf(place: string, stats: Stats): string {
  if (stats.isDirectory()) return '/'
  return stats.isSymbolicLink() ? `>${readlinkSync(place)}` : `${stats.size} ${stats.mtimeMs}`
}
