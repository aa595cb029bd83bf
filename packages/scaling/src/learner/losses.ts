/** Follows the clients that leave one route while an instance has their request. This needs no base latency (rule H2). */
import { clamp } from '../policies/decision.ts'
import { LATENCY_OFFSET_SECONDS, type RouteWork } from './observation.ts'
import { Rate } from './rate.ts'
import { FEW, MANY, MEMORY_SECONDS, MOMENT_SECONDS, NONE, PATIENCE_SECONDS_MAX, SLOW } from './tuning.ts'

/**
 * A route that was slow without a queue may lose clients for up to this long before it is tested again, as `slow-calls`
 * does. The first pauses are shorter, because one verdict about `early-heads` may be wrong.
 */
const EXCUSED_SECONDS = 300
/** In a stall, answered requests take less than this share of the time. They take more in the long tails of `healthy`. */
const ANSWERED_SHARE = 0.1
/** Lost requests are remembered for about this long, which spans the short stalls of a `pool` that is nearly enough. */
const LOST_MEMORY_SECONDS = 60

export class Losses {
  /** The time that the answers of the last observation have taken together. */
  answeredSeconds = 0
  /** For how long the stalls of the present trouble have limited the route. */
  heldSeconds = 0
  /** The clients that have lately left, divided by the arrivals in a second. */
  lostSeconds = 0
  /** The clients that have lately left, less a share of the answers. */
  #lost = 0
  #unstalledSeconds: number = NONE
  #calmSeconds = 0
  #excusedSeconds = 0
  #nextExcuseSeconds: number = MEMORY_SECONDS
  #givenUpSeconds = 0
  readonly #answered = new Rate()
  readonly #busy = new Rate()
  readonly #drops = new Rate()
  /** The requests that end with an error other than a refusal. Routers do not count them, so this is an estimate. */
  readonly #failures = new Rate()
  #inFlight = 0
  #hasAnswered = false
  /** The clients that leave at an instance or in a router. */
  readonly #gone = new Rate()
  readonly #arrivals = new Rate()

  /** The clients that leave in a second. */
  get perSecond(): number {
    return this.#drops.perSecond
  }

  /** True for a while after a stall, whose abandoned work may not have ended. */
  get wasStalled(): boolean {
    return this.#unstalledSeconds < 2 * PATIENCE_SECONDS_MAX
  }

  /** True if a client has lately left an instance. Under a limit of 1, the next one may leave only 10 s later. */
  get hasJustLost(): boolean {
    return this.#calmSeconds < MEMORY_SECONDS + MOMENT_SECONDS
  }

  /**
   * This is `lostSeconds` for a minute after a stall, and otherwise 0, because some clients leave even a route that is
   * well. It stops growing where no rule needs more, so that a handover need not be written again.
   */
  get lostInStallSeconds(): number {
    return this.#unstalledSeconds < LOST_MEMORY_SECONDS ? Math.min(PATIENCE_SECONDS_MAX, this.lostSeconds) : 0
  }

  /** This is `lostSeconds` while many clients go on leaving, and otherwise 0. */
  get losingSeconds(): number {
    return 2 * FEW * this.#gone.perSecond > this.#arrivals.perSecond ? this.lostSeconds : 0
  }

  /** True if the clients that leave are too many for a long tail. */
  areManyBeside(answersPerSecond: number): boolean {
    return this.isLosing && 2 * FEW * this.perSecond > answersPerSecond
  }

  /** True if several clients have lately left. */
  get isLosing(): boolean {
    return this.#lost > FEW / 2
  }

  /** True if the route has lately lost clients although its requests did not queue. */
  get isExcused(): boolean {
    return this.#excusedSeconds > 0
  }

  /** True if instances spend nearly all their time on requests whose clients leave, and not on long polls. */
  get isStalled(): boolean {
    // A route that gives nothing but errors, most of them in time, is broken and not stuck, as in `slow-500s`.
    if (!this.#hasAnswered && this.#failures.perSecond > SLOW * this.#drops.perSecond) return false
    const busy = this.#busy.perSecond
    const isFutile = this.#answered.perSecond < ANSWERED_SHARE * busy
    return (
      this.isLosing && this.#givenUpSeconds <= 0 && isFutile && this.#drops.perSecond * PATIENCE_SECONDS_MAX > busy / 2
    )
  }

  observe(work: RouteWork, seconds: number): void {
    const { answers, dropped, inFlight, logSeconds } = work
    this.answeredSeconds = answers && answers * (Math.exp(logSeconds / answers) - LATENCY_OFFSET_SECONDS)
    this.#answered.add(this.answeredSeconds, seconds, 1)
    this.#busy.add(Math.max(0, work.inFlightSeconds - work.streams * seconds), seconds, 1)
    this.#drops.add(dropped, seconds, FEW - 1)
    const ends = work.sends + this.#inFlight - inFlight
    this.#inFlight = inFlight
    this.#hasAnswered ||= answers > 0
    this.#failures.add(ends - answers - work.refusals - dropped - work.left, seconds, FEW - 1)
    this.#gone.add(dropped + work.left, seconds, 1)
    this.#arrivals.add(work.arrivals, seconds, MEMORY_SECONDS)
    this.lostSeconds *= Math.exp(-seconds / LOST_MEMORY_SECONDS)
    // The clients of one wave leave together, as those of `waves` do after a slow start. That is one event.
    const most = Math.max(1 / 2, SLOW * seconds)
    this.lostSeconds += Math.min(most, (dropped + work.left) / Math.max(1, this.#arrivals.perSecond))
    this.#excusedSeconds -= seconds
    this.#givenUpSeconds -= seconds
    const lost = this.#lost * Math.exp((-2 * seconds) / MEMORY_SECONDS) + dropped - answers / (2 * MANY)
    this.#lost = clamp(0, 2 * FEW + inFlight, lost)
    this.#unstalledSeconds = this.isStalled ? 0 : this.#unstalledSeconds + seconds
    this.#calmSeconds = dropped > 0 ? 0 : this.#calmSeconds + seconds
    if (this.#calmSeconds > PATIENCE_SECONDS_MAX) this.heldSeconds = 0
  }

  /** Goes on with the losses of a stall that an earlier learner has seen. */
  recall(lostSeconds: number): void {
    if (lostSeconds === 0) return
    this.lostSeconds = Math.max(this.lostSeconds, lostSeconds)
    this.#unstalledSeconds = Math.min(this.#unstalledSeconds, 2 * PATIENCE_SECONDS_MAX)
  }

  /** Ends a suspicion, because the clients do not leave a queue. */
  excuse(): void {
    if (this.isLosing) {
      if (this.#excusedSeconds < -EXCUSED_SECONDS) this.#nextExcuseSeconds = MEMORY_SECONDS
      this.#excusedSeconds = this.#nextExcuseSeconds
      this.#nextExcuseSeconds = Math.min(EXCUSED_SECONDS, FEW * this.#nextExcuseSeconds)
    }
    this.#lost = 0
  }

  /** Accepts a stall that no limit has cured. */
  giveUp(): void {
    this.heldSeconds = 0
    this.#givenUpSeconds = EXCUSED_SECONDS
    this.#excusedSeconds = EXCUSED_SECONDS
  }

  /** Forgets a stall that has ended. */
  forget(): void {
    this.#lost = 0
  }
}
