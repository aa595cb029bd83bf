import type { Millis } from '@waiter/base'
import {
  POLICIES,
  type PolicyInput,
  type PolicyName,
  type ScaleDecision,
  type ScaleSnapshot,
  type ScaleSpec,
  type Traffic,
} from '@waiter/scaling'
import { type ScalingChoice, WAITER_SCALING } from '@waiter/services'
import type { TrackedInstance } from './tracked-instance.ts'

/** The clocks of hosts may differ from the leader's by this much. */
const CLOCK_SKEW_MS = 1_000

export type Restored = PolicyInput<unknown>['restored']

/** The scaling policy of one service, with what it keeps between decisions. */
export class ServiceScaler {
  /** A router has announced a request that has not come yet. One instance runs until this time. */
  expectsRequestUntilMs: Millis = 0
  /** When the policy wants to decide again if nothing changes. */
  nextDecisionMs: Millis = Number.POSITIVE_INFINITY
  /** The service grows in order to take over from another version. */
  isTakingOver = false
  lastStartSeconds: number | undefined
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

  /** False until the leader knows the service's tokens. */
  get isChosen(): boolean {
    return this.#choice !== undefined
  }

  /** The policy knows nothing about the service yet. */
  get isBlank(): boolean {
    return this.#memory === undefined && this.#restored === undefined
  }

  /** The policy will start or stop an instance later, and no `idle-timeout-mins` of the user overrules it. */
  get hasPlan(): boolean {
    return !this.choice.hasIdleTimeout && this.nextDecisionMs !== Number.POSITIVE_INFINITY
  }

  choose(choice: ScalingChoice, nowMs: Millis): void {
    if (choice.policy !== this.policyName) this.restart(undefined, nowMs)
    this.#choice = choice
  }

  /** The next decision starts from the instances that are requested then. */
  restart(restored: Restored, nowMs: Millis): void {
    this.#memory = undefined
    this.#restored = restored
    this.#decidedAtMs = nowMs
  }

  /** Returns the policy's learned values, which are stored for the next leader. */
  learned(): readonly number[] | undefined {
    return this.#memory === undefined ? undefined : POLICIES[this.policyName].learned?.(this.#memory)
  }

  /** Measures the start of an instance that has become healthy. An adopted one may have been healthy for days. */
  noteStarted({ startedAtMs, reported }: TrackedInstance): void {
    if (reported.healthyAtMs === null || startedAtMs < this.#createdAtMs - CLOCK_SKEW_MS) return
    this.lastStartSeconds = Math.max(0, reported.healthyAtMs - reported.startedAtMs) / 1_000
    this.#startSecondsSum += this.lastStartSeconds
    this.#starts += 1
  }

  decide(spec: ScaleSpec, snapshot: ScaleSnapshot, traffic: Traffic | undefined, nowMs: Millis): ScaleDecision {
    const { decision, memory, nextSeconds } = POLICIES[this.policyName].decide({
      spec,
      snapshot,
      // The memory of `waiter` is its smoothed target.
      memory: this.#memory ?? (this.policyName === 'waiter' ? snapshot.requested : undefined),
      elapsedSeconds: (nowMs - this.#decidedAtMs) / 1_000,
      traffic,
      startSeconds: this.#starts === 0 ? undefined : this.#startSecondsSum / this.#starts,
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
