import type { JWTPayload } from 'jose'
import { decodeJwt } from 'jose/jwt/decode'
import { BoundedMap } from '@waiter/base'
import { bearerTokenOf } from './bearer-tokens.ts'
import type { KeySet } from './key-set.ts'
import type { VerifyToken } from './verify-token.ts'

/** Services have tokens of their own, which come with every request. */
const REMEMBERED_MAX = 10_000
/** Longer ones are verified each time: what is remembered takes some 20 MB at most. */
const REMEMBERED_CHARS_MAX = 2_048

export interface OwnTokensOptions {
  readonly verify: VerifyToken
  readonly isIssuer: (issuer: unknown) => boolean
  /** Does anything here answer under this host name? Tokens are for one host. */
  readonly isServedHost: (host: string) => boolean
  readonly keys: Pick<KeySet, 'generation'>
}

/**
 * Tells the web tokens that prove something to Waiter from those that a service made for itself. The former must reach no
 * service: it could show them to Waiter, or to another service.
 */
export class OwnTokens {
  readonly #options: OwnTokensOptions
  readonly #remembered = new BoundedMap<string, boolean>(REMEMBERED_MAX)
  #generation = -1

  constructor(options: OwnTokensOptions) {
    this.#options = options
  }

  /** Could it be one, by its own words? */
  claimsToBeOurs(token: string, host: string): boolean {
    return this.#audiencesOf(token, host).length > 0
  }

  /**
   * Would Waiter believe it, now or at another time, on any of its hosts?
   *
   * @param host to which it was sent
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
    // Without its key this cannot be decided. The next request tries again.
    const isSettled = verdict.ok || !isOurs
    if (isSettled && authorization.length <= REMEMBERED_CHARS_MAX) this.#remembered.set(authorization, isOurs)
    return isOurs
  }

  /** The hosts of ours that it says it is for; none for a token of another issuer. */
  #audiencesOf(token: string, host: string): readonly string[] {
    const { isIssuer, isServedHost } = this.#options
    let claims: JWTPayload
    try {
      claims = decodeJwt(token)
    } catch {
      return []
    }
    if (!isIssuer(claims.iss)) return []
    return [claims.aud ?? []].flat().filter(one => typeof one === 'string' && (one === host || isServedHost(one)))
  }
}
