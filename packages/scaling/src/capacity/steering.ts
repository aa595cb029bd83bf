/** Keeps a limit just above the knee of a queue, and gives the limit up if it does not earn its place (rules H5 and H6). */
import { Backoff } from './backoff.ts'
import { Knee } from './knee.ts'
import { type RouteHistory, sumOf } from './route-history.ts'
import type { Sample } from './sample.ts'
import {
  FEW,
  HARMLESS_SECONDS,
  HEADROOM,
  MANY,
  MEMORY_SECONDS,
  MOMENT_SECONDS,
  PACE,
  SILENCE_SECONDS,
  SLOW,
} from './tuning.ts'

/** For this long, a new limit must keep the throughput that there was without it. Later, `shrinking-database` may have shrunk. */
const AUDIT_SECONDS = 1.5
/** So many requests may wait behind the router if that costs nothing. They bridge the routers' delays in `cpu-and-wait`. */
const BORNE_REQUESTS = 8
/** A surge gives this share of the chances back to all knees. With less, `rise` would not believe what it shows. */
const SURGE_DOUBT = 0.15
/** A dip keeps this share of the requests in flight. A shallower one would hide in the noise of the host `noisy`. */
const DIP_SHARE = 0.6
/** A sample is long enough if its latency has this standard error. `full-database` then gives one in a round or two. */
const ERROR_MAX = 0.13
/** The knee is probably between the quantiles at this chance and at its complement. A wider range costs `workers` dips. */
const UNLIKELY = 0.2

export class Steering {
  /** False until fewer requests in flight have given as many answers. */
  isProven: boolean
  /** The requests in flight that make progress, as far as they were tried. */
  knee: number
  /** True if the last sample probably had a queue. */
  isFull = false
  /** True once a trial has shown that a queue behind the router costs no throughput. */
  bearsQueue = false
  /** The sample that was taken for a queue. A limit that no trial of instances has set must keep its throughput. */
  cause: Sample | undefined
  readonly #belief: Knee
  #samplesToDip = FEW - 1
  #seconds = 0
  #auditedUntil: number
  #last: Sample | undefined
  readonly #surges = new Backoff(1, MEMORY_SECONDS)

  private constructor(knee: number, belief: Knee, cause: Sample | undefined) {
    this.knee = knee
    this.#belief = belief
    this.cause = cause
    this.isProven = cause === undefined
    this.#surges.postpone(0)
    this.#auditedUntil = cause === undefined ? 0 : AUDIT_SECONDS
  }

  /**
   * Begins with the sample in which requests seemed to queue. Returns the first limit too.
   *
   * @param floor so many requests are known to have been in flight without a queue
   * @param isBaseKnown false if a dependency may have become slow at the same time
   */
  static begin(
    sample: Sample,
    floor: number,
    isBaseKnown: boolean,
  ): { readonly steering: Steering; readonly limit: number } {
    const { inFlight, error, seconds } = sample
    const knee = Math.min(DIP_SHARE * inFlight, floor)
    const belief = new Knee(DIP_SHARE * inFlight)
    belief.learn(inFlight, inFlight / knee, error + UNLIKELY, seconds, isBaseKnown ? FEW : 2 * MANY)
    const limit = Math.max(leastAfter(sample), Math.min(DIP_SHARE * inFlight, HEADROOM * knee))
    return { steering: new Steering(knee, belief, sample), limit }
  }

  /** Begins anew at this limit, because further instances have moved the knee. */
  static resume(limit: number): Steering {
    return new Steering(limit, new Knee(SLOW * limit), undefined)
  }

  isComplete({ answers, dropped, seconds, latency, error }: Sample, limit: number): boolean {
    if (seconds < latency || answers + dropped < FEW) return false
    const isPrecise = error < ERROR_MAX && 2 * answers >= Math.min(MANY, FEW * limit)
    return isPrecise || seconds > (dropped > answers ? SILENCE_SECONDS : MOMENT_SECONDS)
  }

  /**
   * Returns the next limit, or undefined to keep it. The limit must go if it is `refuted`, because the requests do not
   * queue, or if it is `costly` in throughput.
   *
   * @param abandoned the requests on which instances probably still worked, although their clients had left
   * @param wasHolding true if requests have waited because of the limit during the sample
   */
  judge(
    sample: Sample,
    routes: readonly RouteHistory[],
    abandoned: number,
    wasHolding: boolean,
    isCpuFull: boolean,
  ): number | 'refuted' | 'costly' | undefined {
    const { inFlight, dropped, answers, latency } = sample
    if (sample.isLasting) return this.#judgeLasting(sample, wasHolding)
    // Starts take CPU time from the requests, which is not the limit's fault.
    if (this.#seconds < this.#auditedUntil && wasHolding && !isCpuFull && this.#hasCost(sample)) return 'costly'
    const belief = this.#belief
    const found = belief.learn(inFlight + abandoned, sample.crowding, sample.error, sample.seconds)
    // A base that no sample has shown would make every later one look like a queue.
    const factor = Math.max(found, Math.min(1, sample.slowdown))
    for (const one of [belief, sample, ...routes]) one.rebase(factor)
    const [low, middle, high] = [belief.quantile(UNLIKELY), belief.quantile(0.5), belief.quantile(1 - UNLIKELY)]
    this.knee = Math.min(middle, inFlight)
    this.isFull = high < Math.sqrt(HEADROOM) * inFlight
    this.isProven ||= this.isFull
    this.#seconds += sample.seconds
    if (low > inFlight && middle > FEW * inFlight && dropped === 0) return 'refuted'
    if (!wasHolding && SLOW * middle > inFlight && dropped === 0) return undefined
    // A long request that does not queue also loses its client, if that has waited too long in the router.
    const isLosing = dropped > 1 + (2 * answers) / MANY && (latency < SILENCE_SECONDS || sample.slowdown > HEADROOM)
    // The base may have been measured in a queue. Then only the clients that leave show it.
    if (!isLosing && dropped > 1 && latency > 1 && routes.some(route => route.isLosing && !route.isExcused)) {
      this.cause = sample
      this.#auditedUntil = this.#seconds + AUDIT_SECONDS
      return DIP_SHARE * inFlight
    }
    return this.#chooseLimit(sample, low, middle, isLosing)
  }

  /** At a constant limit, every knee below it explains the samples. So the limit dips and surges from time to time. */
  #chooseLimit(sample: Sample, lowKnee: number, knee: number, isLosing: boolean): number {
    const { inFlight, throughput, dropped } = sample
    const extra = Math.max((HEADROOM - 1) * knee, this.bearsQueue ? BORNE_REQUESTS : 0)
    const extraMax = throughput * SILENCE_SECONDS * (this.bearsQueue ? 2 : 1)
    const best = Math.min(SLOW * inFlight, knee + Math.min(extra, extraMax))
    const isDip = --this.#samplesToDip <= 0 && knee < inFlight && lowKnee < DIP_SHARE * HEADROOM * knee
    if (isDip) this.#samplesToDip = FEW - 1
    if (isDip || isLosing) return Math.max(leastAfter(sample), Math.min(best, DIP_SHARE * inFlight))
    if (knee >= inFlight) this.#surges.reset()
    const isSettled = best < HEADROOM * inFlight && HEADROOM * best > inFlight && dropped === 0
    if (!isSettled || this.#seconds < this.#surges.dueAt) return Math.max(leastAfter(sample), best)
    this.#surges.postpone(this.#seconds)
    this.#belief.doubt(SURGE_DOUBT)
    return Math.max(inFlight + 1, inFlight / DIP_SHARE)
  }

  /** Streams and long requests keep their place whatever the latency is. Their queue is what waits, by Little's law. */
  #judgeLasting(sample: Sample, wasHolding: boolean): number | 'refuted' | undefined {
    const [{ inFlight, crowding, waitSeconds }, before] = [sample, this.isFull ? this.#last : undefined]
    this.#last = sample
    if (before !== undefined && wasHolding && waitSeconds > PACE * before.waitSeconds && sample.dropped === 0)
      return 'refuted'
    this.knee = inFlight / crowding
    this.isFull = waitSeconds > HARMLESS_SECONDS || crowding > HEADROOM
    this.isProven ||= this.isFull
    if (this.isFull) return Math.max(DIP_SHARE * inFlight, this.knee)
    return wasHolding ? Math.max(inFlight + 1, inFlight / DIP_SHARE) : undefined
  }

  /** Whatever the belief says, fewer requests in flight must not have given far fewer answers (rule H6). */
  #hasCost({ throughput, inFlight, answers, dropped, latency }: Sample): boolean {
    const cause = this.cause!
    const share = Math.max(1 / 2, Math.sqrt(inFlight / cause.inFlight))
    return (
      FEW * dropped < answers &&
      inFlight < cause.inFlight &&
      Math.min(inFlight / latency, throughput * (1 + 1 / Math.sqrt(answers))) < share * cause.throughput
    )
  }
}

/** A wrong cut must leave enough throughput to be refuted soon. A queue of over a second is cut in any case. */
function leastAfter({ inFlight, throughput }: Sample): number {
  return Math.min(inFlight / FEW, throughput)
}

/** Returns the requests that these routes have had in flight without a queue. */
export function usualInFlightOf(routes: readonly RouteHistory[]): number {
  return sumOf(routes, route => route.usualInFlight)
}
