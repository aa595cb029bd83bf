import { closeSync, openSync, readdirSync, readFileSync, readSync } from 'node:fs'
import { setImmediate as nextTurn } from 'node:timers/promises'

/** The number of processes read before yielding to the event loop. They take about 2 ms. */
const PROCESSES_PER_TURN_MAX = 200
/** The buffer size for `/proc/PID/stat`. Its line has about 350 bytes, of which the process name takes at most 64. */
const STAT_BYTES_MAX = 2048
/**
 * How many bytes of a process's environment are searched for WAITER_SANDBOX, the inherited variable that shows which
 * instance the process belongs to.
 */
const ENVIRON_BYTES_MAX = 256 * 1024
const SANDBOX_PREFIX = 'WAITER_SANDBOX='

/** One process as `/proc` shows it. */
export interface ProcessEntry {
  readonly pid: number
  readonly parentPid: number
  readonly group: number
  readonly session: number
  /** The device number of the controlling terminal, or 0 if there is none. */
  readonly terminal: number
  /** The start time in clock ticks since boot. Together with the pid, it identifies a process within one boot. */
  readonly startTicks: number
  readonly rssBytes: number
  /** The CPU time used, in clock ticks (10 ms). */
  readonly cpuTicks: number
  /** The CPU time of the children that have exited and that this process has reaped. */
  readonly childTicks: number
  /** True if the process has exited but its parent has not reaped it yet. */
  readonly isZombie: boolean
  readonly name: string
  /** The value of `WAITER_SANDBOX` for its session's leader, or else its own. Null if that is unset or unreadable. */
  readonly sandbox: string | null
}

/** A snapshot of all processes, by pid. */
export type ProcessSnapshot = ReadonlyMap<number, ProcessEntry>

/**
 * Reads `/proc`. All callers that are waiting when a scan starts share it, so killing a thousand instances at once
 * takes only a few scans. Each process's environment is read at most once, and cached until it exits.
 */
export class ProcessTable {
  readonly #environmentCache = new Map<number, { key: string; sandbox: string | null }>()
  #running: Promise<unknown> = Promise.resolve()
  #next: Promise<ProcessSnapshot> | undefined
  /** The sandboxes that the callers of the next scan ask for. Undefined stands for all. */
  #wanted = new Set<string | undefined>()
  #last: ProcessSnapshot = new Map()
  readonly #ownSandbox: string | undefined

  /** @param ownSandbox is set if this Waiter runs as an instance or a task of another */
  constructor(ownSandbox: string | undefined = process.env['WAITER_SANDBOX']) {
    this.#ownSandbox = ownSandbox
  }

  /**
   * Returns a snapshot that was taken after this call.
   *
   * @param sandbox if set, a pid that the last scan found in another sandbox may keep its old entry
   */
  scan(sandbox?: string): Promise<ProcessSnapshot> {
    this.#wanted.add(sandbox)
    if (this.#next !== undefined) return this.#next
    const started = this.#running.then(() => {
      this.#next = undefined
      return this.#scanNow()
    })
    this.#next = started
    this.#running = started.catch(() => undefined)
    return started
  }

  async #scanNow(): Promise<ProcessSnapshot> {
    const snapshot = new Map<number, ProcessEntry>()
    const wanted = this.#wanted
    this.#wanted = new Set()
    let count = 0
    for (const name of readdirSync('/proc')) {
      const first = name.charCodeAt(0)
      if (first < 48 || first > 57) continue
      const known = wanted.has(undefined) ? undefined : this.#last.get(Number(name))
      if (known?.sandbox != null && known.sandbox !== this.#ownSandbox && !wanted.has(known.sandbox)) {
        snapshot.set(known.pid, known)
        continue
      }
      const stat = readStat(Number(name))
      if (stat !== null) {
        const sandbox = inheritSandbox(snapshot.get(stat.session), this.#ownSandbox) ?? this.#sandboxOf(stat)
        snapshot.set(stat.pid, Object.assign(stat, { sandbox }))
      }
      if (++count % PROCESSES_PER_TURN_MAX === 0) await nextTurn()
    }
    for (const pid of this.#environmentCache.keys()) if (!snapshot.has(pid)) this.#environmentCache.delete(pid)
    this.#last = snapshot
    return snapshot
  }

  /**
   * Returns the cached sandbox of a process. The cache key includes the name, because a forked child shows its parent's
   * environment until exec, which changes the name.
   */
  #sandboxOf(stat: ProcessStat): string | null {
    const key = `${stat.startTicks} ${stat.name}`
    const cached = this.#environmentCache.get(stat.pid)
    if (cached?.key === key) return cached.sandbox
    const sandbox = readSandbox(stat.pid)
    this.#environmentCache.set(stat.pid, { key, sandbox })
    return sandbox
  }
}

/**
 * Returns the sandbox that a session's leader passes on to its other processes. Reading their environments would block
 * while one of them is in the middle of a fork or an exec, and on a full host it may wait long for a core there. The
 * sandbox in which Waiter itself runs is not passed on, because its helpers have their own.
 */
function inheritSandbox(leader: ProcessEntry | undefined, ownSandbox: string | undefined): string | null {
  return leader === undefined || leader.sandbox === ownSandbox ? null : leader.sandbox
}

/** The fields of a process that come from `/proc/PID/stat`, which excludes those read from its environment. */
export type ProcessStat = Omit<ProcessEntry, 'sandbox'>

const statBuffer = Buffer.allocUnsafe(STAT_BYTES_MAX)

/** Reads `/proc/PID/stat`. Returns null if no process has this pid. */
export function readStat(pid: number): ProcessStat | null {
  const bytes = readInto(statBuffer, `/proc/${pid}/stat`)
  if (bytes <= 0) return null
  // The process name is in parentheses and may itself contain parentheses and spaces, so search for its end from the
  // right. Only the state letter and numeric fields follow it.
  const nameEnd = statBuffer.lastIndexOf(CLOSING_PARENTHESIS, bytes - 1)
  const nameStart = statBuffer.indexOf(OPENING_PARENTHESIS) + 1
  if (nameStart <= 0 || nameEnd < nameStart) return null
  const state = statBuffer[nameEnd + 2] ?? LETTER_X
  const fields = readNumbers(statBuffer, nameEnd + 4, bytes)
  return {
    pid,
    parentPid: fields[0] as number,
    group: fields[1] as number,
    session: fields[2] as number,
    terminal: fields[3] as number,
    startTicks: fields[18] as number,
    cpuTicks: (fields[10] as number) + (fields[11] as number),
    childTicks: (fields[12] as number) + (fields[13] as number),
    rssBytes: (fields[20] as number) * pageBytes(),
    isZombie: state === LETTER_Z || state === LETTER_X || state === LETTER_X_SMALL,
    name: statBuffer.toString('latin1', nameStart, nameEnd),
  }
}

const OPENING_PARENTHESIS = 0x28
const CLOSING_PARENTHESIS = 0x29
const LETTER_X = 0x58
const LETTER_Z = 0x5a
const LETTER_X_SMALL = 0x78
const BLANK = 0x20
const MINUS = 0x2d
const DIGIT_0 = 0x30
/** The number of fields from the parent's pid to the resident pages. Later fields are not needed. */
const STAT_NUMBERS = 21
const statNumbers: number[] = new Array(STAT_NUMBERS).fill(0)

/** Parses numbers without allocating per field, because thousands of lines are read at once. Missing ones are NaN. */
function readNumbers(bytes: Buffer, start: number, end: number): readonly number[] {
  let at = start
  for (let index = 0; index < STAT_NUMBERS; index++) {
    let value = at < end ? 0 : Number.NaN
    const isNegative = bytes[at] === MINUS
    if (isNegative) at += 1
    for (; at < end && bytes[at] !== BLANK; at++) value = value * 10 + (bytes[at] as number) - DIGIT_0
    statNumbers[index] = isNegative ? -value : value
    at += 1
  }
  return statNumbers
}

/** Whether the process with this pid and start time is still running. Zombies count as exited. */
export function isAlive(pid: number, startTicks: number): boolean {
  const stat = readStat(pid)
  return stat !== null && stat.startTicks === startTicks && !stat.isZombie
}

/** Whether a process or zombie has this pid. It costs a tenth of a read from `/proc`. */
export function hasProcess(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}

/** Returns the machine's boot id. Pids and start times are only valid within one boot. */
export function readBootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'latin1').trim()
}

const environmentBuffer = Buffer.allocUnsafe(ENVIRON_BYTES_MAX)

function readSandbox(pid: number): string | null {
  const bytes = readInto(environmentBuffer, `/proc/${pid}/environ`)
  if (bytes <= 0) return null
  let at = environmentBuffer.subarray(0, bytes).indexOf(SANDBOX_PREFIX)
  while (at > 0 && environmentBuffer[at - 1] !== 0) {
    at = environmentBuffer.subarray(0, bytes).indexOf(SANDBOX_PREFIX, at + 1)
  }
  if (at < 0) return null
  const end = environmentBuffer.subarray(0, bytes).indexOf(0, at)
  return environmentBuffer.toString('utf8', at + SANDBOX_PREFIX.length, end < 0 ? bytes : end)
}

/** Returns the bytes read, or -1 if the process has exited or the file belongs to another user. */
function readInto(buffer: Buffer, path: string): number {
  let file = -1
  try {
    file = openSync(path, 'r')
    let total = 0
    while (total < buffer.length) {
      const bytes = readSync(file, buffer, total, buffer.length - total, null)
      if (bytes === 0) break
      total += bytes
      if (buffer === statBuffer) break // one read returns the whole line
    }
    return total
  } catch {
    return -1
  } finally {
    if (file >= 0) closeSync(file)
  }
}

let knownPageBytes = 0

/** Page size from the auxiliary vector: 4 KiB on most machines, 16 or 64 KiB on some arm64. */
function pageBytes(): number {
  if (knownPageBytes > 0) return knownPageBytes
  const AT_PAGESZ = 6n
  const DEFAULT_PAGE_BYTES = 4096
  knownPageBytes = DEFAULT_PAGE_BYTES
  const vector = readFileSync('/proc/self/auxv')
  for (let at = 0; at + 16 <= vector.length; at += 16) {
    if (vector.readBigUInt64LE(at) === AT_PAGESZ) knownPageBytes = Number(vector.readBigUInt64LE(at + 8))
  }
  return knownPageBytes
}
