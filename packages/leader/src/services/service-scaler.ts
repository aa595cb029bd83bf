import type { Millis } from '@waiter/base'
import {
  type Heads,
  POLICIES,
  type PolicyInput,
  type PolicyName,
  type ScaleDecision,
  type ScaleSnapshot,
  type ScaleSpec,
  type Traffic,
  WarmUp,
} from '@waiter/scaling'
import { type ScalingChoice, WAITER_SCALING } from '@waiter/services'
import { CLOCK_SKEW_MS, startSecondsOf, type TrackedInstance } from './tracked-instance.ts'

export type Restored = (NonNullable<PolicyInput<unknown>['restored']> & { readonly warmUp?: unknown }) | undefined

/** Holds the scaling policy of one service and the policy's state between decisions. */
export class ServiceScaler {
  /** When the policy's next decision is due if nothing changes. */
  nextDecisionMs: Millis = Number.POSITIVE_INFINITY
  /** True if the service was scaling up to take over from another version at the last decision. */
  wasTakingOver = false
  /** The highest number of instances that the service may have, as of the last decision. */
  instanceLimit: number = Number.POSITIVE_INFINITY
  /** True if the rule `reserve` or `scale-out` has set the number of instances at the last decision. */
  isAtReserve = false
  /** Why the service was created, if no request has asked for it. */
  startCause: string | undefined
  lastStartSeconds: number | undefined
  readonly warmUp: WarmUp = new WarmUp()
  #choice: ScalingChoice | undefined
  #memory: unknown
  #restored: Restored
  #decidedAtMs: Millis
  readonly #createdAtMs: Millis
  #starts = 0
  #startSecondsSum = 0

  constructor(nowMs: Millis) {
    this.#createdAtMs = nowMs
    this.#decidedAtMs = nowMs
  }

  get choice(): ScalingChoice {
    return this.#choice ?? WAITER_SCALING
  }

  get policyName(): PolicyName {
    return this.choice.policy
  }

  /**
   * True once the service's scaling policy has been chosen, which happens when the leader knows the service's tokens.
   */
  get isChosen(): boolean {
    return this.#choice !== undefined
  }

  /** True if the policy has neither state nor restored history for the service. */
  get isBlank(): boolean {
    return this.#memory === undefined && this.#restored === undefined
  }

  /** True if the policy plans to start or stop an instance later, and the user has not set `idle-timeout-mins`. */
  get hasPlan(): boolean {
    return !this.choice.hasIdleTimeout && this.nextDecisionMs !== Number.POSITIVE_INFINITY
  }

  choose(choice: ScalingChoice, nowMs: Millis): void {
    if (choice.policy !== this.policyName) this.restart(undefined, nowMs)
    this.#choice = choice
  }

  /** Resets the policy's state, so that the next decision starts from the requested instance count. */
  restart(restored: Restored, nowMs: Millis): void {
    this.#memory = undefined
    this.#restored = restored
    this.warmUp.recall(restored?.warmUp)
    this.#decidedAtMs = nowMs
  }

  /** Returns the policy's learned values, which are stored for the next leader. */
  learned(): readonly number[] | undefined {
    return this.#memory === undefined ? undefined : POLICIES[this.policyName].learned?.(this.#memory)
  }

  /**
   * Records how long an instance took to become healthy. Instances that started before this leader began to manage the
   * service are ignored.
   */
  noteStarted(record: TrackedInstance): void {
    if (record.healthyAtMs === null || record.startedAtMs < this.#createdAtMs - CLOCK_SKEW_MS) return
    this.lastStartSeconds = startSecondsOf(record)
    this.#startSecondsSum += this.lastStartSeconds
    this.#starts += 1
  }

  /** Tells `warmUp` of the answers since the last decision. Call it before each `decide`. */
  noteHeads(heads: Heads, healthy: number, nowMs: Millis): void {
    this.warmUp.observe({ ...heads, healthy, seconds: this.secondsSinceDecision(nowMs), hasStarted: this.#starts > 0 })
  }

  secondsSinceDecision(nowMs: Millis): number {
    return (nowMs - this.#decidedAtMs) / 1_000
  }

  decide(spec: ScaleSpec, snapshot: ScaleSnapshot, traffic: Traffic | undefined, nowMs: Millis): ScaleDecision {
    const { decision, memory, nextSeconds } = POLICIES[this.policyName].decide({
      spec,
      snapshot,
      // The state of the `waiter` policy is its smoothed target, which starts at the requested count.
      memory: this.#memory ?? (this.policyName === 'waiter' ? snapshot.requested : undefined),
      elapsedSeconds: this.secondsSinceDecision(nowMs),
      traffic,
      startSeconds: this.#starts === 0 ? undefined : this.#startSecondsSum / this.#starts,
      warmUpSeconds: this.warmUp.seconds,
      restored: this.#restored,
    })
    this.#memory = memory
    this.#restored = undefined
    this.#decidedAtMs = nowMs
    this.#starts = 0
    this.#startSecondsSum = 0
    this.nextDecisionMs = nowMs + nextSeconds * 1_000
    return decision
  }
}
