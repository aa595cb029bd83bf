// Finds out what has happened to a release directory. Both functions run as root, and follow no link below it.
import { createReadStream } from 'node:fs'
import { lstat } from 'node:fs/promises'
import { walkTree } from '@waiter/drivers/process-parts'
import { type LocalRelease, limitsOf, readParts } from '@waiter/releases'
import { lookBelow, unlessClosed } from '../kept/look-below.ts'

/** A deeper directory counts as changed. The release limits the entries, because the first new one ends the search. */
const DEPTH_MAX = 100
const BLOCK_BYTES = 512

/**
 * Returns false only if nothing in a directory was written, changed or deleted after a time. A deletion shows in the
 * ctime of the directory that had the file.
 */
export async function isChangedSince(directory: string, sinceMs: number): Promise<boolean> {
  const isNewer = async (path: string): Promise<boolean> =>
    ((await lstat(path).catch(() => undefined))?.ctimeMs ?? Number.POSITIVE_INFINITY) > sinceMs
  let isChanged = await isNewer(directory)
  const isReadable = await walkTree(directory, async ({ names, kind, at }) => {
    isChanged ||= names.length > DEPTH_MAX || (await isNewer(at))
    if (isChanged) return 'leave'
    return kind.isDirectory() ? 'enter' : undefined
  })
  return isChanged || !isReadable
}

/**
 * Finds a file of a release that a power loss has cut short. A journaling file system records a file's name and times
 * first, and its size only when the blocks are written. A missing or a newer file is the application's own doing.
 */
export async function findTruncatedFile(
  directory: string,
  arrivedAtMs: number,
  { path, record }: LocalRelease,
  signal: AbortSignal,
): Promise<string | undefined> {
  for await (const part of readParts(createReadStream(path, { signal }), limitsOf(record))) {
    if (Buffer.isBuffer(part) || part.kind !== 'file') continue
    const size = findUnchangedSize(directory, part.path, arrivedAtMs)
    if (size !== undefined && size < part.bytes && size % BLOCK_BYTES === 0) return part.path
  }
  return undefined
}

function findUnchangedSize(directory: string, path: string, sinceMs: number): number | undefined {
  // An application may lock one of its directories, such as that of its installer.
  const stats = unlessClosed(() => lookBelow(directory, path))
  return stats?.isFile() && stats.ctimeMs <= sinceMs ? stats.size : undefined
}
