/** Keeps a limit just above the knee of a queue, and gives the limit up if it does not earn its place (rules H5 and H6). */

import { Experiment } from './experiment.ts'
import { Knee } from './knee.ts'
import { Pauses } from './pauses.ts'
import type { RouteHistory } from './route-history.ts'
import type { Sample } from './sample.ts'
import { totalOf } from './sums.ts'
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

/** A dip keeps this share of the requests in flight. A shallower one would hide in the noise of the host `noisy`. */
export const DIP_SHARE = 0.6
/** For this long, one sample that has lost throughput ends a new limit. Later it takes two, or `shrinking-database` would flap. */
const AUDIT_SECONDS = 1.5
/** A surge gives this share of the chances back to all knees. With less, `rise` would not believe what it shows. */
const SURGE_DOUBT = 0.15
/** A sample is long enough if its latency has this standard error. `full-database` then gives one in a round or two. */
const ERROR_MAX = 0.13
/** The knee is probably between the quantiles at this chance and at its complement. A wider range costs `workers` dips. */
const UNLIKELY = 0.2

/** The limit must go if the requests do not queue, if no experiment can tell, or if it is `costly` in throughput. */
export type SteeringVerdict = 'no-queue' | 'unclear' | 'costly'

export interface Beginning {
  /** The sample that was taken for a queue. */
  readonly cause: Sample
  /** So many requests are known to have been in flight without a queue. */
  readonly floor: number
  readonly isOverload: boolean
  /** False if a dependency may have become slow at the same time. */
  readonly isBaseKnown: boolean
}

/** What else happened during a sample. */
export interface Circumstances {
  /** True if requests have waited because of the limit. */
  readonly wasHolding: boolean
  /** The limit does not fall below this. */
  readonly least: number
  /** Full cores and starts take CPU time from the requests, which says nothing about the limit. */
  readonly isCpuFull: boolean
  readonly isStarting: boolean
}

export class Steering {
  readonly cause: Sample
  /** The limit with which an overload begins. */
  readonly firstLimit: number
  /** The requests in flight that make progress, as far as they were tried. */
  knee: number
  /** True if the last sample probably had a queue, and if any sample has had one. */
  isFull = false
  isProven = false
  /** The experiment ends when the queue is confirmed. In an urgent queue, it reads the samples but sets no limit. */
  #experiment: Experiment | undefined
  #isUrgent: boolean
  /** The requests that have ended at an instance since the cut was last judged. */
  #cut = { seconds: 0, ends: 0 }
  #belief: Knee
  #samplesToDip = FEW - 1
  #seconds = 0
  #auditedUntil: number = AUDIT_SECONDS
  #costlySamples = 0
  /** The figures of the cause as they seemed at first. */
  readonly #first: Pick<Sample, 'slowdown' | 'error'>
  #last: Sample | undefined
  readonly #surges = new Pauses(1, MEMORY_SECONDS)

  constructor({ cause, floor, isOverload, isBaseKnown }: Beginning) {
    const { inFlight, crowding, error, seconds, isLasting, isScattered } = cause
    const knee = Math.min(DIP_SHARE * inFlight, floor)
    const isTrusted = isOverload && isBaseKnown
    const doubt = Math.max(UNLIKELY, isLasting ? 0 : Math.abs(cause.gap) / 3)
    this.cause = cause
    this.#first = { slowdown: cause.slowdown, error }
    this.firstLimit = Math.max(leastAfter(cause), Math.min(DIP_SHARE * inFlight, HEADROOM * knee))
    this.knee = isTrusted && !isLasting ? knee : Math.max(knee, this.firstLimit / HEADROOM)
    this.#experiment = new Experiment(cause, isOverload)
    this.#isUrgent = isOverload
    this.#belief = new Knee(DIP_SHARE * inFlight)
    this.#belief.learn(inFlight, crowding, error + doubt, seconds, isTrusted && !isScattered ? FEW : 2 * MANY)
    this.#surges.postpone(0)
  }

  /** True while an experiment sets the limit, because the queue is neither confirmed nor urgent. */
  get isExperiment(): boolean {
    return this.#experiment !== undefined && !this.#isUrgent
  }

  /** True once the queue is beyond doubt. No trial may begin for it before that. */
  get isConfirmed(): boolean {
    return this.#experiment === undefined
  }

  /** Lets the knee set the limit, because clients cannot wait for the experiment. */
  hurry(): void {
    this.#isUrgent = true
  }

  /**
   * Returns true if a cut has halved the throughput, which it would not do in a queue (rule H6). Long requests would
   * take far longer to give a sample.
   */
  isCutCostly({ seconds, answers, dropped }: Sample, inFlight: number): boolean {
    if (this.isConfirmed || inFlight > DIP_SHARE * this.cause.inFlight + 1) return false
    const cut = { seconds: this.#cut.seconds + seconds, ends: this.#cut.ends + answers + dropped }
    const expected = this.cause.throughput * cut.seconds
    const isDue = cut.seconds >= MOMENT_SECONDS && expected >= FEW
    this.#cut = isDue ? { seconds: 0, ends: 0 } : cut
    return isDue && SLOW * cut.ends < expected
  }

  /** Ends the experiment, because the queue is beyond doubt. */
  confirm(): void {
    this.#experiment = undefined
  }

  /** Further instances may have moved the knee by this factor. */
  expect(factor: number): void {
    this.#belief.expect(factor)
    this.isFull = false
    this.#auditedUntil = 0
    this.#last = undefined
    this.#samplesToDip = FEW
    this.#surges.reset()
  }

  /** A trial has shown about where the knee is. The base latency may have changed in any way meanwhile. */
  settle(knee: number, { answers, inFlight, crowding, error, seconds }: Sample): void {
    this.knee = knee
    this.#belief = new Knee(SLOW * knee, knee / SLOW)
    if (answers > 0 && crowding > 0) this.#belief.learn(inFlight, crowding, error + UNLIKELY, seconds, 10 * MANY)
  }

  isComplete({ count, dropped, seconds, latency, error, inFlight, isLasting }: Sample, limit: number): boolean {
    if (seconds < latency || count + dropped < FEW) return false
    const hasRound = (isLasting || count >= PACE * inFlight) && 2 * count >= Math.min(MANY, FEW * limit)
    return (hasRound && error < ERROR_MAX) || seconds > (dropped > count ? SILENCE_SECONDS : MOMENT_SECONDS)
  }

  /** Returns the next limit, or undefined to keep it. */
  judge(
    sample: Sample,
    routes: readonly RouteHistory[],
    { wasHolding, least, isCpuFull, isStarting }: Circumstances,
  ): number | SteeringVerdict | undefined {
    const { inFlight, dropped } = sample
    if (wasHolding && !isCpuFull) this.#costlySamples = this.#hasCost(sample) ? this.#costlySamples + 1 : 0
    const isAudited = this.#seconds < this.#auditedUntil && wasHolding && !isCpuFull
    if (this.#costlySamples > (isAudited ? 0 : 1)) return 'costly'
    if (dropped === 0 && this.#wasChance()) return 'no-queue'
    this.#seconds += sample.seconds
    if (sample.isLasting) return this.#judgeLasting(sample, totalOf(routes, 'streams'), wasHolding)
    const belief = this.#belief
    const found = belief.learn(inFlight, sample.crowding, sample.crowdingError, sample.seconds)
    const [low, middle, high] = [belief.quantile(UNLIKELY), belief.quantile(0.5), belief.quantile(1 - UNLIKELY)]
    const isFree = low > inFlight && !isStarting
    // The base rises only with a sample that has no queue. Otherwise it would come to include the queue.
    const factor = isFree ? found : Math.min(1, found)
    for (const one of [belief, this.#experiment, ...routes]) one?.rebase(factor)
    this.knee = Math.min(middle, inFlight)
    this.isFull = high < Math.sqrt(HEADROOM) * inFlight
    this.isProven ||= this.isFull
    if (this.isExperiment) return middle >= inFlight ? 'no-queue' : this.#test(this.#experiment!, sample)
    const finding = this.#experiment?.judge(sample, this.isFull)
    if (finding === 'no-queue') return finding
    // The few answers of a small `pool` may never give a verdict.
    if (finding === 'queue' || (this.isFull && wasHolding && this.#seconds > MEMORY_SECONDS)) this.confirm()
    if (isFree && middle > FEW * inFlight && dropped === 0) return 'no-queue'
    if (!wasHolding && SLOW * middle > inFlight && dropped === 0) return undefined
    return this.#chooseLimit(sample, low, middle, least)
  }

  #test(experiment: Experiment, sample: Sample): number | SteeringVerdict {
    const verdict = experiment.judge(sample, this.isFull)
    if (verdict === undefined) return sample.inFlight * (experiment.isRiseDue ? SLOW : DIP_SHARE)
    if (verdict !== 'queue') return verdict
    this.confirm()
    return DIP_SHARE * sample.inFlight
  }

  /** At a constant limit, every knee below it explains the samples. So the limit dips and surges from time to time. */
  #chooseLimit(sample: Sample, lowKnee: number, knee: number, least: number): number {
    const { inFlight, throughput, dropped } = sample
    const best = Math.min(SLOW * inFlight, knee + Math.min((HEADROOM - 1) * knee, throughput * SILENCE_SECONDS))
    if (--this.#samplesToDip <= 0 && knee < inFlight && lowKnee < DIP_SHARE * HEADROOM * knee) {
      this.#samplesToDip = FEW - 1
      return Math.max(leastAfter(sample), Math.min(best, DIP_SHARE * inFlight))
    }
    if (knee >= inFlight) this.#surges.reset()
    // Several instances keep the limit from falling any further, so only a surge can refute a lower knee.
    const isLowest = HEADROOM * best > inFlight || inFlight < Math.max(FEW, least) + 1
    const isSettled = best < HEADROOM * inFlight && isLowest && dropped === 0
    if (!isSettled || this.#seconds < this.#surges.dueAt) return Math.max(leastAfter(sample), best)
    this.#surges.postpone(this.#seconds)
    this.#belief.doubt(SURGE_DOUBT)
    return surgeFrom(inFlight)
  }

  /** Streams and long requests keep their place whatever the latency is. Their queue is what waits, by Little's law. */
  #judgeLasting(sample: Sample, streams: number, wasHolding: boolean): number | SteeringVerdict | undefined {
    const [{ inFlight, crowding, waitSeconds }, before] = [sample, this.isFull ? this.#last : undefined]
    this.#last = sample
    const isCut = before !== undefined && wasHolding && inFlight < Math.sqrt(PACE) * before.inFlight
    if (isCut && waitSeconds > PACE * before.waitSeconds && sample.dropped === 0) return 'no-queue'
    this.knee = inFlight / crowding
    this.isFull = waitSeconds > HARMLESS_SECONDS || crowding > HEADROOM
    if (this.isFull && this.isProven) this.hurry()
    // The first event of a stream is late only in a queue. Other long requests need more time to show one.
    const isShown = SLOW * streams > inFlight || (wasHolding && this.#seconds > MEMORY_SECONDS / 2)
    if (this.isFull && this.#isUrgent && isShown) this.confirm()
    this.isProven ||= this.isFull
    if (this.isFull) return Math.max(DIP_SHARE * inFlight, this.knee)
    return wasHolding ? surgeFrom(inFlight) : undefined
  }

  /** The first answers of a cold start may hide a heavy tail. Once that is known, it may explain the cause. */
  #wasChance(): boolean {
    const { dropped, error } = this.cause
    return (
      dropped === 0 && error > HEADROOM * this.#first.error && Math.log(this.#first.slowdown) < SLOW * HEADROOM * error
    )
  }

  /** Whatever the belief says, fewer requests in flight must not have given far fewer answers (rule H6). */
  #hasCost({ work, inFlight, count, slowdown, isLosing, isLasting }: Sample): boolean {
    const { cause } = this
    if (isLosing || inFlight >= cause.inFlight || (isLasting && count < MANY)) return false
    const kept = Math.sqrt((inFlight / slowdown) * work * (1 + 1 / Math.sqrt(count)))
    const share = Math.max(1 / 2, Math.sqrt(inFlight / cause.inFlight))
    return kept < share * Math.min(cause.work, cause.inFlight / cause.slowdown)
  }
}

/** A wrong cut must leave enough throughput to be refuted soon. A queue of over a second is cut in any case. */
function leastAfter({ inFlight, throughput }: Sample): number {
  return Math.min(inFlight / FEW, throughput)
}

function surgeFrom(inFlight: number): number {
  return Math.max(inFlight + 1, inFlight / DIP_SHARE)
}
