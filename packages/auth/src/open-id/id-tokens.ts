import { err, type Logger, MS_PER_SECOND, ok, type Result } from '@waiter/base'
import type { JWTPayload, JWTVerifyOptions } from 'jose'
import { decodeProtectedHeader } from 'jose/decode/protected_header'
import * as errors from 'jose/errors'
import { jwtVerify } from 'jose/jwt/verify'
import { SECRET_ALGORITHMS, TOKEN_ALGORITHMS } from '../web-token/algorithms.ts'
import type { KeySet } from '../web-token/key-set.ts'
import type { ProviderEndpoints } from '../web-token/provider-endpoints.ts'
import { type Claims, createUserNamings, type UserNaming } from '../web-token/user-name.ts'
import {
  createIssuerTest,
  fullType,
  reasonOf,
  type TokenRules,
  UnknownKey,
  type VerifiedToken,
} from '../web-token/verify-token.ts'

const ENCRYPTED_PARTS = 5

export interface IdTokenRules extends TokenRules {
  /**
   * True if the operator has set `algorithms`. The ID tokens of logins must then use one of them too, whichever
   * algorithms the provider's discovery document lists.
   */
  readonly areAlgorithmsChosen?: boolean
}

export interface IdTokenParts {
  readonly keys: Pick<KeySet, 'findAll' | 'refresh'>
  readonly endpoints: Pick<ProviderEndpoints, 'features'>
  readonly clientSecret: string | undefined
  readonly nowMs: () => number
  readonly log: Logger
}

export interface LoginOfToken {
  readonly clientId: string
  /** The nonce that the ID token must contain. */
  readonly nonce: string
  /** Fetches the UserInfo claims. It is called only if the ID token does not identify the user. */
  readonly fetchUserInfo: () => Promise<Claims | string | undefined>
}

/**
 * Verifies the ID token of a login (OpenID Connect Core §3.1.3.7). Waiter has fetched it from the provider itself, so
 * the limits for bearer tokens do not apply: an ID token may be large, expire far in the future, have a `scope`, and
 * lack a `kid`.
 */
export class IdTokens {
  readonly isIssuer: (issuer: unknown) => boolean
  readonly #rules: IdTokenRules
  readonly #parts: IdTokenParts
  readonly #namings: readonly UserNaming[]

  constructor(rules: IdTokenRules, parts: IdTokenParts) {
    this.#rules = rules
    this.#parts = parts
    this.isIssuer = createIssuerTest(rules)
    this.#namings = createUserNamings(rules)
  }

  /** @returns the user, or the reason for a refusal */
  async verify(token: string, login: LoginOfToken): Promise<Result<VerifiedToken, string>> {
    const { endpoints, nowMs } = this.#parts
    const required = { audience: login.clientId, requiredClaims: ['exp', 'iss', 'sub'] }
    const verified = await this.#verifySigned(token, endpoints.features.idTokenAlgorithms, required)
    if (!verified.ok) return verified
    const claims = verified.value
    const fault = this.#findFault(decodeProtectedHeader(token).typ, claims, login)
    if (fault !== undefined) return err(fault)
    const principal = await this.#findName(claims, login)
    if (!principal.ok) return principal
    const expiresAtMs = Math.min(Number(claims.exp) * MS_PER_SECOND, nowMs() + this.#rules.expiryMsMax)
    return ok({ principal: principal.value, token, expiresAtMs })
  }

  #findFault(type: unknown, claims: JWTPayload, { nonce, clientId }: LoginOfToken): string | undefined {
    if (!this.#isIdType(type)) return 'the token is of another type'
    if (!this.isIssuer(claims.iss)) return 'the issuer of the token is not known'
    if (typeof claims.sub !== 'string' || claims.sub.trim() === '') return 'the token has no subject'
    if (claims['nonce'] !== nonce) return 'the token is not of this login'
    // A token may have several audiences, but `azp` names the client that requested it, so `azp` must be this client if
    // it is present.
    return (claims['azp'] ?? clientId) === clientId ? undefined : 'the token was given to another client'
  }

  /**
   * Checks whether a JWT's `typ` header fits an ID token. No `typ` value is reserved for ID tokens. Types such as
   * `logout+jwt` mark other tokens (RFC 8725 §3.11).
   */
  #isIdType(type: unknown = 'JWT'): boolean {
    if (typeof type !== 'string') return false
    const accepted = ['JWT', 'JOSE', 'id_token+jwt', this.#rules.tokenType]
    return accepted.map(fullType).includes(fullType(type))
  }

  async #findName(claims: JWTPayload, login: LoginOfToken): Promise<Result<string, string>> {
    let userInfo: Promise<Claims | undefined> | undefined
    let reason = ''
    for (const nameUser of this.#namings) {
      let name = nameUser(claims)
      if (name.kind === 'unnamed' && name.isIncomplete) {
        userInfo ??= this.#findUserInfo(claims, login)
        name = nameUser((await userInfo) ?? claims)
      }
      if (name.kind === 'named') return ok(name.principal)
      reason = name.reason
    }
    return err(`the token names no user: ${reason}`)
  }

  /** Returns the UserInfo claims, but only if their subject matches that of the ID token (Core §5.3.2). */
  async #findUserInfo(idToken: JWTPayload, { fetchUserInfo, clientId }: LoginOfToken): Promise<Claims | undefined> {
    const { endpoints, log } = this.#parts
    const answer = await fetchUserInfo()
    if (answer === undefined) return undefined
    const info =
      typeof answer === 'string' ? await this.#verifySigned(answer, endpoints.features.userInfoAlgorithms) : ok(answer)
    if (!info.ok) {
      log.warn({ reason: info.error }, 'could not verify the user information from the identity provider; ignoring it')
      return undefined
    }
    const { sub, iss = idToken.iss, aud = clientId } = info.value
    const isForThisLogin = typeof answer !== 'string' || (iss === idToken.iss && [aud].flat().includes(clientId))
    if (sub === idToken.sub && isForThisLogin) return info.value
    log.warn({}, 'the identity provider returned user information for a different subject; ignoring it')
    return undefined
  }

  async #verifySigned(
    token: string,
    offered: readonly string[] | undefined,
    required: JWTVerifyOptions = {},
  ): Promise<Result<JWTPayload, string>> {
    if (token.split('.').length === ENCRYPTED_PARTS)
      return err('the token is encrypted: turn encryption off for this client at the provider')
    const options = {
      ...required,
      algorithms: this.#acceptedAlgorithms(offered ?? []),
      clockTolerance: this.#rules.clockSkewMs / MS_PER_SECOND,
      currentDate: new Date(this.#parts.nowMs()),
    }
    try {
      const claims = await this.#tryKeys(token, options).catch(async (error: unknown) => {
        if (!isWrongKey(error)) throw error
        // Refresh the keys, because the provider may have rotated them. This needs no rate limit: ID tokens come
        // directly from the provider, so clients cannot trigger it with forged ones.
        await this.#parts.keys.refresh()
        return await this.#tryKeys(token, options)
      })
      return ok(claims)
    } catch (error) {
      return err(reasonOf(error))
    }
  }

  #acceptedAlgorithms(offered: readonly string[]): string[] {
    const { algorithms, areAlgorithmsChosen } = this.#rules
    const known = [...TOKEN_ALGORITHMS, ...SECRET_ALGORITHMS.keys()]
    return [...algorithms, ...(areAlgorithmsChosen ? [] : known.filter(name => offered.includes(name)))]
  }

  async #tryKeys(token: string, options: JWTVerifyOptions): Promise<JWTPayload> {
    const { keys, clientSecret } = this.#parts
    const { alg = '', kid } = decodeProtectedHeader(token)
    if (!options.algorithms?.includes(alg)) throw new errors.JOSEAlgNotAllowed()
    const secrets = clientSecret === undefined ? [] : [Buffer.from(clientSecret)]
    let failure: unknown = new UnknownKey()
    for (const key of SECRET_ALGORITHMS.has(alg) ? secrets : keys.findAll(kid, alg)) {
      try {
        return (await jwtVerify(token, key, options)).payload
      } catch (error) {
        if (!isWrongKey(error)) throw error
        failure = error
      }
    }
    throw failure
  }
}

function isWrongKey(error: unknown): boolean {
  return error instanceof UnknownKey || error instanceof errors.JWSSignatureVerificationFailed
}
