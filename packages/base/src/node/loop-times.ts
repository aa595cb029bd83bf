import { openSync, readSync } from 'node:fs'
import { getPriority } from 'node:os'
import { NS_PER_MS } from '../units.ts'

/** How the main thread has spent its time. Each value only grows. */
export interface LoopTimes {
  readonly nowMs: number
  /** The time for which the event loop has waited for events. */
  readonly idleMs: number
  /**
   * The time for which the thread could have run, but had no core. Only Linux reports it. Elsewhere it stays 0. A thread with
   * a negative nice value waits less on an equally crowded machine, so its waits are multiplied by its weight.
   */
  readonly coreWaitMs: number
}

const WEIGHT_PER_NICE_STEP = 1.25

let schedstat: number | null | undefined

/** Returns a function that reads the times. Its file stays open, because a process may later be short of descriptors. */
export function openLoopTimes(): () => LoopTimes {
  try {
    schedstat ??= openSync('/proc/self/schedstat', 'r')
  } catch {
    schedstat = null
  }
  const bytes = Buffer.alloc(64)
  const readCoreWaitNs = (file: number): number =>
    Number(bytes.toString('latin1', 0, readSync(file, bytes, 0, bytes.length, 0)).split(' ')[1] ?? 0)
  const readWeight = (): number => WEIGHT_PER_NICE_STEP ** Math.max(0, -getPriority())
  return () => ({
    nowMs: performance.now(),
    idleMs: performance.nodeTiming.idleTime,
    coreWaitMs: typeof schedstat === 'number' ? (readCoreWaitNs(schedstat) * readWeight()) / NS_PER_MS : 0,
  })
}
