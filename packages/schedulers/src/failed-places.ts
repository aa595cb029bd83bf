import { BoundedMap, type Millis, type ServiceId } from '@waiter/base'

/** How long a host is avoided after a service failed to start there. It doubles up to the maximum. */
const AVOID_MS_FIRST = 10_000
const AVOID_MS_MAX = 300_000
/** The limit on tracked pairs of service and host. The oldest are evicted first. */
const PAIRS_MAX = 10_000

interface Row {
  readonly failures: number
  readonly untilMs: Millis
}

/** Tracks the hosts on which each service has failed to start. */
export class FailedStarts {
  readonly #rows = new BoundedMap<string, Row>(PAIRS_MAX)

  /** Records a failed start. @returns the number of consecutive failures */
  note(serviceId: ServiceId, hostId: string, nowMs: Millis): number {
    const key = keyOf(serviceId, hostId)
    const failures = (this.#rows.get(key)?.failures ?? 0) + 1
    const avoidMs = Math.min(AVOID_MS_FIRST * 2 ** (failures - 1), AVOID_MS_MAX)
    this.#rows.setNewest(key, { failures, untilMs: nowMs + avoidMs })
    return failures
  }

  /** Clears the failures after a successful start on this host. */
  clear(serviceId: ServiceId, hostId: string): void {
    this.#rows.delete(keyOf(serviceId, hostId))
  }

  isAvoided(serviceId: ServiceId, hostId: string, nowMs: Millis): boolean {
    return nowMs < (this.#rows.get(keyOf(serviceId, hostId))?.untilMs ?? 0)
  }
}

function keyOf(serviceId: ServiceId, hostId: string): string {
  return `${hostId} ${serviceId}`
}
