/**
 * Limits the instances of one service, and with `auto-tune` its requests in flight (rules H1 to H22). It has no clock
 * and no side effects, so the leader and the simulator run the same code.
 */
import type { CapacityFinding } from '@waiter/services'
import { type GrowthLimit, limitByHosts } from './bound-rules.ts'
import type { Experience, Handover } from './handover.ts'
import { Learner } from './learner.ts'
import type { Observation, RouteLimit } from './observation.ts'
import type { Orders } from './orders.ts'
import { NONE } from './tuning.ts'

/** While a limit is at work, a decision is due at this interval even without news. */
const WATCH_SECONDS = 0.25
/** A reserve fades and ends with time alone, so a decision is due at this interval while there is one. */
const FADE_SECONDS = 1

export class ServiceLearner {
  growthLimit: GrowthLimit | undefined
  /** The requests with which all routers together begin their `SlowStart`. It is undefined while there is none. */
  get slowStart(): number | undefined {
    return this.#orders?.slowStart
  }

  /** True if event streams were seen to hold workers, so that they count against the level. */
  get countsStreams(): boolean {
    return this.#learner?.countsStreams === true
  }
  #learner: Learner | undefined
  #orders: Orders | undefined
  /** This outlasts the learner, which a sleeping service drops. */
  #served = 0

  /** The slots of all instances together, if they are to be fewer than `concurrency-level` gives. */
  get slots(): number {
    return this.#orders?.slots ?? NONE
  }

  /** The most slots of one instance, if they are fewer than that. */
  get slotsEach(): number {
    return this.#orders?.slotsEach ?? NONE
  }

  /** The slots of one instance with which the scaling policy should plan, if they are fewer than that. */
  get level(): number {
    return this.#orders?.level ?? NONE
  }

  /** The least number of instances for a while after clients were lost, or 0. */
  get reserve(): number {
    return this.#orders?.reserve ?? 0
  }

  /** The least number of instances while further ones are being tried or have just helped, or 0. */
  get scaleOut(): number {
    return this.#orders?.scaleOut ?? 0
  }

  /** True if each request should go to the instance with the fewest in flight, and not to the oldest one. */
  get isSpread(): boolean {
    return this.#orders?.isSpread === true
  }

  get routeLimit(): RouteLimit | undefined {
    return this.#orders?.routeLimit
  }

  /** True while the newest requests should go first. */
  get isLosingClients(): boolean {
    return this.#orders?.isLosingClients === true
  }

  /** True while the leader should probe the fullest instance. */
  get isProbing(): boolean {
    return this.#orders?.isProbing === true
  }

  /** True while there is a limit, a test or a reserve, so that each report matters. */
  get isAtWork(): boolean {
    return this.nextSeconds < NONE || this.isProbing
  }

  /** The next observation is due after this time, or when an input changes. */
  get nextSeconds(): number {
    return this.#orders?.isWatching ? WATCH_SECONDS : this.reserve + this.scaleOut > 0 ? FADE_SECONDS : NONE
  }

  get finding(): CapacityFinding {
    return this.#learner?.finding ?? {}
  }

  /** Returns the level, the limit and the reserve that should outlast this leader or this version. */
  get learned(): Handover | undefined {
    return this.#learner?.handover
  }

  /** Returns what should outlast any sleep. That is no level which a leak may have caused. */
  get experience(): Experience {
    const learned = this.#learner?.level.learned
    return {
      ...(!learned?.isByMemory && learned),
      ...(this.#served > 0 && { served: this.#served }),
    }
  }

  /** Begins with what an earlier leader or version has learned. */
  recall(learned: Handover): void {
    this.#served = learned.served ?? this.#served
    this.#learner ??= new Learner()
    this.#learner.recall(learned)
  }

  observe(seen: Observation): void {
    this.#learner = seen.isTuned ? (this.#learner ?? new Learner()) : undefined
    if (this.#learner !== undefined) this.#learner.level.served = Math.max(this.#learner.level.served, this.#served)
    this.#learner?.observe(seen)
    this.#orders = this.#learner?.orders
    this.#served = this.#learner?.level.servedRoughly ?? 0
    // Most services fall asleep without having learned anything, and the learner would be their largest part.
    if (seen.requested + seen.healthy + seen.outstanding === 0 && !this.#learner?.hasLearned) this.#learner = undefined
    const [byHosts, learned] = [limitByHosts(seen), this.#orders?.growthLimit]
    this.growthLimit = learned !== undefined && learned.atMost <= byHosts.atMost ? learned : byHosts
  }
}

/** Returns one instance's part of the slots. The instances with the lowest indexes get the remainder. */
export function slotsOfInstance(slots: number, index: number, instances: number, concurrencyLevel: number): number {
  return Math.max(1, Math.min(concurrencyLevel, Math.ceil((slots - index) / instances)))
}
