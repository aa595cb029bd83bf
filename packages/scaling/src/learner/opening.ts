/** Raises a limit for which there is no evidence yet, until it holds nothing back or a queue shows itself (rules H3 and H4). */
import type { RouteHistory } from './route-history.ts'
import { Sample } from './sample.ts'
import { isOverrun, totalOf, usualInFlightOf, usualWorkOf } from './sums.ts'
import {
  FEW,
  HARMLESS_SECONDS,
  HEADROOM,
  LONG_SECONDS,
  MANY,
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
/** A dependency of `healthy` that becomes slow looks like a queue for this long. */
const GRACE_SECONDS = 4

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

  /** Returns true if the throughput has been below the usual one since the suspicion began. More load would not do that. */
  hasFallen(routes: Routes): boolean {
    return this.origin === 'suspicion' && Math.max(this.#firstWork, this.#best.work) < PACE * usualWorkOf(routes)
  }

  /**
   * Returns true while a cut would probably do more harm than the trouble. A slow dependency of `healthy` looks like a
   * queue, but it does not begin with more answers than usual, and it loses few clients. `shrinking-database` soon loses more.
   */
  mayBeSlowDependency(routes: Routes): boolean {
    const isByLoad = this.#firstWork >= Math.sqrt(HEADROOM) * usualWorkOf(routes) || isOverrun(routes)
    const isBearable = routes.every(
      route => route.losses.lostSeconds < MOMENT_SECONDS && route.recentSeconds < LONG_SECONDS,
    )
    return this.origin === 'suspicion' && this.#firstWork > 0 && !isByLoad && isBearable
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

  /** @param hasProbeWaited true if a probe has lately waited inside an instance */
  judge(sample: Sample, routes: Routes, isHolding: boolean, hasProbeWaited: boolean): OpeningVerdict {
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
    const isStuck = !signs.hasRisen || routes.some(route => route.isSwamped)
    if (signs.isSlow && isStuck && isFlood(sample, routes)) return 'overload'
    // The dip of an experiment harms a healthy route, so it needs more reason than latency, such as a long backlog.
    const isPlain = hasProbeWaited || (this.isCold && isDeep(sample))
    const mayTest = isPlain || routes.some(isHarmed) || totalOf(routes, 'waiting') > SLOW * sample.inFlight
    if (this.#showsQueue(sample, routes, signs, isPlain)) {
      if ((isHolding && this.origin !== 'suspicion') || this.#isOverloaded(sample, routes)) return 'overload'
      if (mayTest) return 'queue'
    }
    if (this.#since === undefined || slowdown < SLOW) this.#since = new Sample()
    if (isHolding) return this.#chooseStep(sample, before, signs, hasHeld)
    const verdict = this.#judgeUnlimited(sample, routes, before.at(-1)!, signs)
    return verdict === 'queue' && !mayTest ? 'harmless' : verdict
  }

  /** Returns the factor for a limit that holds requests back. */
  #chooseStep(sample: Sample, before: readonly Reference[], signs: Signs, hasHeld: boolean): number {
    const { latency, slowdown } = sample
    // Quick requests of a backlog may end at once, while most requests in flight have had no answer.
    if (!sample.isLasting && slowdown < PACE && sample.gap > Math.log(SLOW) && sample.inFlight > MANY) return 1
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
    // The queue of a `pool` that is nearly enough grows too slowly to show between two samples in a row.
    const isReturning = this.origin === 'queue' && slowdown > HEADROOM * first.slowdown
    const isPushedInVain = isPushed && (this.isCold || sample.isTooSlow || isReturning)
    const isStrike =
      isSlow &&
      inFlight > Math.max(SLOW, isLosing ? 0 : PACE * first.inFlight) &&
      (isPiling || (!hasRisen && !isFollowing && (isLengthening || isLosing || isPushedInVain)))
    // Clients that leave show a queue even if the base latency was measured in it.
    const isLossInQueue =
      isLosing &&
      !hasRisen &&
      first.inFlight > 0 &&
      sample.latency > 1 &&
      !routes.every(route => route.losses.isExcused)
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
    // The throughput of a shared dependency falls for a moment when the batch job of `heavy-client` begins.
    const isByLoad = this.#firstWork > PACE * usualWorkOf(routes) || sample.work > HEADROOM * usualWorkOf(routes)
    const isFirm = routes.some(route => route.isSlow && route.hasFirmBase)
    if (!isFirm && isDeep(sample)) return 'queue'
    if (!isByLoad || !isFirm) return 'no-queue'
    return ++this.#steadySamples > 1 && sample.error < ERROR_MAX ? 'queue' : 1
  }

  /** Returns true if neither a short wait, nor a slow dependency, nor long requests among quick ones explain the signs. */
  #showsQueue(sample: Sample, routes: Routes, signs: Signs, isPlain: boolean): boolean {
    const { isLasting, isScattered, waitSeconds, inFlight } = sample
    if (this.#seconds < GRACE_SECONDS && this.hasFallen(routes) && routes.some(route => route.hasFirmBase)) return false
    // The first answers of long requests, such as `uploads`, are by far their quickest. Without an earlier queue,
    // the latency alone makes that likely. A route that also gives instant answers has shown that the others are short.
    const seemsLong = sample.latency > Math.min(sample.slowdown, this.origin === 'suspicion' ? 1 : NONE)
    const isYoung = !isLasting && seemsLong && !routes.some(route => route.hasFirmBase || route.instants.areLeftOut)
    // So few first requests flood nothing, and a long tail of `healthy` explains their latency as well as a queue does.
    const areFew = this.isCold && inFlight < 2 * FEW + 1
    if ((isYoung || areFew) && !isPlain && !signs.isLosing) return false
    const isMixture = isLasting && FEW * totalOf(routes, 'streams') < inFlight
    const isExpected = signs.isLosing || this.origin === 'queue'
    if (isMixture && !isPlain && !(isExpected && waitSeconds > 1)) return false
    const harmlessSeconds = HARMLESS_SECONDS / (this.isCold && !isScattered ? OPENING_FACTORS.quick : 1)
    return signs.isLossInQueue || (signs.isStrike && (signs.isLosing || waitSeconds >= harmlessSeconds))
  }

  #isOverloaded(sample: Sample, routes: Routes): boolean {
    if (isOverrun(routes)) return true
    // In a growing queue, more requests are in flight than the answers explain.
    const isGrowing = sample.gap > 0.5 + 2 * sample.error && sample.work > SLOW * usualWorkOf(routes)
    if (isBehind(sample, routes) || sample.isTooSlow || (isGrowing && !sample.isLasting)) return true
    return this.#since !== undefined && isBehind(this.#since, routes)
  }
}

/** The first answers of a new route are its quickest, but short requests with a narrow spread do not slow down this much. */
function isDeep({ slowdown, latency, error, waitSeconds }: Sample): boolean {
  return slowdown > Math.max(FEW, latency) && error < ERROR_MAX / 2 && waitSeconds > HARMLESS_SECONDS
}

function isHarmed({ losses, answers }: RouteHistory): boolean {
  return losses.wasStalled || losses.areManyBeside(answers.perSecond)
}

/** Returns true if instances finish fewer requests than arrive, and neither chance nor a dependency's hiccup explains it. */
function isBehind(sample: Sample, routes: Routes): boolean {
  const { seconds, count, answers, growth } = sample
  const hasLasted = seconds > CATCH_UP_LATENCIES * Math.max(1, sample.latency)
  if (sample.work < PACE * usualWorkOf(routes) && !(hasLasted && seconds > CATCH_UP_LATENCIES ** 2)) return false
  const chance = 2 * Math.sqrt(count) + (hasLasted ? count / FEW + 2 : count)
  return growth > (chance * answers) / count || (sample.isLosing && seconds > SLOW)
}

/** Requests that are long by nature also pile up until their first ones end. */
function isFlood({ inFlight, latency, slowdown, isTooSlow }: Sample, routes: Routes): boolean {
  return (
    latency < slowdown &&
    routes.some(route => route.isLosing || (isTooSlow && route.isSwamped)) &&
    inFlight > FLOOD_FACTOR * (1 + usualInFlightOf(routes))
  )
}

function chooseFactor({ slowdown, latency, isLasting }: Sample, hasRisen: boolean): number {
  const isQuick = slowdown < 1.1 ? hasRisen || isLasting : hasRisen && slowdown < 1.5 && latency < 1
  return isQuick ? OPENING_FACTORS.quick : OPENING_FACTORS.careful
}
