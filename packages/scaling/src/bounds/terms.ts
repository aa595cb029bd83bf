import type { Millis } from '@waiter/base'
import type { BoundFacts } from './bound-facts.ts'

/** What one rule demands of the number of instances. */
export interface Terms {
  readonly atLeast?: number | undefined
  readonly atMost?: number | undefined
  /** When the terms change if no fact does. Without it, time alone does not change them. */
  readonly untilMs?: Millis | undefined
  /** One or more sentences for the status and the history of the service. */
  readonly reason: string
  /** A sentence that precedes the reason in a decision, if the reason alone does not explain the count. */
  readonly lead?: string | undefined
}

/**
 * Returns the terms that keep the last instance. An expired instance must go nevertheless, and is then replaced, unless
 * `replaces` is false or the version is superseded. Its jobs and sessions still postpone its stop (`decideStay`).
 */
export function keepLast(
  { replacement, requested, superseded }: BoundFacts,
  { untilMs, reason }: Pick<Terms, 'untilMs' | 'reason'>,
  { replaces }: { readonly replaces: boolean } = { replaces: true },
): Terms {
  const keepsOne = { atLeast: 1, untilMs, reason, lead: requested === 1 ? undefined : 'No request runs.' }
  if (replacement === undefined || replacement === 'healthy') return keepsOne
  if (!replaces || superseded !== undefined) return { untilMs, reason }
  // Stop the surplus first. The replacement starts when one expired instance is left.
  if (requested > 1 && replacement === 'none') return keepsOne
  return { atLeast: 2, untilMs, reason, lead: 'An expired instance is replaced.' }
}
