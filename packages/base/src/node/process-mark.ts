import { readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { attempt } from '../tolerate.ts'

let ownScope: string | undefined

/**
 * Names the processes whose ids this one can look up: those of one boot of one kernel, in one PID namespace. The host
 * name tells apart machines that were cloned while they ran. Empty if the system does not say, as outside Linux.
 */
function readScope(): string {
  try {
    // A /proc that was mounted for another namespace shows other processes under the same ids.
    if (readlinkSync('/proc/self') !== String(process.pid)) return ''
    const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
    return `${hostname()}/${bootId}/${readlinkSync('/proc/self/ns/pid')}/`
  } catch {
    return ''
  }
}

/** Returns a text by which `hasProcessEnded` finds this process, or an empty one if it cannot. */
export function markOwnProcess(): string {
  ownScope ??= readScope()
  return ownScope === '' ? '' : `${ownScope}${process.pid}`
}

/**
 * Returns true only if the kernel confirms that the marked process has ended. False proves nothing: the process may be
 * out of sight, or its id may have been reused.
 */
export function hasProcessEnded(mark: string): boolean {
  ownScope ??= readScope()
  const pid = ownScope !== '' && mark.startsWith(ownScope) ? mark.slice(ownScope.length) : ''
  if (!/^[1-9]\d{0,8}$/.test(pid)) return false
  try {
    // Signal 0 sends nothing. Unlike /proc, it also finds the hidden processes of other users.
    process.kill(Number(pid), 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return true
  }
  return isZombie(pid)
}

/** A process that has ended keeps its id until its parent asks for the exit code. */
function isZombie(pid: string): boolean {
  const stat = attempt(() => readFileSync(`/proc/${pid}/stat`, 'utf8')) ?? ''
  return stat.slice(stat.lastIndexOf(')')).startsWith(') Z')
}
