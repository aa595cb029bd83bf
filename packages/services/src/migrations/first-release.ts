// The tokens of release 0.1.0 keep the defaults of that release (rules M10, V1 and V2). They are migrated as they are read,
// because the keys cannot be stored: `scaling-policy` is part of a service's id, and any key is part of the etag, by which
// rollouts and references name a write.
import type { ScalingPolicyName } from '../model/parameters.ts'
import type { PreviousToken } from '../model/token.ts'

/** The defaults of 0.1.0, which replace today's for a service of these tokens. */
interface FormerDefaults {
  readonly authorizationMode?: 'waiter' | 'client-or-waiter'
  readonly scalingPolicy?: ScalingPolicyName
}

const NONE: FormerDefaults = {}
const UNCHANGED: FormerDefaults = { authorizationMode: 'waiter', scalingPolicy: 'waiter' }
const UPDATED: FormerDefaults = { authorizationMode: 'client-or-waiter', scalingPolicy: 'waiter' }

export function findFormerDefaults(tokens: readonly PreviousToken[]): FormerDefaults {
  if (tokens.some(isOfFirstRelease)) return UNCHANGED
  return tokens.some(datesFromFirstRelease) ? UPDATED : NONE
}

/**
 * Returns a history that still tells whether release 0.1.0 created the token. If it has lost the writes of that release,
 * an empty write takes their place. Unlike a new field, this marker changes no etag.
 *
 * @param replaced the writes that `history` replaces
 */
export function keepOrigin(
  history: PreviousToken | undefined,
  replaced: PreviousToken | undefined,
): PreviousToken | undefined {
  return datesFromFirstRelease(replaced) ? appendMarker(history) : history
}

/** Release 0.1.0 omitted `deleted`, and all later ones write it. */
function isOfFirstRelease({ deleted }: PreviousToken): boolean {
  return deleted === undefined
}

/** A token counts as new after a deletion. */
function datesFromFirstRelease(record: PreviousToken | undefined): boolean {
  if (record === undefined || record.deleted === true) return false
  return isOfFirstRelease(record) || datesFromFirstRelease(record.previous)
}

function appendMarker(history: PreviousToken | undefined): PreviousToken {
  if (history === undefined) return {}
  return history.deleted === false ? { ...history, previous: appendMarker(history.previous) } : history
}
