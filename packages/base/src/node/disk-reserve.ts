import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { statfsSync, statSync, truncateSync } from 'node:fs'
import { appendFile, stat, statfs } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'

/** The size of the reserve, or a twentieth of a small disk. */
const RESERVE_BYTES = 64 * 1024 * 1024
const RESERVE_SHARE = 0.05
/** The first piece that a write gets. It is small, because the program that has filled the disk takes what is left. */
const PIECE_BYTES = 16 * 1024
const WRITE_BYTES = 1024 * 1024
const MODE = 0o600

/** How much of the reserve a write may use. Starts get `half`, so that the rest is left for the store and for a restart. */
export type ReserveShare = 'half' | 'all'

let reservePath: string | undefined

/** Names the data directory whose file `reserve` this process may use. All processes of a host share that file. */
export function openReserve(dataDirectory: string): void {
  reservePath = join(dataDirectory, 'reserve')
}

/**
 * Runs a write. While the disk is too full for it, this gives up a piece of the reserve, twice as large each time, and
 * repeats the write. That happens synchronously, so that other programs have almost no time to take the space.
 */
export function withReserve<Result>(share: ReserveShare, write: () => Result): Result {
  for (let bytes = PIECE_BYTES; ; bytes *= 2) {
    try {
      return write()
    } catch (error) {
      if (!isDiskFull(error) || !giveUp(bytes, share)) throw error
    }
  }
}

export function isDiskFull(error: unknown): boolean {
  const code = (error as NodeJS.ErrnoException | undefined)?.code
  return code === 'ENOSPC' || code === 'EDQUOT'
}

/** Returns false if nothing was given up. */
function giveUp(bytes: number, share: ReserveShare): boolean {
  if (reservePath === undefined) return false
  try {
    const disk = statfsSync(reservePath)
    // The reserve has no inodes to give.
    if (disk.files > 0 && disk.ffree === 0) return false
    const keptBytes = share === 'all' ? 0 : Math.ceil(computeFullSize(disk) / 2)
    const { size } = statSync(reservePath)
    if (size <= keptBytes) return false
    truncateSync(reservePath, Math.max(keptBytes, size - bytes))
    return true
  } catch {
    return false
  }
}

/** Grows the reserve towards its full size, by at most `spareBytes`. */
export async function fillReserve(spareBytes: number): Promise<void> {
  const path = reservePath
  if (path === undefined || spareBytes <= 0) return
  const size = (await stat(path).catch(() => undefined))?.size ?? 0
  const target = Math.min(computeFullSize(await statfs(dirname(path))), size + Math.floor(spareBytes))
  if (target <= size) return
  await appendFile(path, '', { mode: MODE })
  try {
    await promisify(execFile)('fallocate', ['-l', String(target), path], { env: { PATH: process.env['PATH'] } })
  } catch {
    // Without that program or that call, write bytes that no file system can compress.
    for (let left = target - (await stat(path)).size; left > 0; left -= WRITE_BYTES)
      await appendFile(path, randomBytes(Math.min(left, WRITE_BYTES)))
  }
}

function computeFullSize({ blocks, bsize }: { readonly blocks: number; readonly bsize: number }): number {
  return Math.min(RESERVE_BYTES, Math.floor(blocks * RESERVE_SHARE) * bsize)
}
