import { sessionIdleSecsOf } from '@waiter/services'
import type { BoundFacts } from './bound-facts.ts'

type Facts = Pick<BoundFacts, 'effective' | 'superseded' | 'isWithdrawn' | 'hasOnlyDeletedTokens'>

/** Returns for how long an idle session keeps its instance, or undefined if no session can reach the service. */
export function lastingSessionSecsOf({
  effective,
  superseded,
  isWithdrawn,
  hasOnlyDeletedTokens,
}: Facts): number | undefined {
  const haveEnded = isWithdrawn || hasOnlyDeletedTokens || superseded?.isRolledBack || superseded?.isBeyondSessions
  return haveEnded ? undefined : sessionIdleSecsOf(effective)
}
