import { attempt, BoundedMap } from '@waiter/base'
import { decodeJwt } from 'jose/jwt/decode'
import { bearerTokenOf } from './bearer-tokens.ts'
import type { KeySet } from './key-set.ts'
import type { VerifyToken } from './verify-token.ts'

/**
 * The size of the cache that records whether a JWT is for Waiter. Clients repeat the same JWT with every request, even
 * if it is meant for a backend.
 */
const REMEMBERED_MAX = 10_000
/** Longer tokens are verified each time, which limits the cache to about 20 MB. */
const REMEMBERED_CHARS_MAX = 2_048

export interface OwnTokensOptions {
  readonly verify: VerifyToken
  readonly isIssuer: (issuer: unknown) => boolean
  /** Checks whether Waiter serves this host name. Each token is issued for one host. */
  readonly isServedHost: (host: string) => boolean
  readonly keys: Pick<KeySet, 'generation'>
}

/**
 * Distinguishes JWTs that authenticate to Waiter from JWTs that are meant for a backend. The former must not reach a
 * backend, which could replay them to Waiter or to another service.
 */
export class OwnTokens {
  readonly #options: OwnTokensOptions
  readonly #remembered = new BoundedMap<string, boolean>(REMEMBERED_MAX)
  #generation = -1

  constructor(options: OwnTokensOptions) {
    this.#options = options
  }

  /** Checks whether the token's unverified claims make it a token for Waiter. */
  claimsToBeOurs(token: string, host: string): boolean {
    return this.#audiencesOf(token, host).length > 0
  }

  /**
   * Checks whether Waiter would accept the token, now or at another time, on any of its hosts.
   *
   * @param host the host to which it was sent
   */
  isOurs(authorization: string, host: string): boolean | Promise<boolean> {
    const token = bearerTokenOf(authorization)
    if (token === undefined) return false
    const { generation } = this.#options.keys
    if (this.#generation !== generation) this.#remembered.clear()
    this.#generation = generation
    const earlier = this.#remembered.get(authorization)
    if (earlier !== undefined) return earlier
    const audiences = this.#audiencesOf(token, host)
    return audiences.length === 0 ? false : this.#verify(authorization, token, audiences)
  }

  async #verify(authorization: string, token: string, audience: readonly string[]): Promise<boolean> {
    const verdict = await this.#options.verify(token, { audience, mayBeScoped: true })
    const isOurs = verdict.ok || verdict.error.isForNow === true
    // Do not cache the result if the signing key was unavailable. The next request verifies the token again.
    const isSettled = verdict.ok || !isOurs
    if (isSettled && authorization.length <= REMEMBERED_CHARS_MAX) this.#remembered.set(authorization, isOurs)
    return isOurs
  }

  /** Returns the token's claimed audiences that Waiter serves, or none if it names another issuer. Verifies nothing. */
  #audiencesOf(token: string, host: string): readonly string[] {
    const { isIssuer, isServedHost } = this.#options
    const claims = attempt(() => decodeJwt(token))
    if (claims === undefined || !isIssuer(claims.iss)) return []
    return [claims.aud ?? []].flat().filter(one => typeof one === 'string' && (one === host || isServedHost(one)))
  }
}
