/**
 * Leaves _instant_ answers, such as cache hits, out of the figures of a route whose other requests do the work (rule H1).
 * They pass no bottleneck, so they would hide the queue of those requests.
 */
import { clamp } from '../policies/decision.ts'
import { LATENCY_OFFSET_SECONDS, type RouteWork } from './observation.ts'
import { Rate } from './rate.ts'
import { FEW, HARMLESS_SECONDS, MEMORY_SECONDS, MOMENT_SECONDS, NONE, SLOW } from './tuning.ts'

/** The shares are those of about this many answers. */
const REMEMBERED_ANSWERS = 100
/** Other answers count only between two instant ones that are this close. A queue that delays all requests leaves a longer gap. */
const GAP_SECONDS = 1
/** Instant answers are left out from the first share of other answers, and until the second. Fewer are a long tail of `healthy`. */
const OTHER_SHARE = { begins: 0.25, ends: 0.12 }
/** The other answers must take this many times as long, also when they are averaged over all answers. */
const SLOWER = 3
/** A new instance of the host `noisy` takes up to this long for an answer that is otherwise instant. */
const DELAYED_SECONDS = 0.1

interface Answers {
  count: number
  logSeconds: number
}

interface RouteState {
  /** The logarithm of the base latency. */
  readonly base: number
  /** True while a limit drains a queue, which gives instant answers among slow ones on any quick route. */
  readonly isSteered: boolean
  /** True if answers are late or missing. Otherwise, answers below the base may mean that the base is too high. */
  readonly isStruggling: boolean
}

export class Instants {
  areLeftOut = false
  /** The answers that the last observation has left out, and their recent rate. */
  leftOut = 0
  readonly leftOutRate: Rate = new Rate()
  readonly #instant: Answers = { count: 0, logSeconds: 0 }
  readonly #other: Answers = { count: 0, logSeconds: 0 }
  /** These sums cover the time and the other answers since the last instant answer. */
  #since = { seconds: NONE, count: 0, logSeconds: 0 }
  /** The recent requests, and the instant answers among them. Unlike other answers, these do not become fewer in a queue. */
  #sent = { count: 0, instants: 0 }
  /** A decision that was handed over holds for a while, because the instant answers of a backlog come first. */
  #keptSeconds = 0

  /** The recent answers that the route's figures cover. */
  get kept(): Readonly<Answers> {
    return this.areLeftOut ? this.#other : this.#instant
  }

  get otherShare(): number {
    const ofAnswers = this.#other.count / (this.#other.count + this.#instant.count)
    // A flood gives few answers to the other requests. So each request that has got no instant answer counts as one of them.
    return Math.max(ofAnswers, (this.#since.seconds === 0 && 1 - this.#sent.instants / this.#sent.count) || 0)
  }

  /** Goes on as an earlier learner has decided. What was counted so far is from the middle of a trouble. */
  recall(areLeftOut: boolean): void {
    this.areLeftOut = areLeftOut
    this.#keptSeconds = MEMORY_SECONDS
    for (const sum of [this.#instant, this.#other]) add(sum, 0, 0, 0)
  }

  /** Returns the work that counts. */
  observe(reported: RouteWork, seconds: number, route: RouteState): RouteWork {
    const work = this.areLeftOut ? includeDelayed(reported, route) : reported
    this.#count(work, seconds)
    this.#keptSeconds -= seconds
    this.areLeftOut = this.areLeftOut ? !this.#haveOthersGone() : !route.isSteered && this.#doOthersWork()
    this.leftOut = this.areLeftOut ? work.instants : 0
    this.leftOutRate.add(this.leftOut, seconds, 1)
    if (!this.areLeftOut) return reported
    const { instants } = work
    return {
      ...work,
      arrivals: work.arrivals - instants,
      sends: work.sends - instants,
      answers: work.answers - instants,
      logSeconds: work.logSeconds - work.instantLogSeconds,
      quickestSeconds: work.quickestOtherSeconds,
    }
  }

  #count({ sends, answers, logSeconds, instants, instantLogSeconds }: RouteWork, seconds: number): void {
    const [since, sent, keptSends] = [this.#since, this.#sent, Math.exp(-sends / REMEMBERED_ANSWERS)]
    this.#sent = { count: keptSends * sent.count + sends, instants: keptSends * sent.instants + instants }
    since.seconds += seconds
    since.count += answers - instants
    since.logSeconds += logSeconds - instantLogSeconds
    if (instants > 0) this.#since = { seconds: 0, count: 0, logSeconds: 0 }
    const kept = Math.exp(-answers / REMEMBERED_ANSWERS)
    const isBetween = instants > 0 && since.seconds <= GAP_SECONDS
    add(this.#instant, kept, instants, instantLogSeconds)
    add(this.#other, kept, isBetween ? since.count : 0, isBetween ? since.logSeconds : 0)
  }

  #doOthersWork(): boolean {
    const [instant, other, { otherShare }] = [this.#instant, this.#other, this]
    if (instant.count < FEW / 2 || other.count < FEW || otherShare <= OTHER_SHARE.begins) return false
    // Longer requests are long polls or `slow-calls`, whose latency says nothing about a queue.
    return secondsOf(other) < MOMENT_SECONDS && otherShare * secondsOf(other) > SLOWER * secondsOf(instant)
  }

  #haveOthersGone(): boolean {
    const { count, instants } = this.#sent
    return this.#keptSeconds <= 0 && this.#instant.count >= FEW / 2 && instants >= (1 - OTHER_SHARE.ends) * count
  }
}

/** Counts answers as instant if they are far quicker than the base latency of the others. They would pull it down. */
function includeDelayed(work: RouteWork, { base, isStruggling }: RouteState): RouteWork {
  const { answers, logSeconds, instants, instantLogSeconds, quickestOtherSeconds } = work
  const baseSeconds = Math.exp(base)
  const border = clamp(Math.min(DELAYED_SECONDS, baseSeconds / SLOW), HARMLESS_SECONDS, baseSeconds / FEW)
  if (quickestOtherSeconds + LATENCY_OFFSET_SECONDS >= border) return work
  const others = { count: answers - instants, logSeconds: logSeconds - instantLogSeconds }
  const mean = secondsOf(others)
  if (mean < border) return { ...work, instants: answers, instantLogSeconds: logSeconds, quickestOtherSeconds: NONE }
  // The estimate assumes that each delayed answer took as long as the quickest one, and each other took the base latency.
  const quickest = Math.log(quickestOtherSeconds + LATENCY_OFFSET_SECONDS)
  const isMixed = baseSeconds > HARMLESS_SECONDS && (isStruggling || quickestOtherSeconds < DELAYED_SECONDS)
  const share = isMixed ? (base - Math.log(mean)) / (base - quickest) : 0
  const delayed = clamp(0, others.count - 1, Math.round(share * others.count))
  add(others, 1, -delayed, -delayed * quickest)
  return {
    ...work,
    instants: instants + delayed,
    instantLogSeconds: instantLogSeconds + delayed * quickest,
    quickestOtherSeconds: secondsOf(others) - LATENCY_OFFSET_SECONDS,
  }
}

function add(sum: Answers, kept: number, count: number, logSeconds: number): void {
  sum.count = kept * sum.count + count
  sum.logSeconds = kept * sum.logSeconds + logSeconds
}

function secondsOf({ count, logSeconds }: Answers): number {
  return Math.exp(logSeconds / count)
}
