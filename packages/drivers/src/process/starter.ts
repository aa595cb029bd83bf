import { readlinkSync } from 'node:fs'
import { basename } from 'node:path'
import { attempt } from '@waiter/base'
import { readKernelFile } from './kernel-file.ts'
import { readStat } from './process-table.ts'

/** The limit on ancestors searched. `npm start` has only three processes between the shell and Waiter. */
const ANCESTORS_MAX = 16
/** Matches a `SigIgn` mask whose lowest bit, SIGHUP, is set. */
const IGNORES_HANG_UP = /^SigIgn:\s*[\da-f]*[13579bdf]$/m
/**
 * Matches the environment of a process started by `nohup`. Shells put the called program's path into the variable `_`.
 */
const CALLED_NOHUP = /(?:^|\0)_=(?:[^\0]*\/)?nohup(?:\0|$)/

/** The facts about a process that show who started Waiter, and how. */
export interface Ancestor {
  readonly parentPid: number
  /** The file name of its executable. Empty if that is unreadable. */
  readonly program: string
  /** True for a shell that runs a single command (`sh -c`), which is how npm runs scripts. */
  readonly isForCommand: boolean
  /** The soft limit on open files, or null if there is none. */
  readonly openFiles: number | null
  readonly ignoresHangUp: boolean
  /** Whether the process's environment shows that `nohup` started it. Child processes may inherit that evidence. */
  readonly wasNohup: boolean
}

/** Reads a process's details. Returns null if it does not exist. */
export type LookAtAncestor = (pid: number) => Ancestor | null

/**
 * Lists this process and its ancestors up to the one that ran `waiter`, `npx` or `npm`. That is the first ancestor that
 * is neither Node nor a shell in which Node runs a command.
 */
export function listStarters(pid: number, look: LookAtAncestor = readAncestor): readonly Ancestor[] {
  const found: Ancestor[] = []
  let ancestor = look(pid)
  while (ancestor !== null && found.length < ANCESTORS_MAX) {
    found.push(ancestor)
    const parent = look(ancestor.parentPid)
    const isBetween = isNode(ancestor) || (ancestor.isForCommand && parent !== null && isNode(parent))
    if (!isBetween) return found
    ancestor = parent
  }
  return found
}

/**
 * Whether Waiter was started by `nohup`. Node resets the ignored SIGHUP at startup, but shells leave a trace in the
 * environment, and an intermediate shell still ignores the signal.
 */
export function isStartedByNohup(pid: number = process.pid, look: LookAtAncestor = readAncestor): boolean {
  const starters = listStarters(pid, look)
  // Ignore the environment of the last ancestor, the user's shell. A trace of nohup there may only mean that the
  // terminal was started with nohup, not that Waiter was.
  return starters.some(({ ignoresHangUp }) => ignoresHangUp) || starters.slice(0, -1).some(({ wasNohup }) => wasNohup)
}

export function isNode({ program }: Ancestor): boolean {
  return program === 'node' || program === 'nodejs'
}

function readAncestor(pid: number): Ancestor | null {
  const stat = pid > 0 ? readStat(pid) : null
  if (stat === null) return null
  const [, flag] = readKernelFile(`/proc/${pid}/cmdline`).split('\0')
  const limit = /^Max open files +(\d+)/m.exec(readKernelFile(`/proc/${pid}/limits`))?.[1]
  return {
    parentPid: stat.parentPid,
    program: readProgram(pid) || stat.name,
    isForCommand: flag === '-c',
    openFiles: limit === undefined ? null : Number(limit),
    ignoresHangUp: IGNORES_HANG_UP.test(readKernelFile(`/proc/${pid}/status`)),
    wasNohup: CALLED_NOHUP.test(readKernelFile(`/proc/${pid}/environ`)),
  }
}

/** Reads the name of a process's executable. It is unreadable for other users' processes, such as init. */
function readProgram(pid: number): string {
  return attempt(() => basename(readlinkSync(`/proc/${pid}/exe`))) ?? ''
}
