import { closeSync, constants, fstatSync, openSync, readSync } from 'node:fs'
import { open, readdir, realpath, stat } from 'node:fs/promises'
import { join, relative, resolve, sep } from 'node:path'
import { excerptOutput } from '@waiter/base'
import { type LogEntry, type LogPiece, type LogRange, schedulerError } from '@waiter/schedulers'
import { LOG_PIECE_BYTES_MAX } from '@waiter/schedulers/driver'
import type { OUTPUT_NAMES } from './spawn/spawn-shell.ts'

/** The limit on the output shown for a failed instance. */
const TAIL_LIMITS = { linesMax: 20, bytesMax: 2048 }
/** How much output is searched for the error. The 1,024 frames that Java prints at most fit into it. */
const SEARCHED_BYTES_MAX = 128 * 1024
/** The limit on entries in one directory listing. */
const LOG_ENTRIES_MAX = 1000

/** The last output of an instance. */
export interface LastWords {
  /** The last error and the last lines of stderr: at most 20 lines and 2 KiB; empty when it cannot be read. */
  readonly stderrTail: string
  /** The last lines of stdout. Present only if stderr is empty and stdout is not. */
  readonly stdoutTail?: string
}

/** Reads the tail of stderr, or of stdout if stderr is empty, because many programs log only to stdout. */
export function readLastWords(sandbox: string): LastWords {
  const stderrTail = readTail(sandbox, 'stderr')
  const stdoutTail = stderrTail === '' ? readTail(sandbox, 'stdout') : ''
  return stdoutTail === '' ? { stderrTail } : { stderrTail, stdoutTail }
}

function readTail(sandbox: string, name: (typeof OUTPUT_NAMES)[number]): string {
  let file = -1
  try {
    file = openOwnFile(join(sandbox, name), constants.O_RDONLY)
    const { size } = fstatSync(file)
    const from = Math.max(0, size - SEARCHED_BYTES_MAX)
    const buffer = Buffer.alloc(Math.min(size, SEARCHED_BYTES_MAX))
    const bytes = readSync(file, buffer, 0, buffer.length, from)
    return excerptOutput(buffer.subarray(firstWholeCharacter(buffer, from), bytes).toString('utf8'), TAIL_LIMITS)
  } catch {
    return ''
  } finally {
    if (file >= 0) closeSync(file)
  }
}

/** Skips the remaining bytes of a truncated UTF-8 character. */
function firstWholeCharacter(buffer: Buffer, from: number): number {
  if (from === 0) return 0
  let at = 0
  while (at < 4 && ((buffer[at] ?? 0) & 0xc0) === 0x80) at += 1
  return at
}

/**
 * Opens a file that an instance could have replaced, and rejects symlinks and pipes. Waiter may run as root while the
 * instance does not.
 */
export function openOwnFile(path: string, mode: number): number {
  const file = openSync(path, mode | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  const stats = fstatSync(file)
  if (stats.isFile() && stats.nlink === 1) return file
  closeSync(file)
  throw new Error(`${path} is not a plain file`)
}

/**
 * Lists a directory below `sandbox`, sorted by name. Links that lead outside are left out.
 *
 * @throws WaiterError `WTR_BAD_PATH` when `path` leaves the working directory, directly or through a link, or is not
 * a directory
 */
export async function listLogs(sandbox: string, path: string): Promise<readonly LogEntry[]> {
  const { root, real } = await confine(sandbox, path)
  const names = await readdir(real).catch(() => null)
  if (names === null) throw badPath(path)
  const entries: LogEntry[] = []
  for (const name of names.sort().slice(0, LOG_ENTRIES_MAX)) {
    const entry = await describeEntry(root, join(real, name), name)
    if (entry !== null) entries.push(entry)
  }
  return entries
}

/**
 * Reads a piece of a file below `sandbox`.
 *
 * @throws WaiterError `WTR_BAD_PATH` when `path` leaves the working directory, directly or through a link, or is not
 * a plain file
 */
export async function readLogPiece(sandbox: string, path: string, { offset, length }: LogRange): Promise<LogPiece> {
  const { real } = await confine(sandbox, path, 'file')
  // The instance may have swapped in a symlink, so open without following links and then check the open file.
  await using file = await open(real, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK).catch(
    () => null,
  )
  if (file === null) throw badPath(path, 'file')
  const stats = await file.stat()
  const opened = await realpath(`/proc/self/fd/${file.fd}`).catch(() => null)
  const { root } = await confine(sandbox, '')
  // Reject hard links. One could point to another user's file that Waiter can read but the instance cannot.
  if (!stats.isFile() || stats.nlink > 1 || opened === null || !isWithin(root, opened)) throw badPath(path, 'file')
  const wanted = Math.max(0, Math.min(length, LOG_PIECE_BYTES_MAX, stats.size - offset))
  const buffer = Buffer.alloc(wanted)
  const { bytesRead } = await file.read(buffer, 0, wanted, offset)
  return { content: buffer.subarray(0, bytesRead), size: stats.size }
}

/** Resolves a relative path and its symlinks. @throws WaiterError `WTR_BAD_PATH` when it leads outside */
async function confine(
  sandbox: string,
  path: string,
  kind: 'directory' | 'file' = 'directory',
): Promise<{ readonly root: string; readonly real: string }> {
  const root = await realpath(sandbox).catch(() => null)
  if (root === null) throw schedulerError('WTR_BAD_PATH', 'The working directory of this instance has been removed.')
  const wanted = resolve(root, `.${sep}${path}`)
  const real = path.includes('\0') || !isWithin(root, wanted) ? null : await realpath(wanted).catch(() => null)
  if (real === null || !isWithin(root, real)) throw badPath(path, kind)
  return { root, real }
}

async function describeEntry(root: string, path: string, name: string): Promise<LogEntry | null> {
  const target = await realpath(path).catch(() => null)
  if (target === null || !isWithin(root, target)) return null
  const stats = await stat(target).catch(() => null)
  if (stats === null) return null
  const shown = relative(root, path)
  if (stats.isDirectory()) return { name, type: 'directory', path: shown }
  return stats.isFile() ? { name, type: 'file', size: stats.size, path: shown } : null
}

function isWithin(root: string, path: string): boolean {
  return path === root || path.startsWith(root + sep)
}

function badPath(path: string, kind: 'directory' | 'file' = 'directory'): Error {
  return schedulerError(
    'WTR_BAD_PATH',
    `${JSON.stringify(path)} is not a ${kind} within the working directory of this instance; give a relative path.`,
  )
}
