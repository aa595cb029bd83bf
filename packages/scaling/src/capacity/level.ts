/** Keeps the _level_, which is how many requests one instance works on at once, and tests it from time to time (rule H11). */
import { Backoff } from './backoff.ts'
import type { Observation } from './observation.ts'
import type { RouteHistory } from './route-history.ts'
import { Sample } from './sample.ts'
import { FEW, HEADROOM, MANY, MEMORY_SECONDS, NONE, SLOW } from './tuning.ts'

/** A level is forgotten when one instance has been enough for so long. `workers` then keeps it through a short sleep. */
const KEPT_SECONDS = 600
/** A test of a level that `refusals` has shown costs requests, so the first one comes this late. */
const REFUSAL_PAUSE_SECONDS = 120

export class Level {
  /** It is infinite if instances have shown no limit. */
  value: number = NONE
  /** True if refusals have shown it. */
  isRefused = false
  /** True if the service may have recovered by itself. The level then goes unless its first test confirms it. */
  isUnsure = false
  #test: { readonly before: Sample; readonly troubled: readonly RouteHistory[] } | undefined
  #sample = new Sample()
  #pauses = new Backoff(0)
  #usedAt = 0

  /** The slots of one instance. A test doubles them. */
  get slots(): number {
    return this.#test === undefined ? this.value : SLOW * this.value
  }

  learn(value: number, now: number, isUnsure = false): void {
    this.#set(value, now, MEMORY_SECONDS / 2)
    this.isUnsure = isUnsure
    if (isUnsure) this.#pauses.reset()
  }

  learnFromRefusals(value: number, now: number): void {
    this.#set(value, now, REFUSAL_PAUSE_SECONDS)
    this.isRefused = true
  }

  /** @param isLimited true while a limit is at work, under which a test would show nothing */
  observe(seen: Observation, routes: readonly RouteHistory[], isLimited: boolean, now: number): void {
    if (this.value === NONE) return
    const { healthy, waiting, outstanding, fullest } = seen
    const isUsed = healthy > 0 && outstanding > this.value
    if (isUsed) this.#usedAt = now
    const test = this.#test
    const hurts = (route: RouteHistory): boolean =>
      (route.work.refusals > 0 && fullest >= this.value) || (isTroubled(route) && !test?.troubled.includes(route))
    if (now > this.#usedAt + KEPT_SECONDS || this.value >= seen.concurrencyLevel) this.learn(NONE, now)
    else if (isLimited || healthy === 0 || (test !== undefined && routes.some(hurts))) this.#endTest(false, now)
    else if (isComplete(this.#sample.add(routes, seen.seconds), waiting > 0)) this.#review(routes, isUsed, now)
  }

  #review(routes: readonly RouteHistory[], isUsed: boolean, now: number): void {
    const sample = this.#sample
    this.#sample = new Sample()
    if (this.#test !== undefined) {
      const { before } = this.#test
      // The answers of a growing queue are late, so the requests in flight for each answer show it first.
      const isSlower =
        sample.latency > SLOW ** (1 / FEW) * before.latency ||
        sample.inFlight / sample.throughput > (HEADROOM * before.inFlight) / before.throughput
      this.#endTest(!isSlower && (this.isUnsure || HEADROOM * sample.inFlight > this.value), now)
    } else if (this.isUnsure && !isUsed) this.learn(NONE, now)
    else if (isUsed && now >= this.#pauses.dueAt) this.#test = { before: sample, troubled: routes.filter(isTroubled) }
  }

  /** After a test that has passed, the next one is due at once. */
  #endTest(hasPassed: boolean, now: number): void {
    this.#sample = new Sample()
    if (this.#test === undefined) return
    if (hasPassed) this.value = this.isUnsure ? NONE : this.slots
    if (hasPassed) this.#pauses.reset()
    else this.#pauses.postpone(now)
    this.#test = undefined
    this.isUnsure = false
  }

  #set(value: number, now: number, pauseSeconds: number): void {
    this.value = Math.max(1, Math.round(value))
    this.isRefused = false
    this.isUnsure = false
    this.#test = undefined
    this.#sample = new Sample()
    this.#usedAt = now
    this.#pauses = new Backoff(pauseSeconds)
    this.#pauses.postpone(now)
  }
}

function isTroubled(route: RouteHistory): boolean {
  return route.isSlow || route.isSilent
}

/** A sample lasts for several requests in a row, so that instances fill. It is shorter while requests wait for its result. */
function isComplete({ answers, seconds, inFlight, throughput }: Sample, isUrgent: boolean): boolean {
  if (seconds >= MEMORY_SECONDS) return true
  return answers >= MANY && seconds >= (isUrgent ? (2 * inFlight) / throughput : MEMORY_SECONDS / 2)
}
