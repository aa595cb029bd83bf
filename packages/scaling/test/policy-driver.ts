import type { PolicyInput, PolicyOutcome, ScaleSpec, ScalingPolicy } from '@waiter/scaling'
import { SPEC } from './simulate.ts'

/** Calls a policy as a leader does. Instances are healthy from the next decision on. */
export class PolicyDriver<Memory> {
  spec: ScaleSpec
  now = 0
  instances = 0
  outstanding = 0
  last: PolicyOutcome<Memory> | undefined
  readonly changes: { at: number; to: number; reason: string }[] = []
  readonly #policy: ScalingPolicy<Memory>

  constructor(policy: ScalingPolicy<Memory>, spec: Partial<ScaleSpec> = {}) {
    this.#policy = policy
    this.spec = { ...SPEC, minInstances: 0, ...spec }
  }

  inputAfter(seconds: number, outstanding: number, healthy = this.instances): PolicyInput<Memory> {
    const requested = this.instances
    return {
      spec: this.spec,
      snapshot: { outstanding, healthy, requested, scheduled: requested, expiredHealthy: 0, expiredUnhealthy: 0 },
      memory: this.last?.memory,
      elapsedSeconds: seconds,
    }
  }

  /** One decision after `seconds`, at whose end the load changes. */
  step(seconds: number, outstanding: number, more: Partial<PolicyInput<Memory>> = {}): PolicyOutcome<Memory> {
    this.last = this.#policy.decide({ ...this.inputAfter(seconds, outstanding), ...more })
    const { decision } = this.last
    this.now += seconds
    this.outstanding = outstanding
    this.instances = decision.scaleTo
    if (decision.amount !== 0) this.changes.push({ at: this.now, to: decision.scaleTo, reason: decision.reason })
    return this.last
  }

  /** Changes the load and keeps it for `seconds`. Decides only when the policy asks for it, or every `every` seconds. */
  hold(outstanding: number, seconds: number, every = Number.POSITIVE_INFINITY): this {
    let { nextSeconds } = this.step(0, outstanding)
    for (let left = seconds; left > 0;) {
      const step = Math.min(left, every, Math.max(0.001, nextSeconds))
      nextSeconds = this.step(step, outstanding).nextSeconds
      left -= step
    }
    return this
  }
}
