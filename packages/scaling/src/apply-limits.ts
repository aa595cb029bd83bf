import type { ScaleDecision } from './scaling-policy.ts'

/** The limits on a single scaling step. */
export interface ScaleLimits {
  /** The limit on the total CPUs of all instances that are starting at the same time. */
  readonly quantumCpus: number
  readonly quantumMemMb: number
  /** The maximum share of idle instances that one decision stops, within (0, 1]. At least one may always be stopped. */
  readonly killsPerDecisionIdleShareMax: number
}

/**
 * One decision stops at most half of the idle instances. So a scale-down of any size takes only a few decisions (one
 * kill a second, as in the original Waiter, takes minutes), and load that returns between two decisions still finds
 * half of the spare instances.
 */
export const DEFAULT_SCALE_LIMITS: ScaleLimits = {
  quantumCpus: 64,
  quantumMemMb: 524_288,
  killsPerDecisionIdleShareMax: 0.5,
}

/** The scaling step that the leader should take for one service now. */
export type ScaleAction =
  | { readonly kind: 'none'; readonly reason: string }
  /** Raises the requested count to `to`. */
  | { readonly kind: 'scale-up'; readonly to: number; readonly reason: string }
  /** Stops `count` instances, which `chooseVictims` selects. */
  | { readonly kind: 'kill'; readonly count: number; readonly reason: string }
  /** Lowers the requested count to `to`. The surplus instances have not started, so none has to be stopped. */
  | { readonly kind: 'lower-request'; readonly to: number; readonly reason: string }

export interface ApplyLimitsInput {
  readonly decision: ScaleDecision
  readonly requested: number
  readonly scheduled: number
  /** The number of running instances without a request, including expired ones. */
  readonly idle: number
  readonly cpus: number
  readonly memMb: number
  readonly limits: ScaleLimits
}

/**
 * Turns a decision into the step that may be taken now (rules L1 to L5).
 *
 * Instances that are requested but not yet scheduled count against the step limit, but do not block further starts.
 */
export function applyLimits(input: ApplyLimitsInput): ScaleAction {
  const { amount, scaleTo } = input.decision
  if (amount > 0) return limitScaleUp(input)
  if (amount === 0) return new NoAction(input.decision)
  const { reason } = input.decision
  const surplus = input.scheduled - scaleTo
  if (surplus <= 0) return { kind: 'lower-request', to: scaleTo, reason }
  const allowed = Math.max(1, Math.ceil(input.idle * input.limits.killsPerDecisionIdleShareMax))
  const count = Math.min(-amount, surplus, allowed)
  return { kind: 'kill', count, reason: count < -amount ? `${reason} Stopping ${count} first.` : reason }
}

/** An empty action. Its reason is formatted lazily, because most decisions change nothing and are never displayed. */
class NoAction {
  readonly kind = 'none'
  readonly #decision: ScaleDecision

  constructor(decision: ScaleDecision) {
    this.#decision = decision
  }

  get reason(): string {
    return this.#decision.reason
  }
}

function limitScaleUp(input: ApplyLimitsInput): ScaleAction {
  const { decision, requested, scheduled, limits } = input
  const quantum = Math.floor(Math.min(limits.quantumCpus / input.cpus, limits.quantumMemMb / input.memMb))
  const missing = Math.max(0, requested - scheduled)
  const allowed = Math.max(1, quantum) - missing
  if (allowed <= 0) {
    return { kind: 'none', reason: `${decision.reason} Waiting: ${missing} requested instances are not scheduled yet.` }
  }
  const step = Math.min(decision.amount, allowed)
  const reason = step < decision.amount ? `${decision.reason} Starting ${step} first.` : decision.reason
  return { kind: 'scale-up', to: requested + step, reason }
}
