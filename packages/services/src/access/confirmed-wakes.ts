// Anybody can write a token and give it away, so being its owner does not mean having agreed to its `wakes` and
// `links` (rule Z12).

import { type PreviousToken, type TokenRecord, writesOf } from '../model/token.ts'
import { listWoken } from '../tokens/token-links.ts'
import type { Entitlements } from './entitlements.ts'

/**
 * Returns false if the list comes from a former owner, and only the editor has written the token since. An editor cannot
 * change the list, so a change of owner is the only way in which a stranger can supply one.
 */
export function isWakesConfirmed(record: PreviousToken, entitlements: Entitlements): boolean {
  if (listWoken(record).length === 0) return true
  const writes = writesOf(record)
  for (const [index, { owner, 'last-update-user': user, 'wakes-confirmed': mark }] of writes.entries()) {
    if (mark !== undefined) return mark
    const before = writes[index + 1]
    if (before === undefined || user === undefined || user === owner || entitlements.mayAdminister(user)) return true
    if (user === before.owner) return false
    // Any other writer but the editor was an administrator at that time.
    if (user !== before.editor) return true
  }
  return true
}

/** Stores the verdict in a new write, because the history is short, and an editor could push the evidence out of it. */
export function markWakes(record: TokenRecord, isConfirmed: boolean, entitlements: Entitlements): TokenRecord {
  const isClear = listWoken(record).length === 0 || (isConfirmed && isWakesConfirmed(record, entitlements))
  return isClear ? record : { ...record, 'wakes-confirmed': isConfirmed }
}
