import type { Millis } from '@waiter/base'
import type { PolicyName, ScaleDecision, ScaleLabel } from '@waiter/scaling'

export const DECISIONS_MAX = 100

/** A scaling decision with its time, by the leader's clock. Its reason is rendered only when it is read or kept. */
export class LoggedDecision {
  readonly atMs: Millis
  readonly policy: PolicyName
  readonly from: number
  readonly to: number
  readonly target: number
  readonly label: ScaleLabel
  #source: ScaleDecision | string

  constructor(decision: ScaleDecision, policy: PolicyName, atMs: Millis) {
    this.atMs = atMs
    this.policy = policy
    this.from = decision.scaleTo - decision.amount
    this.to = decision.scaleTo
    this.target = decision.target
    this.label = decision.label
    this.#source = decision
  }

  get reason(): string {
    return this.render()
  }

  /** Replaces the policy's numbers by their sentence, which takes less memory. */
  render(): string {
    if (typeof this.#source !== 'string') this.#source = this.#source.reason
    return this.#source
  }
}

/** The recent scaling decisions of one service. */
export class DecisionLog {
  readonly #changes: LoggedDecision[] = []
  #last: LoggedDecision | undefined

  /** The newest decision, even if it changed nothing. */
  get last(): LoggedDecision | undefined {
    return this.#last
  }

  add(decision: LoggedDecision): void {
    const last = this.#last
    this.#last = decision
    // A decision is repeated until it has been carried out.
    const isRepeated = last !== undefined && last.to === decision.to && last.label === decision.label
    if (decision.from === decision.to || isRepeated) return
    decision.render()
    if (this.#changes.push(decision) > DECISIONS_MAX) this.#changes.shift()
  }

  /** The decisions that changed the number of instances, oldest first. */
  list(): readonly LoggedDecision[] {
    return this.#changes
  }
}

/** A decision that the leader makes itself, not a policy. */
export function decisionOf(from: number, to: number, reason: string): ScaleDecision {
  const label = to > from ? 'scale-up' : 'scale-down'
  return { target: to, scaleTo: to, amount: to - from, label: to === from ? 'stable' : label, reason }
}
