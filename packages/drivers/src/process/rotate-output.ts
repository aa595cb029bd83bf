import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, constants, fstatSync, ftruncateSync, lstatSync, readSync, renameSync, rmSync } from 'node:fs'
import { type FileHandle, open } from 'node:fs/promises'
import { join } from 'node:path'
import { attempt, tolerate } from '@waiter/base'
import { CHUNK_BYTES_MAX } from '@waiter/schedulers/driver'
import { openOwnFile } from './log-files.ts'

const COPY_CHUNK_BYTES = 1024 * 1024
/** The time limit of `fallocate`, which normally takes milliseconds. The file's reader is paused meanwhile. */
const COLLAPSE_MS_MAX = 10_000
/** The number of rotated copies to keep of stdout and of stderr. */
export const LOG_COPIES_KEPT = 2

/** Follows an output file by its offset, and must therefore know when bytes are removed from the file's beginning. */
export interface OutputReader {
  /** Reads at least up to `offset`, and then reads no more until `resume`. */
  pauseAfter(offset: number): Promise<void>
  /** Reads all that the file has, without a break. */
  readRest(): void
  resume(removedBytes: number): void
}

/**
 * Keeps an output file below `bytesMax` by copying its newest part to `<name>.1` and removing the copied and older
 * bytes in place, because the writer keeps its descriptor.
 */
export async function rotateOutput(
  sandbox: string,
  name: string,
  bytesMax: number,
  reader?: OutputReader,
): Promise<boolean> {
  const path = join(sandbox, name)
  const size = attempt(() => lstatSync(path).size) // The instance may have removed the file.
  if (size === undefined || size <= bytesMax) return false
  const source = openOwnFile(path, constants.O_RDWR)
  try {
    rmSync(`${path}.new`, { force: true, recursive: true })
    await using target = await open(`${path}.new`, 'wx', 0o600)
    await moveBeginning(source, target, bytesMax, reader)
  } finally {
    closeSync(source)
  }
  for (let copy = LOG_COPIES_KEPT; copy > 1; copy--)
    tolerate(['ENOENT'], () => renameSync(`${path}.${copy - 1}`, `${path}.${copy}`))
  renameSync(`${path}.new`, `${path}.1`)
  return true
}

async function moveBeginning(
  source: number,
  target: FileHandle,
  bytesMax: number,
  reader: OutputReader | undefined,
): Promise<void> {
  const { size, blksize, uid, gid } = fstatSync(source)
  await target.chown(uid, gid)
  const from = Math.max(0, size - bytesMax)
  // The kernel removes whole blocks. The end of the file stays, because a reader waits for the rest of its last line.
  const cut = Math.max(from, Math.floor((size - CHUNK_BYTES_MAX) / blksize) * blksize)
  let removedBytes = 0
  await copy(source, target, from, cut)
  try {
    await reader?.pauseAfter(cut)
    if (cut > from && (await collapse(source, cut))) {
      removedBytes = cut
      return
    }
    await copy(source, target, cut, size)
    reader?.readRest()
    // A write between the next two calls is lost, and nothing can count it.
    const { size: lastSize } = fstatSync(source)
    ftruncateSync(source, 0)
    removedBytes = lastSize
  } finally {
    reader?.resume(removedBytes)
  }
}

/**
 * Removes the beginning of a file in one step of the kernel, so that no write is lost. Node has no call for it. Returns
 * false without `fallocate` of util-linux, on other file systems than ext4 and XFS, or if it hangs.
 */
async function collapse(file: number, bytes: number): Promise<boolean> {
  const { size } = fstatSync(file)
  try {
    const child = spawn('fallocate', ['--collapse-range', '--offset=0', `--length=${bytes}`, '/proc/self/fd/0'], {
      stdio: [file, 'ignore', 'ignore'],
      env: { PATH: process.env['PATH'] },
    })
    const limit = setTimeout(() => child.kill('SIGKILL'), COLLAPSE_MS_MAX)
    const [code] = await once(child, 'exit').finally(() => clearTimeout(limit))
    // The kernel completes a step that it has begun, even if the process is killed.
    return code === 0 || fstatSync(file).size < size
  } catch {
    return false
  }
}

async function copy(source: number, target: FileHandle, from: number, to: number): Promise<void> {
  const chunk = Buffer.allocUnsafe(COPY_CHUNK_BYTES)
  for (let at = from; at < to;) {
    const bytes = readSync(source, chunk, 0, Math.min(chunk.length, to - at), at)
    if (bytes === 0) break
    await target.appendFile(chunk.subarray(0, bytes))
    at += bytes
  }
}
