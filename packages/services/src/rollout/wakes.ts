// A token holds the tokens in its `wakes` and `links` while it is in use (rules Z9 to Z12).

import { isWakesConfirmed } from '../access/confirmed-wakes.ts'
import type { Entitlements } from '../access/entitlements.ts'
import type { TokenRecord } from '../model/token.ts'
import { findVersion, isOpenVersion } from '../tokens/addressed-version.ts'
import { listWoken, readTarget } from '../tokens/token-links.ts'

export const HELD_TOKENS_MAX = 64

/** `linked` stands for any reason if only a link names the token, because links have warnings of their own. */
export type SkipReason = 'linked' | 'missing' | 'maintenance' | 'other-owner' | 'too-many'

export interface HeldTokens {
  /** The nearest ones come first. The root is not among them. A link to a tag holds the tag's address. */
  readonly held: ReadonlySet<string>
  /** The listed tokens that are not held. Their own lists are not read. */
  readonly skipped: ReadonlyMap<string, SkipReason>
  /** The root or held tokens whose lists do not count, because they come from a former owner. */
  readonly unconfirmed: readonly string[]
}

/** Finds the tokens that a root reaches through `wakes` and `links`. Only a write of the root or of a named token changes the result. */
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
    const token = findNamed(lister, findLive)
    if (token !== undefined && !isWakesConfirmed(token, entitlements)) {
      unconfirmed.push(lister)
      continue
    }
    for (const name of listWoken(token)) {
      if (reached.has(name) || skipped.has(name)) continue
      const reason =
        findSkipReason(findNamed(name, findLive), owner) ?? (reached.size > HELD_TOKENS_MAX ? 'too-many' : undefined)
      if (reason === undefined) reached.add(name)
      else skipped.set(name, token?.wakes?.includes(name) ? reason : 'linked')
    }
  }
  reached.delete(root)
  return { held: reached, skipped, unconfirmed }
}

/** Finds a token. For the address of an open tag, it has the links of that version. */
function findNamed(name: string, findLive: (name: string) => TokenRecord | undefined): TokenRecord | undefined {
  const { callee, tag } = readTarget(name)
  const named = findLive(name)
  if (named !== undefined || tag === undefined) return named
  const record = findLive(callee)
  const version = record && findVersion(record, tag)
  return record && version && isOpenVersion(version) ? { ...record, links: version.write.links ?? {} } : undefined
}

function findSkipReason(token: TokenRecord | undefined, owner: string | undefined): SkipReason | undefined {
  if (token === undefined) return 'missing'
  if (token.owner !== owner) return 'other-owner'
  return token.maintenance === undefined ? undefined : 'maintenance'
}
