import { lstatSync, type Stats } from 'node:fs'
import { attempt } from '@waiter/base'
import { judgeByName } from '@waiter/services/data'
import { OUTPUT_FILES } from './sandbox-content.ts'
import { isDatabase, type WalkedEntry, walkTree } from './walk-tree.ts'

/** The limits below each entry at the top of a listing, so that no directory can hide another. */
const ENTRIES_MAX = 200_000
const DEPTH_MAX = 64
/** Of a directory with more changed files, a listing with `sample` has only these and the notable ones. */
const CHANGED_MAX = 200
/** The limit on the further entries in temporary directories, among which only databases count. */
const SCRATCH_ENTRIES_MAX = 2_000

export interface ListedFile {
  /** The path below the root. */
  readonly path: string
  readonly bytes: number
  /** The ctime, which a move or a restore changes too. */
  readonly changedAtMs: number
  /** The mtime, which a move or a restore preserves. */
  readonly modifiedAtMs: number
  /** 0 if the file system does not tell. */
  readonly bornAtMs: number
  readonly inode: number
}

export interface ListOptions {
  readonly leftOut?: readonly string[]
  /** Shortens the listing of directories that have many files which were changed after `sinceMs`. */
  readonly sample?: { readonly sinceMs: number; isNotable(path: string): boolean }
  /** Returns true for a file that is not wanted. */
  skips?(path: string): boolean
  /** Ends the listing after the first such file. */
  readonly until?: ((file: ListedFile) => boolean) | undefined
}

/**
 * Lists the regular files in a directory of an application that look like data.
 *
 * @param only the only path that is wanted. It may have the name of a cache, and has nothing left out.
 */
export async function listFiles(
  root: string,
  only?: string,
  until?: ListOptions['until'],
): Promise<readonly ListedFile[]> {
  return (await list(root, only, { until })).files
}

/** A directory that cannot be searched to its end is listed like a file in it that has just been written. */
export async function searchFiles(root: string, options: ListOptions): Promise<readonly ListedFile[]> {
  const { files, gaps } = await list(root, undefined, options)
  const times = { changedAtMs: Date.now(), modifiedAtMs: Date.now(), bornAtMs: Date.now() }
  return [...files, ...gaps.map(path => ({ path: `${path}/...`, bytes: 0, inode: 0, ...times }))]
}

/** Returns false only if the listing is complete and has no such file. */
export async function mayHaveFile(root: string, isMeant: (file: ListedFile) => boolean): Promise<boolean> {
  const { files, gaps, isReadable } = await list(root, undefined)
  return !isReadable || gaps.length > 0 || files.some(isMeant)
}

export function describeFile(path: string, { size, ctimeMs, mtimeMs, birthtimeMs, ino }: Stats): ListedFile {
  return { path, bytes: size, changedAtMs: ctimeMs, modifiedAtMs: mtimeMs, bornAtMs: birthtimeMs, inode: ino }
}

/** Returns false for the output of an instance. */
export function isOwnFile({ path }: ListedFile): boolean {
  return !OUTPUT_FILES.includes(path)
}

async function list(
  root: string,
  only: string | undefined,
  { leftOut = [], sample, skips, until }: ListOptions = {},
): Promise<{ files: ListedFile[]; gaps: string[]; isReadable: boolean }> {
  const [files, gaps] = [[] as ListedFile[], new Set<string>()]
  const changed = new Map<string, number>()
  const left = { data: ENTRIES_MAX, scratch: SCRATCH_ENTRIES_MAX }
  let isDone = false
  const isSkipped = (path: string, parent: string): boolean =>
    skips?.(path) || (parent !== '' && (changed.get(parent) ?? 0) >= CHANGED_MAX && !sample?.isNotable(path))
  const add = (path: string, parent: string, stats: Stats | undefined): undefined => {
    if (!stats?.isFile()) return
    files.push(describeFile(path, stats))
    isDone = until?.(files.at(-1)!) === true
    if (sample !== undefined && stats.ctimeMs > sample.sinceMs) changed.set(parent, (changed.get(parent) ?? 0) + 1)
  }
  const visit = async ({ names, kind, at }: WalkedEntry): Promise<'enter' | 'leave' | undefined> => {
    const [path, parent] = [names.join('/'), names.slice(0, -1).join('/')]
    if (parent === '') left.data = ENTRIES_MAX
    if (kind.isFile() && isSkipped(path, parent)) return undefined
    const guess = judge(path, kind.isDirectory(), only)
    if (guess === 'tool' || leftOut.includes(path) || (guess === 'scratch' && left.scratch-- <= 0)) return undefined
    if (guess === 'data' && --left.data === 0) gaps.add(parent)
    if (left.data <= 0) return 'leave'
    if (kind.isDirectory() && names.length < DEPTH_MAX) return 'enter'
    if (kind.isDirectory() && guess === 'data') gaps.add(path)
    return kind.isFile() && (guess === 'data' || (await isDatabase(at))) ? add(path, parent, look(at)) : undefined
  }
  const isReadable = await walkTree(root, async entry => (isDone ? 'leave' : await visit(entry)))
  return { files, gaps: [...gaps], isReadable }
}

/** This is many times cheaper than a call in another thread, and the walk pauses after every few entries. */
function look(at: string): Stats | undefined {
  return attempt(() => lstatSync(at))
}

function judge(path: string, isDirectory: boolean, only: string | undefined): ReturnType<typeof judgeByName> {
  if (only === undefined) return judgeByName(isDirectory ? `${path}/` : path)
  return `${only}/`.startsWith(`${path}/`) || path.startsWith(`${only}/`) || path === `${only}-wal` ? 'data' : 'tool'
}
