import type { Millis } from '@waiter/base'
import type { BoundFacts } from './bound-facts.ts'
import { LAST_INSTANCE_RULES, POLICY_RULES, RULES, type Rule, type SuppliedRule, TOTAL_RULES } from './rules.ts'
import type { Terms } from './terms.ts'

const NEVER = Number.POSITIVE_INFINITY
const RANKS = new Map(RULES.map(({ name }, rank) => [name, rank]))

/** The terms of one rule for one service: at least or at most so many instances, until when, and why. */
export interface Bound {
  readonly rule: string
  /** The position of the rule in `RULES`. A lower rank wins. */
  readonly rank: number
  readonly atLeast: number
  readonly atMost: number
  readonly untilMs: Millis
  readonly reason: string
  readonly lead: string | undefined
}

/** Returns a rule's place in the order of precedence. The strongest rule has the lowest rank. */
export function rankOf(rule: string): number {
  return RANKS.get(rule) ?? RULES.length
}

export function boundOf(rule: SuppliedRule, terms: Terms): Bound {
  return bind(rule, terms)
}

function bind(rule: string, { atLeast = 0, atMost = NEVER, untilMs = NEVER, reason, lead }: Terms): Bound {
  return { rule, rank: rankOf(rule), atLeast, atMost, untilMs, reason, lead }
}

/** Returns the bounds that follow from the facts alone, except those for the last instance. */
export function findBounds(facts: BoundFacts): Bound[] {
  return [...apply(TOTAL_RULES, facts), ...apply(POLICY_RULES, facts)]
}

/** Returns the bounds that keep a last instance which would otherwise stop. */
export function findLastInstanceBounds(facts: BoundFacts): Bound[] {
  const bounds = apply(LAST_INSTANCE_RULES, facts)
  return bounds.length > 0 && facts.hasServed ? bounds : []
}

/** A bound whose time has passed is dropped. */
function apply(rules: readonly Rule[], facts: BoundFacts): Bound[] {
  const bounds: Bound[] = []
  let isKept = false
  for (const rule of rules) {
    const terms: Terms | undefined = rule.find?.(facts, isKept)
    if (terms === undefined || facts.nowMs >= (terms.untilMs ?? NEVER)) continue
    bounds.push(bind(rule.name, terms))
    isKept ||= (terms.atLeast ?? 0) > 0
  }
  return bounds
}
