import { readdirSync, readFileSync } from 'node:fs'

/**
 * The flag `PF_KTHREAD` in `/proc/PID/stat`. It is used to skip kernel threads, which are most of the processes on an
 * idle machine.
 */
const KERNEL_THREAD = 0x20_00_00

/** One process of this machine, as `/proc` shows it. */
export interface ListedProcess {
  readonly pid: number
  readonly parentPid: number
  /** The process group id. */
  readonly group: number
  /** The instance's sandbox directory. Undefined if the process has exited, or its environment is not readable. */
  readonly sandbox: string | undefined
  /** The id of the service that the process was started for. Undefined in the same cases as `sandbox`. */
  readonly serviceId: string | undefined
  /** The command-line arguments. */
  readonly words: readonly string[]
}

/** Lists all running processes, excluding zombies and kernel threads. Linux only. */
export function listProcesses(): ListedProcess[] {
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .flatMap(name => readProcess(Number(name)) ?? [])
}

/** Returns true if the process is still running. A zombie does not count. */
export function isRunning(pid: number): boolean {
  return readProcess(pid) !== undefined
}

/** Resident memory in bytes; undefined when there is no such process. */
export function residentBytes(pid: number): number | undefined {
  const kib = /^VmRSS:\s+(\d+) kB$/m.exec(readText(`/proc/${pid}/status`))?.[1]
  return kib === undefined ? undefined : Number(kib) * 1024
}

function readProcess(pid: number): ListedProcess | undefined {
  const stat = readText(`/proc/${pid}/stat`)
  // The process name in parentheses may contain spaces or parentheses, so the fields are counted from the last `)`.
  const [state, parent, group, , , , flags] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  if (stat === '' || state === 'Z' || state === 'X') return undefined
  if (Number(flags) & KERNEL_THREAD) return undefined
  const variables = readText(`/proc/${pid}/environ`).split('\0')
  const readVariable = (name: string) =>
    variables.find(variable => variable.startsWith(`${name}=`))?.slice(name.length + 1)
  const words = readText(`/proc/${pid}/cmdline`).split('\0').slice(0, -1)
  const [sandbox, serviceId] = [readVariable('WAITER_SANDBOX'), readVariable('WAITER_SERVICE_ID')]
  return { pid, parentPid: Number(parent), group: Number(group), sandbox, serviceId, words }
}

/** Reads a `/proc` file. Returns an empty string if the process has exited in the meantime. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
