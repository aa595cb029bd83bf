import { countOf } from '@waiter/base'
import type { ScaleDecision, ScaleLabel, ScaleSnapshot, ScaleSpec } from '../scaling-policy.ts'
import { computeReplacements } from './replacements.ts'

type Explain<Facts> = (facts: Facts, decision: ScaleDecision) => string

/** A scaling decision that stores its inputs, and formats its reason only when it is read. */
export class Decision<Facts extends { readonly wanted: number }> implements ScaleDecision {
  readonly target: number
  readonly scaleTo: number
  readonly amount: number
  readonly label: ScaleLabel
  readonly #facts: Facts
  readonly #explain: Explain<Facts>
  #reason: string | undefined

  constructor(target: number, scaleTo: number, requested: number, facts: Facts, explain: Explain<Facts>) {
    this.target = target
    this.scaleTo = scaleTo
    this.amount = scaleTo - requested
    this.label = labelOf(this.amount)
    this.#facts = facts
    this.#explain = explain
  }

  get wanted(): number {
    return this.#facts.wanted
  }

  /** The log of decisions, the events and the stopped instances all keep this one string. */
  get reason(): string {
    this.#reason ??= this.#explain(this.#facts, this)
    return this.#reason
  }
}

/** Creates a decision that comes from a rule rather than from a policy. */
export function decisionOf(from: number, to: number, reason: string): ScaleDecision {
  return { wanted: to, target: to, scaleTo: to, amount: to - from, label: labelOf(to - from), reason }
}

function labelOf(amount: number): ScaleLabel {
  if (amount === 0) return 'stable'
  return amount > 0 ? 'scale-up' : 'scale-down'
}

/** Applies the service's bounds to the wanted number, and adds replacements for expired instances. */
export function decideWithinBounds<Facts extends { readonly wanted: number }>(
  spec: ScaleSpec,
  snapshot: ScaleSnapshot,
  facts: Facts,
  explain: Explain<Facts>,
): ScaleDecision {
  const target = clamp(spec.minInstances, spec.maxInstances, facts.wanted)
  const replacements = target === 0 ? 0 : computeReplacements(spec, snapshot, target)
  return new Decision(target, target + replacements, snapshot.requested, facts, explain)
}

/** Completes a decision's reason with the bounds and replacements that changed the count, and the resulting action. */
export function conclude(why: string, wanted: number, { target, scaleTo, amount }: ScaleDecision): string {
  const bound = target === wanted ? '' : `; the ${target > wanted ? 'minimum' : 'maximum'} is ${target}`
  const replacements = scaleTo === target ? '' : `; expired instances need ${countOf(scaleTo - target, 'replacement')}`
  // `join` makes one flat string. A template would keep all its pieces in the leader's memory.
  return [why, bound, replacements, `: ${describeAmount(amount)}.`].join('')
}

export function describeAmount(amount: number): string {
  return amount === 0 ? 'no change' : `${amount > 0 ? 'start' : 'stop'} ${Math.abs(amount)}`
}

export function describeSeconds(seconds: number): string {
  if (seconds < 10) return `${Number(seconds.toFixed(seconds < 1 ? 2 : 1))} s`
  if (seconds < 180) return `${Math.round(seconds)} s`
  return seconds < 10_800 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3_600)} h`
}

export function clamp(min: number, max: number, value: number): number {
  return Math.max(min, Math.min(max, value))
}
