/** Raises a limit for which there is no evidence yet, until it holds nothing back or a queue shows itself (rules H3 and H4). */
import type { RouteHistory } from './route-history.ts'
import { Sample } from './sample.ts'
import { totalOf, usualInFlightOf, usualWorkOf, workOf } from './sums.ts'
import {
  FEW,
  HARMLESS_SECONDS,
  HEADROOM,
  IMPATIENT_SECONDS,
  MOMENT_SECONDS,
  NONE,
  PACE,
  SILENCE_SECONDS,
  SLOW,
} from './tuning.ts'

/** The limit grows by the first factor while throughput follows, as `async` needs. `full-database` bears only the second. */
export const OPENING_FACTORS = { quick: 3, careful: 1.7 } as const
/** Throughput follows if it grows with this power of the requests in flight. The first rounds of `async` are that uneven. */
const FOLLOWING_POWER = 0.75
/** Latency has lengthened if it has grown by this factor. The dependency of `slow-dependency` varies by less. */
const LENGTHENING = 1.25
/** A sample with a larger standard error shows no queue. The long tails of `healthy` give such samples. */
const ERROR_MAX = 0.3
/** This multiple of the usual requests in flight is a flood, as in `heavy-client`. A slow dependency of `healthy` gives less. */
const FLOOD_FACTOR = 15
/** The dependencies of `healthy` catch up with their arrivals after a pause or a slowdown within so many latencies. */
const CATCH_UP_LATENCIES = 1.5
/** A dependency of `healthy` that becomes slow looks like a queue for this long. Routes whose load has grown by `loadFactor` do not wait for that. With a fitting level, it takes `loadFactorIfFitting`. */
const GRACE = { seconds: 4, loadFactor: 1.5, loadFactorIfFitting: 4 }

/**
 * `overload` is a queue that cannot wait for an experiment, and `queue` is one that can. `no-queue` and `harmless` end
 * the suspicion. A number is the factor by which the requests in flight may grow.
 */
export type OpeningVerdict = 'overload' | 'queue' | 'no-queue' | 'harmless' | number

/** Why the limit is open. After a cold start, a stall or a proven queue, a backlog lets Waiter decide how many requests are in flight. */
export type Origin = 'cold-start' | 'queue' | 'suspicion'

/** What the next sample is compared with. */
export type Reference = Pick<Sample, 'work' | 'slowdown' | 'inFlight'>

/** How a sample differs from the one before it. A strike is a sample that looks like a queue. */
type Signs = Record<'hasRisen' | 'isSlow' | 'isLosing' | 'isLengthening' | 'isStrike' | 'isLossInQueue', boolean>

type Routes = readonly RouteHistory[]

const NO_REFERENCE: Reference = { work: 0, slowdown: NONE, inFlight: 0 }

export class Opening {
  readonly origin: Origin
  /** True once requests have waited in routers during a sample. */
  hasHeld = false
  /** True if the owner has chosen a level that fits. The policy then needs no help with a slow dependency. */
  isFitting = false
  /** The time after which more requests in flight show in the throughput. */
  roundSeconds: number | undefined
  /** The samples since the limit last rose, and the one with the most work. */
  #before: readonly Reference[]
  #best = NO_REFERENCE
  /** Everything since the first slow sample, which itself may hold the moment at which a dependency became slow. */
  #since: Sample | undefined
  #steadySamples = 0
  #seconds = 0
  /** The work when the suspicion began. */
  readonly #firstWork: number

  constructor(origin: Origin, before: Reference = NO_REFERENCE, roundSeconds?: number) {
    this.origin = origin
    this.#before = [before]
    this.#firstWork = before.work
    this.roundSeconds = roundSeconds
  }

  get isCold(): boolean {
    return this.origin === 'cold-start'
  }

  /** Forgets the samples, because nothing has been answered since. */
  restart(): void {
    this.#before = [NO_REFERENCE]
    this.#best = NO_REFERENCE
    this.roundSeconds = undefined
  }

  follow(routes: Routes, seconds: number): void {
    this.#since?.add(routes, seconds)
  }

  /** A sample ends with a whole round of answers, or when that is overdue. */
  isComplete(sample: Sample, inFlight: number): boolean {
    const { dropped, seconds, slowdown, latency } = sample
    // Streams and uploads keep their places, so the round would never end.
    const answers = sample.isLasting && seconds > SILENCE_SECONDS ? sample.answers : sample.count
    this.roundSeconds ??= latency
    if (answers >= Math.max(FEW, inFlight) || (dropped >= FEW && dropped > answers)) return true
    const dueSeconds = Math.max(
      this.roundSeconds,
      this.isCold ? SLOW * Math.min(SILENCE_SECONDS, this.roundSeconds) : 0,
    )
    return seconds >= dueSeconds && (answers >= FEW - 1 || (slowdown < SLOW && seconds > SILENCE_SECONDS))
  }

  judge(sample: Sample, routes: Routes, isHolding: boolean): OpeningVerdict {
    const { slowdown, latency, seconds } = sample
    const [before, { hasHeld }] = [this.#before, this]
    const signs = this.#readSigns(sample, routes)
    this.#before = [sample]
    this.#seconds += seconds
    if (sample.work >= PACE * this.#best.work) this.#best = sample
    this.roundSeconds = signs.isLengthening
      ? Math.min(latency, HEADROOM * this.roundSeconds!)
      : Math.min(latency, signs.isSlow ? NONE : seconds)
    this.hasHeld ||= totalOf(routes, 'waiting') > 0
    if (signs.isSlow && !signs.hasRisen && isFlood(sample, routes)) return 'overload'
    const isQueue = signs.isLossInQueue || (signs.isStrike && this.#isSure(sample, routes, signs, hasHeld))
    if (isQueue && !this.#isInGrace(routes))
      return (isHolding && this.origin !== 'suspicion') || this.#isOverloaded(sample, routes) ? 'overload' : 'queue'
    if (this.#since === undefined || slowdown < SLOW) this.#since = new Sample()
    if (!isHolding) return this.#judgeUnlimited(sample, routes, before.at(-1)!, signs)
    return this.#chooseStep(sample, before, signs, hasHeld)
  }

  /** Returns the factor for a limit that holds requests back. */
  #chooseStep(sample: Sample, before: readonly Reference[], signs: Signs, hasHeld: boolean): number {
    const { latency, slowdown } = sample
    // Long rounds leave time for only a few steps.
    const isAsQuick = latency > 1 && before[0]!.inFlight > 0 && slowdown < Math.sqrt(HEADROOM) * before[0]!.slowdown
    // Instances that have been flooded once are known to have a knee.
    if (signs.hasRisen && this.origin === 'queue') return OPENING_FACTORS.careful
    if (signs.hasRisen) return isAsQuick ? OPENING_FACTORS.quick : chooseFactor(sample, true)
    // The first answers after a rise are the quickest. So if throughput has not followed, one more sample must show why.
    const mustPause = before.length === 1 && (hasHeld || signs.isStrike)
    if (mustPause) this.#before = [...before, sample]
    return mustPause || sample.dropped > sample.answers ? 1 : chooseFactor(sample, false)
  }

  #readSigns(sample: Sample, routes: Routes): Signs {
    const { work, slowdown, inFlight, count } = sample
    const [first, last] = [this.#before[0]!, this.#before.at(-1)!]
    const workBefore = Math.max(first.work, last.work, this.hasHeld ? PACE * this.#best.work : 0)
    const hasRisen = work > workBefore * (1.1 + 1.5 / Math.sqrt(count))
    const isSlow = routes.some(route => route.isSlow)
    const hasLosses = routes.some(route => route.isLosing)
    const isLosing = sample.isLosing && hasLosses
    const isPushed = this.hasHeld && inFlight > HEADROOM * first.inFlight
    // A dependency that has become slow stays as slow. In a queue, latency keeps rising with the requests in flight.
    const isLengthening = slowdown > last.slowdown * Math.max(LENGTHENING, isPushed ? 0 : Math.exp(2 * sample.error))
    const isPiling =
      sample.isLasting && sample.waitSeconds > 1 && (hasLosses || inFlight > HEADROOM * usualInFlightOf(routes))
    const isFollowing = isPushed && work / workBefore > (inFlight / first.inFlight) ** FOLLOWING_POWER
    const isStrike =
      isSlow &&
      inFlight > Math.max(SLOW, isLosing ? 0 : PACE * first.inFlight) &&
      (isPiling || (!hasRisen && !isFollowing && (isLengthening || isLosing || (isPushed && this.isCold))))
    // Clients that leave show a queue even if the base latency was measured in it.
    const isLossInQueue =
      isLosing &&
      !hasRisen &&
      first.inFlight > 0 &&
      sample.latency > 1 &&
      !routes.every(route => route.losses.isExcused || route.outlastsPatience)
    return { hasRisen, isSlow, isLosing, isLengthening, isStrike, isLossInQueue }
  }

  /** Routes that have settled at a higher latency are merely slow, unless their own load has brought them there. */
  #judgeUnlimited(sample: Sample, routes: Routes, before: Reference, signs: Signs): OpeningVerdict {
    const isSteady =
      !signs.isLengthening &&
      sample.inFlight < Math.sqrt(HEADROOM) * before.inFlight &&
      HEADROOM * sample.slowdown > before.slowdown
    if (!signs.isSlow || !isSteady || signs.isLosing || sample.isLasting || totalOf(routes, 'waiting') > 0) return 1
    if (sample.waitSeconds < HARMLESS_SECONDS) return 'harmless'
    const isByLoad = this.#firstWork > PACE * usualWorkOf(routes)
    const isFirm = routes.some(route => route.isSlow && route.hasFirmBase)
    // The first answers of a new route are its quickest, so its latency rises for a while without any queue. But short
    // requests with a narrow spread do not triple theirs that way.
    const hasTripled = sample.slowdown > Math.max(FEW - 1, sample.latency) && sample.error < ERROR_MAX / 2
    if (!isFirm && hasTripled) return 'queue'
    if (!isByLoad || !isFirm) return 'no-queue'
    return ++this.#steadySamples > 1 && sample.error < ERROR_MAX ? 'queue' : 1
  }

  /** Returns true if a strike is more than a short wait or a chance. */
  #isSure(sample: Sample, routes: Routes, { isLosing }: Signs, hasHeld: boolean): boolean {
    if (isLosing) return true
    const isFirstLook = this.isCold && !sample.isScattered
    if (sample.waitSeconds < HARMLESS_SECONDS / (isFirstLook ? OPENING_FACTORS.quick : 1)) return false
    // Long polls that began together end together.
    if (sample.isLasting && sample.seconds < 1 && sample.latency > IMPATIENT_SECONDS) return false
    if (sample.latency > MOMENT_SECONDS && !showsLongQueue(sample, routes)) return false
    const mayBeVague = sample.isLasting || (isFirstLook && hasHeld) || isBehind(sample, routes)
    return !(sample.error > ERROR_MAX && (sample.isScattered || !mayBeVague))
  }

  #isInGrace(routes: Routes): boolean {
    if (this.origin !== 'suspicion' || this.#seconds >= GRACE.seconds) return false
    const offered = workOf(routes, route => route.arrivals.perSecond)
    const factor = this.isFitting ? GRACE.loadFactorIfFitting : GRACE.loadFactor
    return routes.some(route => route.hasFirmBase) && offered < factor * usualWorkOf(routes)
  }

  #isOverloaded(sample: Sample, routes: Routes): boolean {
    // In a growing queue, more requests are in flight than the answers explain.
    const isGrowing = sample.gap > 0.5 + 2 * sample.error && sample.work > SLOW * usualWorkOf(routes)
    if (isBehind(sample, routes) || sample.isTooSlow || (isGrowing && !sample.isLasting)) return true
    return this.#since !== undefined && isBehind(this.#since, routes)
  }
}

/** Returns true if instances finish fewer requests than arrive, and neither chance nor a dependency's hiccup explains it. */
function isBehind(sample: Sample, routes: Routes): boolean {
  const { seconds, count, answers, growth } = sample
  const hasLasted = seconds > CATCH_UP_LATENCIES * Math.max(1, sample.latency)
  if (sample.work < PACE * usualWorkOf(routes) && !(hasLasted && seconds > CATCH_UP_LATENCIES ** 2)) return false
  const chance = 2 * Math.sqrt(count) + (hasLasted ? count / FEW + 2 : count)
  return growth > (chance * answers) / count || (sample.isLosing && seconds > SLOW)
}

/** The first answers of long requests are their quickest, so their latency rises for a long time without any queue. */
function showsLongQueue(sample: Sample, routes: Routes): boolean {
  const isYoung = !routes.some(route => route.isSlow && route.hasFirmBase)
  const hasLongBase = sample.latency > sample.slowdown
  if (!isYoung && !hasLongBase) return true
  return isBehind(sample, routes) && !(isYoung && hasLongBase && sample.slowdown < 2 * FEW)
}

/** Requests that are long by nature also pile up until their first ones end. */
function isFlood({ inFlight, latency, slowdown }: Sample, routes: Routes): boolean {
  return (
    latency < slowdown &&
    routes.some(route => route.isLosing) &&
    inFlight > FLOOD_FACTOR * (1 + usualInFlightOf(routes))
  )
}

function chooseFactor({ slowdown, latency, isLasting }: Sample, hasRisen: boolean): number {
  const isQuick = slowdown < 1.1 ? hasRisen || isLasting : hasRisen && slowdown < 1.5 && latency < 1
  return isQuick ? OPENING_FACTORS.quick : OPENING_FACTORS.careful
}
