/** Watches for the times in which a service gives too few answers for a sample: silences and stalls (rules H9, H10). */
import { Backoff } from './backoff.ts'
import type { Observation } from './observation.ts'
import type { ServiceModel } from './service-model.ts'

/** Instances are silent if they answer nothing for this long, and for twice the usual time of a request. */
const SILENCE_SECONDS = 0.5
/** The steps of a silence come at doubling times. After this many, a service with known times pauses for longer. */
const QUICK_STEPS = 3
const LATE_STEP_FACTOR = 4
/** Clients are being lost if at least this many leave an instance in a second, and about as many as are answered. */
const LOST_MIN = 2
const LOST_PENDING_SHARE = 0.1
const LOST_ANSWER_SHARE = 0.7
/** No client gives up sooner than this. */
const PATIENCE_SECONDS_MIN = 0.5

/** A time in which instances answer nothing before their clients leave. */
export interface Stall {
  /** The healthy instances at the last answer. */
  readonly instances: number
  readonly retries: Backoff
}

export class Pulse {
  /** The answers, and the clients that left an instance, in about the last second. */
  answers = 0
  dropped = 0
  /** The steps that the present silence has led to. */
  steps = 0
  stall: Stall | undefined
  stalledAt: number = Number.NEGATIVE_INFINITY
  readonly #model: ServiceModel
  #answerSeconds = 0
  #silentSince = 0
  #instancesBefore = 1

  constructor(model: ServiceModel) {
    this.#model = model
  }

  /** The mean time of the latest answers, or 0. */
  get seconds(): number {
    return this.answers > 0 ? this.#answerSeconds / this.answers : 0
  }

  /** @param wasServing true if an instance was healthy at the last observation */
  observe({ seconds, work, pending, waiting, healthy }: Observation, wasServing: boolean, now: number): void {
    const kept = Math.exp(-seconds)
    this.answers = kept * this.answers + work.answers
    this.#answerSeconds = kept * this.#answerSeconds + work.answerSeconds
    this.dropped = kept * this.dropped + work.dropped
    const isFlowing = work.answers > 0 || pending + waiting === 0
    if (isFlowing) {
      this.steps = 0
      this.stall = undefined
      this.#instancesBefore = Math.max(1, healthy)
    }
    if (isFlowing || waiting === 0 || healthy === 0 || !wasServing) this.#silentSince = now
    if (this.stall !== undefined) this.stalledAt = now
  }

  /** Returns true if many clients leave instances that answer late or not at all. */
  isLosing({ pending, healthy }: Observation): boolean {
    const lostMin = Math.max(LOST_MIN, LOST_PENDING_SHARE * pending, LOST_ANSWER_SHARE * this.answers)
    const isSlow = this.answers < 1 || this.seconds > Math.max(PATIENCE_SECONDS_MIN, 2 * this.#model.baseSeconds)
    return healthy > 0 && this.dropped >= lostMin && isSlow
  }

  /** Returns false if the clients that leave have spent their patience in the queue, and not at an instance. */
  hadTime({ pending }: Observation): boolean {
    return pending / this.dropped > 2 * (this.#model.last?.time ?? 0)
  }

  /** Begins a stall unless answers still come. It ends with the next answer. */
  suspectStall(now: number): void {
    if (this.answers >= 1 || this.stall !== undefined) return
    this.stall = { instances: this.#instancesBefore, retries: new Backoff() }
    this.stall.retries.postpone(now)
    this.stalledAt = now
  }

  /** Returns true if the silence has lasted long enough for a further step. */
  takeStep(isLimited: boolean, now: number): boolean {
    const { baseSeconds, hasBase, last } = this.#model
    const usual = hasBase ? Math.max(baseSeconds, last?.time ?? 0, this.seconds) : 0
    const first = Math.max(isLimited ? 2 * SILENCE_SECONDS : SILENCE_SECONDS, 2 * usual)
    const lateness = hasBase && this.steps >= QUICK_STEPS ? LATE_STEP_FACTOR : 1
    if (this.stall !== undefined || now < this.#silentSince + first * 2 ** this.steps * lateness) return false
    this.steps += 1
    return true
  }
}
