import { execFileSync } from 'node:child_process'
import { readCgroupFacts } from './cgroup-place.ts'
import { isNode, type LookAtAncestor, listStarters } from './starter.ts'

/** The timeout of each systemctl attempt. There are two, because the first may time out on a loaded machine. */
const SYSTEMCTL_TRIES_MS = [2_000, 10_000]

/**
 * The soft limit of open files (`ulimit -S -n`) of the shell that started Waiter. Null if it is unknown or unlimited.
 *
 * Node raises its own soft limit to the hard limit, and its children inherit that. This harms programs that use
 * select(), or that close every possible descriptor at their start. So instances get the limit of Waiter's starter.
 * Systemd does not pass its own limits to its services, so it is asked for the limit of this unit.
 */
export function findOpenFilesLimit(
  parentPid: number = process.ppid,
  look?: LookAtAncestor,
  askSystemd: () => number | null = askUnitLimit,
): number | null {
  const starter = listStarters(parentPid, look).at(-1)
  if (starter === undefined || isNode(starter)) return null
  return starter.program === 'systemd' ? askSystemd() : starter.openFiles
}

/** Returns the systemctl arguments that name this process's systemd unit, or null if it runs in none. */
export function findUnit(membership: string): readonly string[] | null {
  const path = /^(?:0:|\d+:name=systemd):(.*\.service(?:\/.*)?)$/m.exec(membership)?.[1] ?? ''
  const [, manager = '', rest = path] = /^(.*\/user@\d+\.service)\/(.*)$/.exec(path) ?? []
  const unit = rest.split('/').findLast(name => name.endsWith('.service'))
  if (unit === undefined) return null
  return manager === '' ? [unit] : ['--user', unit]
}

function askUnitLimit(): number | null {
  const unit = findUnit(readCgroupFacts().membership)
  if (unit === null) return null
  const args = ['show', '--property=LimitNOFILESoft', '--value', ...unit]
  return readUnitLimit(timeout =>
    execFileSync('systemctl', args, { encoding: 'utf8', timeout, stdio: ['ignore', 'pipe', 'ignore'] }),
  )
}

/** Reads the limit from systemctl, and retries after a timeout. On null, instances inherit Waiter's own limit. */
export function readUnitLimit(ask: (timeoutMs: number) => string): number | null {
  for (const timeoutMs of SYSTEMCTL_TRIES_MS) {
    try {
      return Number.parseInt(ask(timeoutMs), 10) || null // "infinity" is no number
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ETIMEDOUT') break
    }
  }
  return null
}
