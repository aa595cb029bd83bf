/** Raises a limit for which there is no evidence yet, until it holds nothing back or a queue shows itself (rules H3 and H4). */
import { type RouteHistory, sumOf } from './route-history.ts'
import type { Sample } from './sample.ts'
import { FEW, HARMLESS_SECONDS, HEADROOM, NONE, PACE, SILENCE_SECONDS, SLOW } from './tuning.ts'

/** The limit grows by the first factor while throughput follows, as `async` needs. `full-database` bears only the second. */
export const OPENING_FACTORS = { quick: 3, careful: 1.7 } as const
/** Throughput follows if it grows with this power of the requests in flight. The first rounds of `async` are that uneven. */
const FOLLOWING_POWER = 0.75
/** Latency has lengthened if it has grown by this factor. The dependency of `slow-dependency` varies by less. */
const LENGTHENING = 1.25

/** `queue` and `no-queue` are verdicts on slow routes. A number is the factor by which the requests in flight may grow. */
export type OpeningVerdict = 'queue' | 'no-queue' | number

/** What the next sample is compared with. */
export type Reference = Pick<Sample, 'throughput' | 'slowdown' | 'inFlight'>

/** How a sample differs from the one before it. A strike is a sample that looks like a queue. */
type Signs = Record<'hasRisen' | 'isSlow' | 'isLosing' | 'isLengthening' | 'isStrike' | 'isWaiting', boolean>

const NO_REFERENCE: Reference = { throughput: 0, slowdown: NONE, inFlight: 0 }

export class Opening {
  /** True if requests have waited for the first instance. Waiter then decides how many are in flight. */
  readonly isCold: boolean
  /** True once requests have waited in routers during a sample. */
  hasHeld = false
  before: Reference
  /** The time after which more requests in flight show in the throughput. */
  roundSeconds: number | undefined
  /** For how long the samples have kept looking like a queue after the first that did. */
  #strikeSeconds: number | undefined
  #hasPaused = false
  #steadySamples = 0
  /** The throughput when the suspicion began. */
  readonly #firstThroughput: number

  constructor(isCold: boolean, before: Reference = NO_REFERENCE, roundSeconds?: number) {
    this.isCold = isCold
    this.before = before
    this.#firstThroughput = before.throughput
    this.roundSeconds = roundSeconds
  }

  /** Forgets the last sample, because nothing has been answered since. */
  restart(): void {
    this.before = NO_REFERENCE
    this.roundSeconds = undefined
  }

  /** A sample ends with a whole round of answers, or when that is overdue. */
  isComplete({ answers, dropped, seconds, slowdown, latency }: Sample, inFlight: number): boolean {
    this.roundSeconds ??= latency
    if (answers >= Math.max(FEW, inFlight) || (dropped >= FEW && dropped > answers)) return true
    const isOverdue = seconds >= (this.isCold ? SLOW : 1) * this.roundSeconds
    return isOverdue && (answers >= FEW - 1 || (slowdown < SLOW && seconds > SILENCE_SECONDS))
  }

  judge(sample: Sample, routes: readonly RouteHistory[], isHolding: boolean): OpeningVerdict {
    const { throughput, slowdown, inFlight, latency } = sample
    const { before, hasHeld } = this
    const signs = this.#readSigns(sample, routes)
    this.#strikeSeconds = signs.isStrike ? (this.#strikeSeconds ?? -sample.seconds) + sample.seconds : undefined
    this.before = { throughput: Math.max(throughput, hasHeld ? PACE * before.throughput : 0), slowdown, inFlight }
    this.roundSeconds = signs.isLengthening
      ? Math.min(latency, HEADROOM * this.roundSeconds!)
      : Math.min(latency, signs.isSlow ? NONE : sample.seconds)
    this.hasHeld ||= signs.isWaiting
    if (signs.isLosing && isLossInQueue(sample, routes, before, signs.hasRisen)) return 'queue'
    if (signs.isStrike && this.#isSure(sample, routes, before, signs.isLosing, hasHeld)) return 'queue'
    if (!isHolding) return this.#judgeUnlimited(sample, routes, before, signs)
    // The first answers after a rise are the quickest. So if throughput has not followed, one more sample must show why.
    this.#hasPaused = !this.#hasPaused && !signs.hasRisen && (hasHeld || signs.isStrike)
    if (!this.#hasPaused) return chooseFactor(sample, signs.hasRisen)
    this.before = { ...before, slowdown, throughput: Math.max(throughput, before.throughput) }
    return 1
  }

  #readSigns(sample: Sample, routes: readonly RouteHistory[]): Signs {
    const { throughput, slowdown, inFlight, answers } = sample
    const { before } = this
    const hasRisen = throughput > before.throughput * (1.1 + 1.5 / Math.sqrt(answers))
    const isSlow = routes.some(route => route.isSlow)
    const isLosing = sample.dropped > 0 && routes.some(route => route.isLosing)
    // A dependency that has become slow stays as slow. In a queue, latency keeps rising with the requests in flight.
    const isPushed = this.hasHeld && inFlight > HEADROOM * before.inFlight
    const isLengthening = slowdown > before.slowdown * Math.max(LENGTHENING, isPushed ? 0 : Math.exp(2 * sample.error))
    const isPiling =
      sample.isLasting && sample.waitSeconds > 1 && inFlight > HEADROOM * sumOf(routes, route => route.usualInFlight)
    const isFollowing =
      isPushed &&
      before.inFlight > 0 &&
      throughput / before.throughput > (inFlight / before.inFlight) ** FOLLOWING_POWER
    const isStrike =
      isSlow &&
      inFlight > Math.max(SLOW, isLosing ? 0 : PACE * before.inFlight) &&
      (isPiling || (!hasRisen && !isFollowing && (isLengthening || isLosing || (isPushed && this.isCold))))
    const isWaiting = routes.some(({ work }) => work.waiting > 0)
    return { hasRisen, isSlow, isLosing, isLengthening, isStrike, isWaiting }
  }

  /** Routes that have settled at a higher latency are merely slow, unless their own load has brought them there. */
  #judgeUnlimited(sample: Sample, routes: readonly RouteHistory[], before: Reference, signs: Signs): OpeningVerdict {
    const isSteady =
      !signs.isLengthening &&
      sample.inFlight < Math.sqrt(HEADROOM) * before.inFlight &&
      HEADROOM * sample.slowdown > before.slowdown
    if (!signs.isSlow || !isSteady || signs.isWaiting || signs.isLosing || sample.isLasting) return 1
    const isByLoad = this.#firstThroughput > PACE * sumOf(routes, route => route.usualThroughput)
    // The first answers of a new route are its quickest, so its latency rises for a while without any queue.
    if (!isByLoad || !routes.some(route => route.isSlow && route.hasFirmBase)) return 'no-queue'
    return sample.waitSeconds > HARMLESS_SECONDS && ++this.#steadySamples > 1 ? 'queue' : 1
  }

  /** Throughput that has fallen by itself may be about to recover, so such strikes must last for a round of answers. */
  #isSure(
    sample: Sample,
    routes: readonly RouteHistory[],
    before: Reference,
    isLosing: boolean,
    hasHeld: boolean,
  ): boolean {
    if (sample.dropped === 0 && sample.waitSeconds < HARMLESS_SECONDS / (this.isCold ? OPENING_FACTORS.quick : 1))
      return false
    if (this.isCold || isLosing || this.#strikeSeconds! > Math.min(1, sample.latency)) return true
    const hasHurt =
      hasHeld && sample.inFlight > HEADROOM * before.inFlight && sample.throughput < PACE * before.throughput
    return hasHurt || sample.throughput > PACE * sumOf(routes, route => route.usualThroughput)
  }
}

/** Clients that leave show a queue even if the base latency was measured in it. */
function isLossInQueue(sample: Sample, routes: readonly RouteHistory[], before: Reference, hasRisen: boolean): boolean {
  if (sample.dropped > sample.answers) return sample.slowdown > HEADROOM
  return !hasRisen && before.inFlight > 0 && sample.latency > 1 && !routes.every(route => route.isExcused)
}

function chooseFactor({ slowdown, latency, isLasting }: Sample, hasRisen: boolean): number {
  const isQuick = slowdown < 1.1 ? hasRisen || isLasting : hasRisen && slowdown < 1.5 && latency < 1
  return isQuick ? OPENING_FACTORS.quick : OPENING_FACTORS.careful
}
