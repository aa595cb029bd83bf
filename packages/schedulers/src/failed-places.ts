import { BoundedMap, type Clocks, type Millis, type ServiceId } from '@waiter/base'
import type { FailedPlace } from './scheduler.ts'

/** How long a place is avoided after a service failed to start there. It doubles up to the maximum. */
const AVOID_MS_FIRST = 10_000
const AVOID_MS_MAX = 300_000
/** Failures are forgotten if the service has not failed at that place for this long. */
const REMEMBERED_MS = 900_000
/** The limit on tracked pairs of service and place. The oldest are evicted first. */
export const FAILED_PLACES_MAX = 10_000
const REASON_CHARS_MAX = 600

/** A host of Waiter, or a machine of a platform. */
export interface Place {
  readonly id: string
  /** The name of the place in messages, such as `agent mesos-7.example.com`. */
  readonly name: string
}

interface Row extends Omit<FailedPlace, 'isAvoided'> {
  readonly serviceId: ServiceId
  /** The time of the last failure, by the monotonic clock. */
  readonly failedAtMs: Millis
}

/**
 * Remembers where each service has failed to start, so that placement can use those places last. Without this, a
 * broken machine would attract every start, because it always has the fewest instances.
 */
export class FailedPlaces {
  readonly #rows = new BoundedMap<string, Row>(FAILED_PLACES_MAX)
  readonly #clock: Clocks

  constructor(clock: Clocks) {
    this.#clock = clock
  }

  /** Records a failed start. Every user may read `reason`. @returns the number of consecutive failures */
  note(serviceId: ServiceId, place: Place, reason: string): number {
    const key = keyOf(serviceId, place.id)
    const last = this.#rows.get(key)
    const failures = last !== undefined && this.#isRemembered(last) ? last.failures + 1 : 1
    this.#rows.setNewest(key, {
      serviceId,
      place: place.name,
      reason: reason.slice(0, REASON_CHARS_MAX),
      failures,
      atMs: this.#clock.wallMs(),
      failedAtMs: this.#clock.nowMs(),
    })
    return failures
  }

  /** Clears the failures after a successful start at this place. */
  clear(serviceId: ServiceId, placeId: string): void {
    this.#rows.delete(keyOf(serviceId, placeId))
  }

  /** Returns the number of consecutive failures while the place is avoided, and otherwise 0. Lower is better. */
  rank(serviceId: ServiceId, placeId: string): number {
    const row = this.#rows.get(keyOf(serviceId, placeId))
    return row !== undefined && this.#isAvoided(row) ? row.failures : 0
  }

  isAvoided(serviceId: ServiceId, placeId: string): boolean {
    return this.rank(serviceId, placeId) > 0
  }

  /** Lists the remembered places of a service, oldest failure first. */
  list(serviceId: ServiceId): readonly FailedPlace[] {
    return [...this.#rows.values()]
      .filter(row => row.serviceId === serviceId && this.#isRemembered(row))
      .map(row => {
        const { place, reason, failures, atMs } = row
        return { place, reason, failures, atMs, isAvoided: this.#isAvoided(row) }
      })
  }

  #isAvoided({ failures, failedAtMs }: Row): boolean {
    return this.#clock.nowMs() - failedAtMs < Math.min(AVOID_MS_FIRST * 2 ** (failures - 1), AVOID_MS_MAX)
  }

  #isRemembered({ failedAtMs }: Row): boolean {
    return this.#clock.nowMs() - failedAtMs < REMEMBERED_MS
  }
}

function keyOf(serviceId: ServiceId, placeId: string): string {
  return `${placeId} ${serviceId}`
}
