import { readFileSync, writeFileSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import type { ProcessStat } from '../process-table.ts'
import { listThreads } from './cpu-activity.ts'

/** Three steps of niceness halve the weight of a thread. */
const STEPS_PER_HALF = 3
const NICE_MAX = 19
/**
 * Without the right to lower a nice value again, Waiter raises it by no more than this. Otherwise the last instance of a
 * service that was once large would starve on a full host.
 */
const LASTING_STEPS_MAX = 9
const CAP_SYS_NICE = 23n

/** Returns the steps of niceness with which `divisor` instances together weigh half as much as Waiter. */
export function computeNiceSteps(divisor: number): number {
  return Math.round(STEPS_PER_HALF * Math.log2(2 * divisor))
}

/**
 * Lowers the priority of one instance's processes. With autogroups, Linux shares the CPU among sessions, and the nice
 * value of a thread counts only within its session. Whether they are in effect is hard to tell, so both are set.
 */
export class Niceness {
  /** The value that the threads have from Waiter. A thread with a higher one has chosen it, and keeps it. */
  #given = getPriority()

  /**
   * @param crowd further divides the session's weight. All of Waiter's processes are one session, which many busy
   *   services would leave so little time that the leader is lost. As threads, these processes have a weight each.
   * @returns false if Linux asks to try again, because it lets a user change only ten autogroups a second
   */
  set(processes: readonly ProcessStat[], divisor: number, crowd: number): boolean {
    const steps = computeNiceSteps(divisor)
    const nice = Math.min(NICE_MAX, getPriority() + (mayLowerNice() ? steps : Math.min(steps, LASTING_STEPS_MAX)))
    for (const thread of processes.flatMap(({ pid }) => listThreads(pid))) {
      try {
        const present = getPriority(thread)
        if (present <= Math.max(this.#given, nice)) setPriority(thread, nice)
      } catch {
        // The thread has exited, or Waiter may not lower its value.
      }
    }
    this.#given = nice
    const bySession = new Map(processes.map(({ session, pid }) => [session, pid]))
    const sessionNice = Math.min(NICE_MAX, computeNiceSteps(divisor * crowd))
    return [...bySession.values()].every(pid => setAutogroup(pid, sessionNice))
  }
}

function setAutogroup(pid: number, nice: number): boolean {
  try {
    const [group, , present] = readFileSync(`/proc/${pid}/autogroup`, 'latin1').trim().split(' ')
    const [own] = readFileSync('/proc/self/autogroup', 'latin1').split(' ')
    if (group !== own && Number(present) !== nice) writeFileSync(`/proc/${pid}/autogroup`, String(nice))
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EAGAIN'
  }
}

function mayLowerNice(): boolean {
  const [, bits = '0'] = /^CapEff:\s*(\w+)$/m.exec(readFileSync('/proc/self/status', 'latin1')) ?? []
  return ((BigInt(`0x${bits}`) >> CAP_SYS_NICE) & 1n) === 1n
}
