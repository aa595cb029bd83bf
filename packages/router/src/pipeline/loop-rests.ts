import type { LoopTimes } from '@waiter/base/node'

/**
 * The machine counts as crowded for this many times as long as the router has waited for a core, up to a limit. Short waits do
 * not count, because even an idle core takes a moment to wake.
 */
const CROWDED = { perWait: 50, waitMsMin: 1, msMax: 1_000 }
/**
 * On a crowded machine, the services with a backlog may keep the event loop busy for this part of the time. Requests that
 * would only join a queue are in no hurry.
 */
const BUSY_PART = { toForward: 1 / 2, toQueue: 1 / 3 }
/** A rest makes up for at most this much work, so that one long pause does not hold up the backlog for as long again. */
const OWED_MS_MAX = 20
/** No timer is shorter than this. */
export const REST_MS = 1
/** Readings that are further apart belong to different floods. */
const GAP_MS_MAX = 250
/** The loop rests only for the sake of a service that has had a request within this time, and no backlog. */
const QUIET_MS = 1_000
/** A backlog that waits this long needs all the time that it can get. The loop then does not rest for `pauseMs`. */
export const OVERLOAD: Readonly<Record<'waitMs' | 'pauseMs', number>> = { waitMs: 500, pauseMs: 60_000 }

export interface Service {
  /** The requests that wait for an instance. */
  readonly demanding: number
  readonly counts: { readonly outstanding: number }
}

/**
 * Decides when the event loop should stay idle although requests are postponed. On a crowded machine, the kernel takes
 * the core away from a router that never sleeps, for many milliseconds at a time, and all services wait. A router that
 * sleeps for half of the time gets a core at once. A router that never waits for a core never rests.
 */
export class LoopRests {
  readonly #readTimes: () => LoopTimes
  #last: LoopTimes = { nowMs: Number.NEGATIVE_INFINITY, idleMs: 0, coreWaitMs: 0 }
  #crowdedUntilMs = 0
  #owedMs = 0
  #overloadedUntilMs = 0
  /** When a service without a queue has last had a backlog. */
  #forwardingAtMs = Number.NEGATIVE_INFINITY
  /** When each service has last had a backlog. */
  readonly #backlogAtMs = new WeakMap<Service, number>()
  #quietService: Service | undefined
  #quietAtMs = 0

  constructor(readTimes: () => LoopTimes) {
    this.#readTimes = readTimes
  }

  /** Notes that all requests of a service had begun at that time. */
  noteServed(service: Service, atMs: number): void {
    if (this.#quietService !== undefined && atMs < this.#quietAtMs) return
    if (atMs - (this.#backlogAtMs.get(service) ?? Number.NEGATIVE_INFINITY) < QUIET_MS) return
    this.#quietService = service
    this.#quietAtMs = atMs
  }

  /** @param waitMs how long its next request has been postponed */
  noteBacklog(service: Service, waitMs: number, nowMs: number): void {
    this.#backlogAtMs.set(service, nowMs)
    if (service === this.#quietService) this.#quietService = undefined
    if (service.demanding > 0) return
    this.#forwardingAtMs = nowMs
    if (waitMs >= OVERLOAD.waitMs) this.#overloadedUntilMs = nowMs + OVERLOAD.pauseMs
  }

  /** @param backlogPart the part of the loop's work since the last call that was for services with a backlog */
  isDue(nowMs: number, backlogPart: number): boolean {
    const hasQuietService = this.#quietService !== undefined && nowMs - this.#quietAtMs < QUIET_MS
    return hasQuietService && nowMs >= this.#overloadedUntilMs && this.#owesRest(this.#readTimes(), backlogPart)
  }

  #owesRest(times: LoopTimes, backlogPart: number): boolean {
    const [last, { nowMs }] = [this.#last, times]
    const elapsedMs = nowMs - last.nowMs
    this.#last = times
    if (elapsedMs > GAP_MS_MAX) {
      this.#owedMs = 0
      return false
    }
    const waitMs = times.coreWaitMs - last.coreWaitMs
    if (waitMs >= CROWDED.waitMsMin) {
      const untilMs = Math.max(nowMs, this.#crowdedUntilMs) + CROWDED.perWait * waitMs
      this.#crowdedUntilMs = Math.min(nowMs + CROWDED.msMax, untilMs)
    }
    const backlogMs = (elapsedMs - (times.idleMs - last.idleMs)) * backlogPart
    const busyPart = nowMs - this.#forwardingAtMs < QUIET_MS ? BUSY_PART.toForward : BUSY_PART.toQueue
    const owedMs = this.#owedMs + backlogMs / busyPart - elapsedMs
    this.#owedMs = nowMs < this.#crowdedUntilMs ? Math.min(OWED_MS_MAX, Math.max(0, owedMs)) : 0
    return this.#owedMs >= REST_MS
  }
}
