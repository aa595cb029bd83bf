/** Keeps a limit just above the knee of a queue, and gives the limit up if it does not earn its place (rules H5 and H6). */
import { Knee } from './knee.ts'
import { type RouteHistory, sumOf } from './route-history.ts'
import type { Sample } from './sample.ts'
import { FEW, HEADROOM, MANY, MOMENT_SECONDS, SILENCE_SECONDS, SLOW } from './tuning.ts'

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
  /** The sample that was taken for a queue. A limit that no trial of instances has set must keep its throughput. */
  readonly cause: Sample | undefined
  readonly #belief: Knee
  #samplesToDip = FEW - 1

  private constructor(knee: number, belief: Knee, cause: Sample | undefined) {
    this.knee = knee
    this.#belief = belief
    this.cause = cause
    this.isProven = cause === undefined
  }

  /**
   * Begins with the sample in which requests seemed to queue. Returns the first limit too.
   *
   * @param floor so many requests are known to have been in flight without a queue
   */
  static begin(
    sample: Sample,
    floor: number,
    isBaseKnown: boolean,
  ): { readonly steering: Steering; readonly limit: number } {
    const { inFlight, error, seconds } = sample
    const knee = Math.min(DIP_SHARE * inFlight, Math.max(floor, sample.work))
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
   * Returns the next limit, or `refuted` if the requests do not queue. It returns undefined to keep the limit.
   *
   * @param abandoned the requests on which instances probably still worked, although their clients had left
   */
  judge(
    sample: Sample,
    routes: readonly RouteHistory[],
    abandoned: number,
    wasHolding: boolean,
  ): number | 'refuted' | undefined {
    const { inFlight, dropped, answers, throughput, latency } = sample
    if (!this.isProven && wasHolding && this.#hasCost(sample)) return 'refuted'
    const factor = this.#belief.learn(inFlight + abandoned, sample.crowding, sample.error, sample.seconds)
    if (!sample.isLasting) for (const one of [sample, ...routes]) one.rebase(factor)
    const [low, middle, high] = [UNLIKELY, 0.5, 1 - UNLIKELY].map(chance => this.#belief.quantile(chance)) as [
      number,
      number,
      number,
    ]
    this.knee = Math.min(middle, inFlight)
    this.isFull = high < Math.sqrt(HEADROOM) * inFlight
    this.isProven ||= this.isFull
    if (low > inFlight && middle > FEW * inFlight && dropped === 0) return 'refuted'
    if (!wasHolding && SLOW * middle > inFlight && dropped === 0) return undefined
    // A long request that does not queue also loses its client, if that has waited too long in the router.
    const isLosing = dropped > 1 + (2 * answers) / MANY && (latency < SILENCE_SECONDS || sample.slowdown > HEADROOM)
    const isDip = --this.#samplesToDip <= 0 && middle < inFlight && low < DIP_SHARE * HEADROOM * middle
    if (isDip) this.#samplesToDip = FEW - 1
    const best = middle + Math.min((HEADROOM - 1) * middle, throughput * SILENCE_SECONDS)
    const mayHaveRoom = high > HEADROOM * inFlight && HEADROOM * middle > inFlight && dropped === 0 && !isDip
    return Math.max(
      leastAfter(sample),
      Math.min(best, (isDip || isLosing ? DIP_SHARE : SLOW) * inFlight),
      mayHaveRoom ? inFlight + 1 : 0,
    )
  }

  /** Whatever the belief says, fewer requests in flight must not have given far fewer answers (rule H6). */
  #hasCost({ throughput, inFlight, answers, dropped }: Sample): boolean {
    const cause = this.cause!
    const share = Math.max(1 / 2, Math.sqrt(inFlight / cause.inFlight))
    return (
      FEW * dropped < answers &&
      inFlight < cause.inFlight &&
      throughput * (1 + 1 / Math.sqrt(answers)) < share * cause.throughput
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
