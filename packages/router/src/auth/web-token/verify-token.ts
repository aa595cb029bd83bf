import { err, ok, type Result } from '@waiter/base'
import type { JWTPayload } from 'jose'
import * as errors from 'jose/errors'
import { jwtVerify } from 'jose/jwt/verify'
import type { KeySet, TokenAlgorithm } from './key-set.ts'
import { type Claims, compile, createUserNaming, type UserName, type UserNameRules } from './user-name.ts'

/** A longer token is refused: it would not fit into the heads of requests to backends either. */
export const TOKEN_CHARS_MAX = 8_192
/** What `typ` says when a token is no particular one. Then it may as well say nothing (RFC 7519 §5.1). */
const PLAIN_TYPE = 'application/jwt'
const MS_PER_S = 1_000

/** What a web token must say to be believed. */
export interface TokenRules extends UserNameRules {
  /** Issuers, as they are. */
  readonly issuers: readonly string[]
  /** Patterns that an issuer may match as a whole. */
  readonly issuerPatterns: readonly string[]
  readonly algorithms: readonly TokenAlgorithm[]
  /** `typ` of its header. */
  readonly tokenType: string
  /** A token that lasts longer from now on is refused. */
  readonly expiryMsMax: number
  /** Clocks may differ by so much. */
  readonly clockSkewMs: number
}

export interface VerifyOptions {
  /** One of them must be the token's. */
  readonly audience: string | readonly string[]
  /** Tokens with a `scope` are for something else, unless the service takes them. */
  readonly mayBeScoped: boolean
  /** It is the ID token of an OpenID login. */
  readonly login?: LoginOfToken
}

export interface LoginOfToken {
  readonly clientId: string
  /** The token repeats it. */
  readonly nonce: string
  /** Fetches further claims, if the token does not name the user. */
  readonly findClaims: (subject: string) => Promise<Claims | undefined>
}

/** A token that is believed. */
export interface VerifiedToken {
  readonly principal: string
  readonly token: string
  readonly expiresAtMs: number
}

/** Why a token is not believed; 403: it is a good one, but not for this. */
export interface TokenRefusal {
  readonly status: 401 | 403
  readonly reason: string
  /** The same token may be believed at another time. */
  readonly isForNow?: boolean
}

export type VerifyToken = (token: string, options: VerifyOptions) => Promise<Result<VerifiedToken, TokenRefusal>>

/** @throws RangeError for a pattern that is none; the configuration is checked before */
export function createTokenVerifier(
  rules: TokenRules,
  keys: Pick<KeySet, 'find'>,
  nowMs: () => number = Date.now,
): VerifyToken {
  const isIssuer = createIssuerTest(rules)
  const nameUser = createUserNaming(rules)
  const isType = createTypeTest(rules.tokenType)

  const findName = async (claims: Claims, subject: string, login: LoginOfToken | undefined): Promise<UserName> => {
    const name = nameUser(claims)
    if (name.kind !== 'unnamed' || !name.isIncomplete || login === undefined) return name
    const more = await login.findClaims(subject)
    return more === undefined ? name : nameUser(more)
  }

  return async (token, { audience, mayBeScoped, login }) => {
    if (token.length > TOKEN_CHARS_MAX) return refuse('the token is too long')
    let claims: JWTPayload
    let type: unknown
    try {
      const verified = await jwtVerify(token, header => findKey(keys, header), {
        algorithms: [...rules.algorithms],
        audience: typeof audience === 'string' ? audience : [...audience],
        clockTolerance: rules.clockSkewMs / MS_PER_S,
        currentDate: new Date(nowMs()),
        requiredClaims: ['exp', 'iss', 'sub'],
      })
      claims = verified.payload
      type = verified.protectedHeader.typ
    } catch (error) {
      return refuse(reasonOf(error), isForNow(error))
    }
    if (!isType(type, login !== undefined)) return refuse('the token is of another type')
    if (!isIssuer(claims.iss)) return refuse('the issuer of the token is not known')
    const expiresAtMs = Number(claims.exp) * MS_PER_S
    if (expiresAtMs > nowMs() + rules.expiryMsMax + rules.clockSkewMs) return refuse('the token lasts too long', true)
    if (typeof claims.sub !== 'string' || claims.sub.trim() === '') return refuse('the token has no subject')
    const fault = login === undefined ? undefined : findLoginFault(claims, login)
    if (fault !== undefined) return refuse(fault)
    const name = await findName(claims, claims.sub, login)
    if (name.kind === 'unnamed') return refuse(`the token names no user: ${name.reason}`)
    if (Object.hasOwn(claims, 'scope') && !mayBeScoped)
      return err({ status: 403, reason: 'Tokens with a scope are not accepted here' })
    return ok({ principal: name.principal, token, expiresAtMs })
  }
}

/** Why a token does not belong to a login; undefined: it does. */
function findLoginFault(
  claims: JWTPayload,
  { nonce, clientId }: { readonly nonce: string; readonly clientId: string },
): string | undefined {
  if (claims['nonce'] !== nonce) return 'the token is not of this login'
  // OpenID Connect Core §3.1.3.7: several clients may be its audience, one has asked for it.
  const wasGivenToAnother = claims['azp'] !== undefined && claims['azp'] !== clientId
  return wasGivenToAnother ? 'the token was given to another client' : undefined
}

/** Is it a token of the type that is wanted? ID tokens are plain ones, whatever type other tokens have. */
function createTypeTest(wanted: string): (type: unknown, isIdToken: boolean) => boolean {
  const full = fullType(wanted)
  return (type = PLAIN_TYPE, isIdToken) =>
    typeof type === 'string' && (fullType(type) === full || (isIdToken && fullType(type) === PLAIN_TYPE))
}

/** `application/` may be left out (RFC 7515 §4.1.9). */
function fullType(type: string): string {
  const lower = type.toLowerCase()
  return lower.includes('/') ? lower : `application/${lower}`
}

/** Is it an issuer whose tokens are believed? */
export function createIssuerTest(rules: Pick<TokenRules, 'issuers' | 'issuerPatterns'>): (issuer: unknown) => boolean {
  const issuers = new Set(rules.issuers)
  const patterns = rules.issuerPatterns.map(compile)
  return issuer =>
    typeof issuer === 'string' && (issuers.has(issuer) || patterns.some(pattern => pattern.matches(issuer)))
}

class UnknownKey extends Error {}

async function findKey(keys: Pick<KeySet, 'find'>, header: { readonly kid?: unknown; readonly alg?: unknown }) {
  const { kid, alg } = header
  const key = typeof kid === 'string' && typeof alg === 'string' ? await keys.find(kid, alg) : undefined
  if (key === undefined) throw new UnknownKey()
  return key
}

/** In our own words: what a library says of hostile input belongs into no answer. */
function reasonOf(error: unknown): string {
  if (error instanceof UnknownKey) return 'the key of the token is not known'
  if (error instanceof errors.JWTExpired) return 'the token has expired'
  if (error instanceof errors.JOSEAlgNotAllowed) return 'the algorithm of the token is not accepted'
  if (error instanceof errors.JWSSignatureVerificationFailed) return 'the signature of the token is wrong'
  if (error instanceof errors.JWTClaimValidationFailed) return REASON_BY_CLAIM.get(error.claim) ?? 'a claim is wrong'
  return 'the token is malformed'
}

/** Its time has not come, or the key that it was signed with could not be fetched. */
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
