// A token holds the tokens in its `wakes` while it is in use (rules Z9 to Z12).

import { isWakesConfirmed } from '../access/confirmed-wakes.ts'
import type { Entitlements } from '../access/entitlements.ts'
import type { TokenRecord } from '../model/token.ts'

export const HELD_TOKENS_MAX = 64

export type SkipReason = 'missing' | 'maintenance' | 'other-owner' | 'too-many'

export interface HeldTokens {
  /** The nearest ones come first. The root is not among them. */
  readonly held: ReadonlySet<string>
  /** The listed tokens that are not held. Their own lists are not read. */
  readonly skipped: ReadonlyMap<string, SkipReason>
  /** The root or held tokens whose lists do not count, because they come from a former owner. */
  readonly unconfirmed: readonly string[]
}

/** Finds the tokens that a root reaches through `wakes`. Only a write of the root or of a named token changes the result. */
export function findHeldTokens(
  root: string,
  findLive: (name: string) => TokenRecord | undefined,
  entitlements: Entitlements,
): HeldTokens {
  const owner = findLive(root)?.owner
  const reached = new Set([root])
  const skipped = new Map<string, SkipReason>()
  const unconfirmed: string[] = []
  for (const lister of reached) {
    const token = findLive(lister)
    if (token !== undefined && !isWakesConfirmed(token, entitlements)) {
      unconfirmed.push(lister)
      continue
    }
    for (const name of token?.wakes ?? []) {
      if (reached.has(name) || skipped.has(name)) continue
      const reason = findSkipReason(findLive(name), owner) ?? (reached.size > HELD_TOKENS_MAX ? 'too-many' : undefined)
      if (reason === undefined) reached.add(name)
      else skipped.set(name, reason)
    }
  }
  reached.delete(root)
  return { held: reached, skipped, unconfirmed }
}

function findSkipReason(token: TokenRecord | undefined, owner: string | undefined): SkipReason | undefined {
  if (token === undefined) return 'missing'
  if (token.owner !== owner) return 'other-owner'
  return token.maintenance === undefined ? undefined : 'maintenance'
}
