import type { Millis } from '@waiter/base'
import type { PolicyName, ScaleDecision, ScaleLabel } from '@waiter/scaling'

export const DECISIONS_MAX = 100

/** A scaling decision with its time on the leader's clock. Its reason is formatted only when it is read or stored. */
export class LoggedDecision {
  readonly atMs: Millis
  readonly policy: PolicyName
  readonly from: number
  readonly to: number
  readonly target: number
  readonly label: ScaleLabel
  /** The reason of the rule that keeps the instances, whatever the policy wants. */
  readonly hold: string | undefined
  #source: ScaleDecision | string

  constructor(decision: ScaleDecision, policy: PolicyName, atMs: Millis, hold?: string) {
    this.hold = hold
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

  /** Formats the reason and drops the original decision, because the text takes less memory. */
  render(): string {
    if (typeof this.#source !== 'string') this.#source = this.#source.reason
    return this.#source
  }
}

/** The recent scaling decisions of one service. */
export class DecisionLog {
  #changes: readonly LoggedDecision[] = []
  #last: LoggedDecision | undefined

  /** The newest decision, even if it changed nothing. */
  get last(): LoggedDecision | undefined {
    return this.#last
  }

  add(decision: LoggedDecision): void {
    const last = this.#last
    this.#last = decision
    // The policy repeats a decision until it has been applied, so log it only once.
    const isRepeated = last !== undefined && last.to === decision.to && last.label === decision.label
    if (decision.from === decision.to || isRepeated) return
    decision.render()
    // `push` would reserve room for 17 decisions, and most services have two.
    this.#changes = [...this.#changes, decision].slice(-DECISIONS_MAX)
  }

  /** The decisions that changed the number of instances, oldest first. */
  list(): readonly LoggedDecision[] {
    return this.#changes
  }
}
