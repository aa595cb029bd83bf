import type { TokenError } from '../model/token.ts'
import { tokenError } from '../tokens/token-name.ts'

/** A request's unparsed conditional headers (RFC 9110 §13.1). */
export interface Preconditions {
  readonly ifMatch?: string | undefined
  readonly ifNoneMatch?: string | undefined
}

/** The token that a request is about. */
export interface ConditionTarget {
  readonly token: string
  /** The etag of the stored record, or undefined if there is none. */
  readonly etag: string | undefined
  /** True if clients can read the token. A deleted token has an etag, but is not present. */
  readonly isPresent: boolean
}

/** Matches an etag with or without quotes. Waiter sends etags without quotes, as clients of the original Waiter expect. */
const TAG = /(W\/)?(?:"([^"]*)"|([^\s",]+))/g

/** Returns the error for a failed precondition, or undefined if all are met. */
export function findUnmetCondition(
  { ifMatch, ifNoneMatch }: Preconditions,
  { token, etag, isPresent }: ConditionTarget,
): TokenError | undefined {
  if (ifMatch !== undefined && !isMatched(ifMatch, { etag, isPresent }))
    return tokenError(412, 'Cannot modify stale token', {
      'provided-version': ifMatch.slice(0, 128),
      'existing-version': etag ?? null,
      token,
    })
  if (ifNoneMatch === undefined || !isPresent || !isNamed(ifNoneMatch, etag)) return undefined
  return tokenError(412, `Token ${token} exists in a version that if-none-match excludes`, {
    'provided-version': ifNoneMatch.slice(0, 128),
    'existing-version': etag ?? null,
    token,
  })
}

/** Returns true if `If-None-Match` lists this etag, using weak comparison. */
export function isNamed(ifNoneMatch: string, etag: string | undefined): boolean {
  return ifNoneMatch.trim() === '*' || tagsOf(ifNoneMatch).some(({ tag }) => tag === etag)
}

function isMatched(ifMatch: string, { etag, isPresent }: Pick<ConditionTarget, 'etag' | 'isPresent'>): boolean {
  const wanted = ifMatch.trim()
  // The original Waiter's CLI sends an empty value to mean that the token must not exist.
  if (wanted === '') return !isPresent
  if (wanted === '*') return isPresent
  return tagsOf(wanted).some(({ tag, isWeak }) => !isWeak && tag === etag)
}

function tagsOf(list: string): readonly { readonly tag: string; readonly isWeak: boolean }[] {
  return [...list.matchAll(TAG)].map(([, weak, quoted, bare]) => ({
    tag: quoted ?? bare ?? '',
    isWeak: weak !== undefined,
  }))
}
