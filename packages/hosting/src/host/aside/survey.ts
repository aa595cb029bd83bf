// Finds out which files in a directory a process has written.
import type { Stats } from 'node:fs'
import { lstat, readlink, rmdir, unlink } from 'node:fs/promises'
import { isGeneratedAsset, suggestKeptPaths } from '@waiter/applications'
import { ignoreAbsence } from '@waiter/base'
import { hashFile, isDatabase, type WalkedEntry, walkTree } from '@waiter/drivers/process-parts'
import {
  type AsideContent,
  type AsideScope,
  isWaiterFile,
  judgeByName,
  KEPT_FOLDER,
  KEPT_HOME,
  overlaps,
} from '@waiter/services/data'
import { listLeftOwn } from '../kept/left-own.ts'
import type { Origin } from './aside-records.ts'

/** The limits on one survey. What lies beyond them stays, and counts as data. */
const ENTRIES_MAX = 500_000
const DEPTH_MAX = 100
const EXAMPLES_MAX = 20
const EXAMPLE_CHARS_MAX = 120
const HASHED_MAX = { files: 100, bytes: 8_000_000 }
const BLOCK_BYTES = 512
/** What was in a release before a link to a kept path took its place. */
const DISPLACED = /^\.waiter-kept\/([^/]+)%%before(?=(?:\.\d+)?(?:\/|$))/

export interface WrittenFile {
  /** The path below the directory. */
  readonly path: string
  readonly bytes: number
  readonly changedAtMs: number
  readonly kind: 'database' | 'data' | 'scratch' | 'link' | 'directory'
  readonly digest?: string | undefined
}

export interface Survey {
  readonly written: readonly WrittenFile[]
  /** The files of the release and of Waiter. */
  readonly others: readonly string[]
  /** Whether `others` has the code that was around the written files. */
  readonly knowsCode: boolean
  readonly isComplete: boolean
}

export interface Scope extends AsideScope {
  /** Only these paths and the directories above them are looked at. */
  readonly within?: readonly string[] | undefined
  /** Recognises the release's own files where their times do not tell. */
  readonly isCode?: (path: string, at: string, stats: Stats) => boolean
}

export async function survey(directory: string, origin: Origin, scope: Scope = {}): Promise<Survey> {
  const written: WrittenFile[] = []
  const others: string[] = []
  let [left, hasGaps] = [ENTRIES_MAX, false]
  let knowsCode = origin.own !== undefined
  const unhashed = { ...HASHED_MAX }
  let leftOwn: ReadonlySet<string> | undefined
  const isLeftOwn = (path: string, { mtimeMs }: Stats): boolean => {
    if (!DISPLACED.test(path) || mtimeMs > (origin.own?.toMs ?? 0)) return false
    leftOwn ??= listLeftOwn(directory)
    return leftOwn.has(knownPathOf(path))
  }
  const hash = async (at: string, bytes: number): Promise<string | undefined> => {
    unhashed.bytes -= bytes
    return unhashed.files-- > 0 && unhashed.bytes >= 0 ? await hashFile(at, bytes) : undefined
  }
  const addOther = (path: string, at: string, stats: Stats): undefined => {
    others.push(path)
    // After a copy without the times, only links are still recognised as code.
    knowsCode ||= stats.isFile() && scope.isCode?.(path, at, stats) === true
  }
  const isReadable = await walkTree(directory, async entry => {
    const { names, kind, at } = entry
    const path = names.join('/')
    if (origin.except?.includes(path) || scope.within?.every(one => !overlaps(one, path))) return undefined
    if (scope.skipsTools && isToolDirectory(entry)) return undefined
    if (left-- <= 0) return 'leave'
    // A name that is not UTF-8 cannot be opened by its text.
    hasGaps ||= names.length >= DEPTH_MAX || kind.name.includes('\uFFFD')
    const stats = await lstat(at).catch(ignoreAbsence)
    if (stats === undefined) return undefined
    if (stats.isDirectory()) {
      // Some databases need their empty directories.
      if (await isWritten(entry, stats, origin, scope))
        written.push({ path, bytes: 0, changedAtMs: 0, kind: 'directory' })
      return names.length < DEPTH_MAX ? 'enter' : undefined
    }
    const bytes = Math.min(stats.size, Math.max(1, stats.blocks) * BLOCK_BYTES)
    if (isLeftOwn(path, stats) || !(await isWritten(entry, stats, origin, scope))) return addOther(path, at, stats)
    const changedAtMs = Math.min(stats.mtimeMs, stats.ctimeMs)
    const file = { path, bytes, changedAtMs, kind: await judge(entry, stats, origin) }
    written.push({ ...file, digest: origin.place === 'code' && isData(file) ? await hash(at, stats.size) : undefined })
    return undefined
  })
  return { written, others, knowsCode, isComplete: isReadable && !hasGaps && left >= 0 }
}

/** Links and directories alone are not worth an entry. */
export function isEmpty({ written, isComplete }: Survey): boolean {
  return isComplete && !written.some(isFile)
}

export function isFile({ kind }: WrittenFile): boolean {
  return kind !== 'link' && kind !== 'directory'
}

export function isData({ kind }: WrittenFile): boolean {
  return kind === 'data' || kind === 'database'
}

/** Returns the path at which the application knew a file. */
export function knownPathOf(path: string): string {
  return path.replace(DISPLACED, (_, name: string) => name.replaceAll('%', '/'))
}

export function summarize({ written, others, knowsCode, isComplete }: Survey, { place }: Origin): AsideContent {
  const pathsOf = (kind: WrittenFile['kind']): string[] =>
    written.flatMap(file => (file.kind === kind ? knownPathOf(file.path) : [])).sort()
  const [databases, data, scratch] = [pathsOf('database'), pathsOf('data'), pathsOf('scratch')]
  const sum = (files: readonly WrittenFile[]): number => files.reduce((total, { bytes }) => total + bytes, 0)
  const examples = [...databases, ...data, ...scratch].slice(0, EXAMPLES_MAX)
  const digests = written.filter(isData).map(({ path, digest }) => [knownPathOf(path), digest])
  return {
    ...(isComplete &&
      digests.length > 0 &&
      digests.every(([, one]) => one) && { digests: Object.fromEntries(digests) }),
    files: databases.length + data.length + scratch.length,
    bytes: sum(written),
    scratchBytes: sum(written.filter(({ kind }) => kind === 'scratch')),
    hasData: !isComplete || written.some(isData),
    changedAtMs: Math.floor(written.reduce((latest, { changedAtMs }) => Math.max(latest, changedAtMs), 0)),
    examples: examples.map(path => (place === 'home' ? `~/${path}` : path).slice(0, EXAMPLE_CHARS_MAX)),
    keep: place === 'home' ? [KEPT_HOME] : suggestKeptPaths({ databases, data, code: knowsCode ? others : undefined }),
  }
}

/** Removes some files of a survey, and the directories that this empties. A file that cannot be removed stays. */
export async function prune(directory: string, paths: readonly string[]): Promise<void> {
  const left = new Set(paths)
  const visit = async ({ names, kind, at }: WalkedEntry): Promise<'leave' | undefined> => {
    const before = left.size
    if (before === 0) return 'leave'
    if (left.delete(names.join('/'))) await unlink(at).catch(() => undefined)
    else if (kind.isDirectory() && names.length < DEPTH_MAX) {
      await walkTree(at, visit, names)
      if (left.size < before) await rmdir(at).catch(() => undefined)
    }
    return undefined
  }
  await walkTree(directory, visit)
}

/** A deeper directory does not count, because its code decides whether the directories above it can be kept. */
function isToolDirectory({ names, kind }: WalkedEntry): boolean {
  return names.length === 1 && kind.isDirectory() && !isWaiterFile(kind.name) && judgeByName(`${kind.name}/`) === 'tool'
}

async function isWritten(
  { names, at }: WalkedEntry,
  stats: Stats,
  { own }: Origin,
  { isCode }: Scope,
): Promise<boolean> {
  const path = names.join('/')
  if (isWaiterFile(knownPathOf(path)) || !(stats.isFile() || stats.isDirectory() || stats.isSymbolicLink()))
    return false
  if (stats.isSymbolicLink() && (await readlink(at).catch(() => '')).includes(`/${KEPT_FOLDER}/`)) return false
  if (own === undefined) return !isCode?.(path, at, stats) || (await findLog(at, stats)) !== undefined
  // Waiter's own rename has changed the ctime.
  if (DISPLACED.exec(path)?.[0] === path) return stats.mtimeMs > own.toMs
  // A file that is older than the release has come with a directory that was moved in.
  if (stats.ctimeMs > own.toMs || stats.ctimeMs < own.fromMs) return true
  return ((await findLog(at, stats))?.ctimeMs ?? 0) > own.toMs
}

/** A write-ahead log is useless without its database, whose size is a multiple of a block. */
async function findLog(at: string, { size }: Stats): Promise<Stats | undefined> {
  return size % BLOCK_BYTES === 0 ? await lstat(`${at}-wal`).catch(() => undefined) : undefined
}

async function judge({ names, at }: WalkedEntry, stats: Stats, origin: Origin): Promise<WrittenFile['kind']> {
  if (stats.isSymbolicLink()) return 'link'
  const path = knownPathOf(names.join('/'))
  const byName = judgeByName(path)
  if (byName !== 'tool' && (await isDatabase(at))) return 'database'
  if (byName !== 'data') return 'scratch'
  const { own, startedAtMs = 0, healthyAtMs = 0 } = origin
  if (origin.place === 'home' || origin.isReplaced) return 'data'
  if (own === undefined) return isGeneratedAsset(path, 0, 0) ? 'scratch' : 'data'
  // In a directory that was restored from a backup, every file has a new ctime.
  const changedAtMs = own.fromMs > own.toMs ? stats.mtimeMs : stats.ctimeMs
  const isMovedIn = stats.ctimeMs < own.fromMs && own.fromMs <= own.toMs
  const isMadeAgain = changedAtMs <= Math.max(own.toMs, startedAtMs) || isGeneratedAsset(path, changedAtMs, healthyAtMs)
  return isMadeAgain && !isMovedIn ? 'scratch' : 'data'
}
