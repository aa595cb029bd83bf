import { err, MS_PER_SECOND, ok, type Result } from '@waiter/base'
import type { JWTPayload } from 'jose'
import * as errors from 'jose/errors'
import { jwtVerify } from 'jose/jwt/verify'
import type { TokenAlgorithm } from './algorithms.ts'
import type { KeySet } from './key-set.ts'
import { compile, createUserNamings, type UserNameRules } from './user-name.ts'

/** Longer bearer tokens are rejected, because they would not fit in the headers of requests to backends. */
export const TOKEN_CHARS_MAX = 8_192
/** The `typ` of a generic JWT. Such a token may also omit `typ` (RFC 7519 §5.1). */
const PLAIN_TYPE = 'application/jwt'

/** The rules that a web token must meet to be accepted. */
export interface TokenRules extends UserNameRules {
  /** Accepted issuers, matched exactly. */
  readonly issuers: readonly string[]
  /** Patterns that an issuer may match as a whole. */
  readonly issuerPatterns: readonly string[]
  readonly algorithms: readonly TokenAlgorithm[]
  /** The required `typ` in the token's header. */
  readonly tokenType: string
  /** A token that expires further in the future than this is refused. */
  readonly expiryMsMax: number
  /** The tolerated clock skew. */
  readonly clockSkewMs: number
}

export interface VerifyOptions {
  /** The token's audience must include one of these. */
  readonly audience: string | readonly string[]
  /** Tokens with a `scope` are meant for another purpose, and are refused unless the service accepts them. */
  readonly mayBeScoped: boolean
}

export interface VerifiedToken {
  readonly principal: string
  readonly token: string
  readonly expiresAtMs: number
}

/** The reason why a token was refused. Status 403 means that it is valid, but not for this request. */
export interface TokenRefusal {
  readonly status: 401 | 403
  readonly reason: string
  /** True if the rejection is temporary, so the same token may be accepted later. */
  readonly isForNow?: boolean
}

export type VerifyToken = (token: string, options: VerifyOptions) => Promise<Result<VerifiedToken, TokenRefusal>>

/**
 * Verifies bearer tokens. Any client can send them, so only the configured rules apply: unlike for the ID tokens of
 * logins, the provider's discovery document does not relax them.
 *
 * @throws RangeError for an invalid pattern; the configuration is checked before
 */
export function createTokenVerifier(
  rules: TokenRules,
  keys: Pick<KeySet, 'find'>,
  nowMs: () => number = Date.now,
): VerifyToken {
  const isIssuer = createIssuerTest(rules)
  const namings = createUserNamings(rules)
  const wantedType = fullType(rules.tokenType)

  return async (token, { audience, mayBeScoped }) => {
    if (token.length > TOKEN_CHARS_MAX) return refuse('the token is too long')
    let claims: JWTPayload
    let type: unknown
    try {
      const verified = await jwtVerify(token, header => findKey(keys, header), {
        algorithms: [...rules.algorithms],
        audience: typeof audience === 'string' ? audience : [...audience],
        clockTolerance: rules.clockSkewMs / MS_PER_SECOND,
        currentDate: new Date(nowMs()),
        requiredClaims: ['exp', 'iss', 'sub'],
      })
      claims = verified.payload
      type = verified.protectedHeader.typ
    } catch (error) {
      return refuse(reasonOf(error), isForNow(error))
    }
    if (!isType(type, wantedType)) return refuse('the token is of another type')
    if (!isIssuer(claims.iss)) return refuse('the issuer of the token is not known')
    const expiresAtMs = Number(claims.exp) * MS_PER_SECOND
    if (expiresAtMs > nowMs() + rules.expiryMsMax + rules.clockSkewMs) return refuse('the token lasts too long', true)
    if (typeof claims.sub !== 'string' || claims.sub.trim() === '') return refuse('the token has no subject')
    const name = namings.map(nameUser => nameUser(claims)).reduce((best, next) => (best.kind === 'named' ? best : next))
    if (name.kind === 'unnamed') return refuse(`the token names no user: ${name.reason}`)
    if (Object.hasOwn(claims, 'scope') && !mayBeScoped)
      return err({ status: 403, reason: 'Tokens with a scope are not accepted here' })
    return ok({ principal: name.principal, token, expiresAtMs })
  }
}

function isType(type: unknown, wanted: string): boolean {
  return type === undefined ? wanted === PLAIN_TYPE : typeof type === 'string' && fullType(type) === wanted
}

/** Expands a `typ` value to a full media type. The `application/` prefix is optional (RFC 7515 §4.1.9). */
export function fullType(type: string): string {
  const lower = type.toLowerCase()
  return lower.includes('/') ? lower : `application/${lower}`
}

/** Builds a check for trusted issuers. */
export function createIssuerTest(rules: Pick<TokenRules, 'issuers' | 'issuerPatterns'>): (issuer: unknown) => boolean {
  const issuers = new Set(rules.issuers)
  const patterns = rules.issuerPatterns.map(compile)
  return issuer =>
    typeof issuer === 'string' && (issuers.has(issuer) || patterns.some(pattern => pattern.matches(issuer)))
}

export class UnknownKey extends Error {}

async function findKey(keys: Pick<KeySet, 'find'>, header: { readonly kid?: unknown; readonly alg?: unknown }) {
  const { kid, alg } = header
  const key = typeof kid === 'string' && typeof alg === 'string' ? await keys.find(kid, alg) : undefined
  if (key === undefined) throw new UnknownKey()
  return key
}

/**
 * Explains why a JWT failed verification. The texts are fixed, because the library's message about hostile input must
 * not appear in a response.
 */
export function reasonOf(error: unknown): string {
  if (error instanceof UnknownKey) return 'the key of the token is not known'
  if (error instanceof errors.JWTExpired) return 'the token has expired'
  if (error instanceof errors.JOSEAlgNotAllowed) return 'the algorithm of the token is not accepted'
  if (error instanceof errors.JWSSignatureVerificationFailed) return 'the signature of the token is wrong'
  if (error instanceof errors.JWTClaimValidationFailed) return REASON_BY_CLAIM.get(error.claim) ?? 'a claim is wrong'
  return 'the token is malformed'
}

/** Checks for a temporary failure: the token is not valid yet, or its signing key could not be fetched. */
function isForNow(error: unknown): boolean {
  return error instanceof UnknownKey || (error instanceof errors.JWTClaimValidationFailed && error.claim === 'nbf')
}

const REASON_BY_CLAIM: ReadonlyMap<string, string> = new Map([
  ['aud', 'the token is for another host'],
  ['exp', 'the token does not say when it expires'],
  ['iss', 'the issuer of the token is not known'],
  ['nbf', 'the token is not valid yet'],
  ['sub', 'the token has no subject'],
])

function refuse(reason: string, isForNow = false): Result<never, TokenRefusal> {
  return err({ status: 401, reason, isForNow })
}
