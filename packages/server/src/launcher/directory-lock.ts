import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { DatabaseSync } from 'node:sqlite'
import { attempt, WaiterError } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'

const SQLITE_BUSY = 5

/** The owner of a directory, according to its file `lock`. */
interface Owner {
  readonly pid: number
  readonly startTime: string
  /** The host name, which in a container is its id. Missing in files of Waiter 0.1.0. */
  readonly hostname?: string
}

/**
 * Locks a directory for this process, and returns a function that unlocks it.
 *
 * The kernel lock on `lock.held` is authoritative. It works between containers, which cannot see each other's
 * processes, and is released however its process exits. The file `lock` names the owner for operators, and for Waiter
 * 0.1.0, which checks nothing else.
 *
 * @throws WaiterError WTR_DATA_DIR when another Waiter holds the lock
 */
export function lockDirectory(directory: string): () => void {
  const file = `${directory}/lock`
  const owner = readOwner(file)
  const release = takeKernelLock(`${file}.held`)
  if (release === null) throw inUse(directory, owner)
  if (owner !== undefined && owner.pid !== process.pid && startTimeOf(owner.pid) === owner.startTime) {
    release()
    throw inUse(directory, owner)
  }
  const mine = { pid: process.pid, startTime: startTimeOf(process.pid), hostname: hostname() }
  replaceFile(file, JSON.stringify(mine), { mode: 0o600, isDurable: true, reserve: 'all' })
  return () => {
    if (readOwner(file)?.pid === process.pid) rmSync(file, { force: true })
    release()
  }
}

/**
 * Takes a kernel lock on the file by opening an exclusive SQLite transaction, because Node has no API for file locks.
 * SQLite writes nothing to the file.
 */
function takeKernelLock(file: string): (() => void) | null {
  // Other users must not open the file, because even a read lock would block Waiter.
  if (!existsSync(file)) writeFileSync(file, '', { mode: 0o600 })
  const database = new DatabaseSync(file)
  try {
    database.exec('PRAGMA busy_timeout = 0; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
    return () => database.close()
  } catch (error) {
    database.close()
    if ((error as { errcode?: number }).errcode === SQLITE_BUSY) return null
    throw error
  }
}

function inUse(directory: string, owner: Owner | undefined): WaiterError {
  const machine = owner?.hostname === undefined || owner.hostname === hostname() ? '' : ` of ${owner.hostname}`
  const who = owner === undefined ? 'another Waiter' : `process ${owner.pid}${machine}`
  return new WaiterError(
    `the data directory ${directory} is in use by ${who}: stop that Waiter or choose another --data-dir`,
    { code: 'WTR_DATA_DIR' },
  )
}

function readOwner(file: string): Owner | undefined {
  const { pid, startTime, hostname } = attempt(() => JSON.parse(readFileSync(file, 'utf8'))) ?? {}
  if (typeof pid !== 'number' || typeof startTime !== 'string') return undefined
  return typeof hostname === 'string' ? { pid, startTime, hostname } : { pid, startTime }
}

/**
 * Returns a process's start time (field 22 of /proc/PID/stat), which distinguishes it from a later process with the
 * same pid. Returns undefined if it does not exist or is a zombie. Zombies stay forever in a container whose init does
 * not reap.
 */
function startTimeOf(pid: number): string | undefined {
  const stat = attempt(() => readFileSync(`/proc/${pid}/stat`, 'utf8'))
  if (stat === undefined) return undefined
  // Skip the name, which may contain any character. The state comes next, and the start time 19 fields later.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return /^[ZXx]$/.test(fields[0] ?? '') ? undefined : fields[19]
}
