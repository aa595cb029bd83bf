import { readdirSync, readFileSync } from 'node:fs'

/** `PF_KTHREAD`. Most processes of a quiet machine are threads of the kernel. */
const KERNEL_THREAD = 0x20_00_00

/** One process of this machine, as `/proc` shows it. */
export interface ListedProcess {
  readonly pid: number
  readonly parentPid: number
  /** Process group. */
  readonly group: number
  /** Undefined for processes that have ended, or whose environment may not be read. */
  readonly sandbox: string | undefined
  /** Id of the service that it was started for; undefined likewise. */
  readonly serviceId: string | undefined
  /** Words of the command line. */
  readonly words: readonly string[]
}

/** All processes that still run (no zombies, no threads of the kernel). Linux only. */
export function listProcesses(): ListedProcess[] {
  return readdirSync('/proc')
    .filter(name => /^\d+$/.test(name))
    .flatMap(name => readProcess(Number(name)) ?? [])
}

/** Does this process still run? A zombie does not. */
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
  // The name in parentheses may contain anything, so fields are counted from its end.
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

/** Empty when the process has gone meanwhile. */
function readText(path: string): string {
  try {
    return readFileSync(path, 'latin1')
  } catch {
    return ''
  }
}
