import { lstat } from 'node:fs/promises'
import { judgeByName } from '@waiter/services/data'
import { OUTPUT_FILES } from './sandbox-content.ts'
import { isDatabase, walkTree } from './walk-tree.ts'

/** The limits on one listing. Files beyond them are not noticed. */
const ENTRIES_MAX = 20_000
const DEPTH_MAX = 12
/** The limit on the further entries in temporary directories, among which only databases count. */
const SCRATCH_ENTRIES_MAX = 2_000
/** The limit on the files whose content is read in search of databases. */
const READS_MAX = 200

export interface ListedFile {
  /** The path below the root. */
  readonly path: string
  readonly bytes: number
  /** The ctime, which a move or a restore changes too. */
  readonly changedAtMs: number
  /** The mtime, which a move or a restore preserves. */
  readonly modifiedAtMs: number
}

/**
 * Lists the regular files in a directory of an application that look like data.
 *
 * @param only the only path that is wanted. It may have the name of a cache, and has nothing left out.
 */
export async function listFiles(root: string, only?: string): Promise<readonly ListedFile[]> {
  return (await list(root, only)).files
}

export async function listFilesExcept(root: string, leftOut: readonly string[]): Promise<readonly ListedFile[]> {
  return (await list(root, undefined, leftOut)).files
}

/** Returns false only if the listing is complete and has no such file. */
export async function mayHaveFile(root: string, isMeant: (file: ListedFile) => boolean): Promise<boolean> {
  const { files, hasGaps } = await list(root, undefined)
  return hasGaps || files.some(isMeant)
}

/** Returns those of the files that have the content of a database. It reads the ones nearest to the top first. */
export async function findDatabases(roots: readonly string[], files: readonly string[]): Promise<readonly string[]> {
  const read = files.toSorted((a, b) => a.split('/').length - b.split('/').length).slice(0, READS_MAX)
  const found: string[] = []
  for (const root of read.length === 0 ? [] : roots)
    await walkTree(root, async ({ names, kind, at }) => {
      const path = names.join('/')
      if (kind.isDirectory()) return read.some(file => file.startsWith(`${path}/`)) ? 'enter' : undefined
      if (read.includes(path) && (await isDatabase(at))) found.push(path)
      return undefined
    })
  return found
}

/** Returns false for the output of an instance. */
export function isOwnFile({ path }: ListedFile): boolean {
  return !OUTPUT_FILES.includes(path)
}

async function list(
  root: string,
  only: string | undefined,
  leftOut: readonly string[] = [],
): Promise<{ files: ListedFile[]; hasGaps: boolean }> {
  const files: ListedFile[] = []
  const left = { data: ENTRIES_MAX, scratch: SCRATCH_ENTRIES_MAX }
  let isTooDeep = false
  const isReadable = await walkTree(root, async ({ names, kind, at }) => {
    const path = names.join('/')
    const guess = judge(path, kind.isDirectory(), only)
    if (left.data < 0) return 'leave'
    if (guess === 'tool' || leftOut.includes(path) || left[guess]-- <= 0) return undefined
    if (kind.isDirectory() && names.length < DEPTH_MAX) return 'enter'
    isTooDeep ||= kind.isDirectory() && guess === 'data'
    if (!kind.isFile() || (guess === 'scratch' && !(await isDatabase(at)))) return undefined
    const stats = await lstat(at).catch(() => undefined)
    if (stats?.isFile())
      files.push({ path, bytes: stats.size, changedAtMs: stats.ctimeMs, modifiedAtMs: stats.mtimeMs })
    return undefined
  })
  return { files, hasGaps: !isReadable || isTooDeep || left.data < 0 }
}

function judge(path: string, isDirectory: boolean, only: string | undefined): ReturnType<typeof judgeByName> {
  if (only === undefined) return judgeByName(isDirectory ? `${path}/` : path)
  return `${only}/`.startsWith(`${path}/`) || path.startsWith(`${only}/`) || path === `${only}-wal` ? 'data' : 'tool'
}
