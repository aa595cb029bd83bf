import { type Millis, MS_PER_SECOND, type ServiceId } from '@waiter/base'
import type { StandbyCounts } from '@waiter/protocol'
import { NO_SLEEPS, recordSleep, type SleepHistory } from '@waiter/scaling'
import { SparingMap } from '../state/sparing-map.ts'

/** The limit on services whose sleeps are remembered. The oldest that is not on standby is dropped first. */
export const SLEEP_LOGS_MAX = 10_000

interface Entry {
  history: SleepHistory
  asleepSinceMs: Millis | undefined
  /** The memory of the instance on standby, and since when its time has not been added to `seconds`. */
  current: { readonly memMb: number; readonly sinceMs: Millis } | undefined
  seconds: number
  savedStarts: number
}

/** Remembers how long services have slept, and what their standby has cost and saved. Entries outlive their services. */
export class SleepLog {
  readonly #entries = new SparingMap<ServiceId, Entry>(SLEEP_LOGS_MAX)

  /** Begins a sleep, and returns the earlier ones. @param inherited the history that an earlier leader has stored */
  fallAsleep(id: ServiceId, sinceMs: Millis, inherited?: SleepHistory): SleepHistory {
    const entry = this.#entries.get(id) ?? {
      history: inherited ?? NO_SLEEPS,
      asleepSinceMs: undefined,
      current: undefined,
      seconds: 0,
      savedStarts: 0,
    }
    entry.asleepSinceMs = sinceMs
    this.#keep(id, entry)
    return entry.history
  }

  /** Ends the service's sleep, if it sleeps. */
  wake(id: ServiceId, nowMs: Millis): void {
    const entry = this.#entries.get(id)
    if (entry?.asleepSinceMs === undefined) return
    entry.history = recordSleep(entry.history, (nowMs - entry.asleepSinceMs) / MS_PER_SECOND)
    entry.asleepSinceMs = undefined
    if (entry.current !== undefined) entry.savedStarts += 1
  }

  /** Records the memory that the service uses on standby. @param memMb undefined if it is not on standby */
  noteMemory(id: ServiceId, memMb: number | undefined, nowMs: Millis): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    entry.seconds = secondsOf(entry, nowMs)
    entry.current = memMb === undefined ? undefined : { memMb, sinceMs: nowMs }
    this.#keep(id, entry)
  }

  #keep(id: ServiceId, entry: Entry): void {
    this.#entries.setNewest(id, entry)
    if (entry.current === undefined) this.#entries.markSpare(id)
  }

  /** Lists the counters of the services that have been on standby. */
  *count(nowMs: Millis): Iterable<readonly [ServiceId, StandbyCounts]> {
    for (const [id, entry] of this.#entries) {
      const { current, savedStarts } = entry
      if (current !== undefined || entry.seconds > 0)
        yield [id, { memMb: current?.memMb ?? 0, seconds: secondsOf(entry, nowMs), savedStarts }]
    }
  }
}

function secondsOf({ seconds, current }: Entry, nowMs: Millis): number {
  return current === undefined ? seconds : seconds + (nowMs - current.sinceMs) / MS_PER_SECOND
}
