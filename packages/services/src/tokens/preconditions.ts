import type { TokenError } from './token.ts'
import { tokenError } from './token-name.ts'

/** What a request wants of the version that it meets, as it came (RFC 9110 §13.1). */
export interface Preconditions {
  readonly ifMatch?: string | undefined
  readonly ifNoneMatch?: string | undefined
}

/** The token that a request is about. */
export interface ConditionTarget {
  readonly token: string
  /** Of the stored record; undefined: there is none. */
  readonly etag: string | undefined
  /** Does a client find it? A deleted token has a version, but is not there. */
  readonly isPresent: boolean
}

/** Waiter writes its etags without quotes, as its first clients expect them, and takes them with and without. */
const TAG = /(W\/)?(?:"([^"]*)"|([^\s",]+))/g

/** Why a request must not be carried out; undefined: it may. */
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

/** Does the client have this version already? Versions count as equal whether it calls them weak or not. */
export function isNamed(ifNoneMatch: string, etag: string | undefined): boolean {
  return ifNoneMatch.trim() === '*' || tagsOf(ifNoneMatch).some(({ tag }) => tag === etag)
}

function isMatched(ifMatch: string, { etag, isPresent }: Pick<ConditionTarget, 'etag' | 'isPresent'>): boolean {
  const wanted = ifMatch.trim()
  // The original's command line says so that it has seen no such token.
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
