import { BoundedMap } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { type Discovery, isDescriptionHeader, type WaiterHeaders } from '@waiter/services'
import type { Authentication } from '../authenticator.ts'
import type { IdentityFactory } from '../client/identity.ts'
import type { KeySet } from './key-set.ts'
import type { VerifiedToken, VerifyToken } from './verify-token.ts'

const SCHEME = 'bearer '
/** The size of the cache of verified JWTs. With it, authenticating a returning client takes one map lookup. */
const REMEMBERED_MAX = 4_000
/** Longer tokens are not cached, which limits the cache to about 25 MB. */
const REMEMBERED_CHARS_MAX = 2_048
/**
 * The Waiter API paths that accept a JWT issued for a service's host name, on that host. These paths concern only that
 * service.
 */
const ABOUT_OWN_SERVICE =
  /^\/(?:app-name|service-id|waiter-ping|waiter-auth|waiter-interstitial\/.*|waiter-async\/.*|\.well-known\/.*)$/

/** Extracts a JWT (three parts separated by dots) from an `authorization` header. */
export function bearerTokenOf(authorization: string | undefined): string | undefined {
  // Avoid a regular expression: tokens are long, and it would scan each character several times.
  if (authorization === undefined || authorization.slice(0, SCHEME.length).toLowerCase() !== SCHEME) return undefined
  const token = authorization.slice(SCHEME.length).trim()
  const first = token.indexOf('.')
  const second = token.indexOf('.', first + 1)
  const hasThreeParts = first > 0 && second > first + 1 && second < token.length - 1
  if (!hasThreeParts || token.indexOf('.', second + 1) >= 0) return undefined
  return token.includes(' ') || token.includes('\t') ? undefined : token
}

/** A cached verification result, with the context in which it is valid. */
interface Remembered {
  readonly token: string
  readonly host: string
  readonly mayBeScoped: boolean
  readonly known: Extract<Authentication, { kind: 'known' }>
}

export interface BearerOptions {
  readonly isForApi: boolean
  readonly isForServices: boolean
  /** Send the bearer challenge even to clients that presented no token. */
  readonly isChallengeAlways: boolean
  readonly verify: VerifyToken
  readonly keys: Pick<KeySet, 'generation'>
  readonly createIdentity: IdentityFactory
  readonly isHttps: (exchange: Exchange) => boolean
  readonly isWaiterHost: (host: string) => boolean
  /** Checks, without verification, whether the token claims to be from the provider and for one of our hosts. */
  readonly claimsToBeOurs: (token: string, host: string) => boolean
  readonly nowMs: () => number
}

/** The requested service, or undefined for Waiter's API. */
export type Target = Discovery | undefined

/**
 * Authenticates users by a JWT from an identity provider. A JWT is valid for one host, over https. On a service's own
 * host it is valid only for that service: the service sees the JWT, and must not be able to use it to act as the user
 * elsewhere.
 */
export class BearerTokens {
  readonly #options: BearerOptions
  /** Verified tokens, keyed by the raw `authorization` header. */
  readonly #remembered = new BoundedMap<string, Remembered>(REMEMBERED_MAX)
  #generation = -1

  constructor(options: BearerOptions) {
    this.#options = options
  }

  /** Authenticates a request by its bearer JWT. `next` is the authentication method to fall back to. */
  authenticate(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    target: Target,
    next: () => Authentication | Promise<Authentication>,
  ): Authentication | Promise<Authentication> {
    const { isForApi, isForServices, isChallengeAlways } = this.#options
    const { head } = exchange
    if (!(target === undefined ? isForApi : isForServices)) return next()
    const authorization = head.get('authorization')
    const earlier = this.#recall(authorization)
    const token = earlier?.token ?? bearerTokenOf(authorization)
    if (authorization === undefined || token === undefined)
      return isChallengeAlways ? challenge(next(), head.host) : next()
    if (!this.#options.isHttps(exchange)) {
      // Over plain http, refuse a JWT for Waiter. A JWT that is meant for the backend passes to the next authentication
      // method.
      const isForeign = target !== undefined && !this.#options.claimsToBeOurs(token, head.host)
      return isForeign ? challenge(next(), head.host, FOREIGN) : forbidden('Must use HTTPS connection')
    }
    if (head.host === '') return forbidden('Host header is missing')
    if (!this.#isOwnUse(exchange, headers, target)) return forbidden(NOT_OWN_USE)
    const mayBeScoped = target?.template.metadata?.['accept-scoped-token'] === 'true'
    const isKnown =
      earlier?.host === head.host &&
      earlier.mayBeScoped === mayBeScoped &&
      earlier.known.expiresAtMs > this.#options.nowMs()
    return isKnown ? earlier.known : this.#check({ authorization, token, host: head.host, mayBeScoped }, next)
  }

  #isOwnUse({ head }: Exchange, headers: WaiterHeaders | undefined, target: Target): boolean {
    if (this.#options.isWaiterHost(head.host)) return true
    if (headers !== undefined && [...headers.keys()].some(name => name === 'token' || isDescriptionHeader(name)))
      return false
    return target !== undefined || ABOUT_OWN_SERVICE.test(head.path)
  }

  #recall(authorization: string | undefined): Remembered | undefined {
    const { generation } = this.#options.keys
    if (this.#generation !== generation) {
      // The key set has changed, so clear the cache: a key may have been revoked.
      this.#remembered.clear()
      this.#generation = generation
    }
    return authorization === undefined ? undefined : this.#remembered.get(authorization)
  }

  async #check(
    asked: { readonly authorization: string } & Omit<Remembered, 'known'>,
    next: () => Authentication | Promise<Authentication>,
  ): Promise<Authentication> {
    const { authorization, token, host, mayBeScoped } = asked
    const { generation } = this.#options.keys
    const verdict = await this.#options.verify(token, { audience: host, mayBeScoped })
    if (verdict.ok) {
      const known = this.#knownOf(verdict.value)
      // Do not cache the result if the keys changed during verification.
      if (authorization.length <= REMEMBERED_CHARS_MAX && generation === this.#options.keys.generation)
        this.#remembered.set(authorization, { token, host, mayBeScoped, known })
      return known
    }
    const { status, reason } = verdict.error
    return status === 403 ? forbidden(reason) : challenge(await next(), host, reason)
  }

  #knownOf({ principal, token, expiresAtMs }: VerifiedToken): Remembered['known'] {
    return { kind: 'known', identity: this.#options.createIdentity(principal, 'jwt', token), expiresAtMs }
  }
}

const NOT_OWN_USE =
  'A bearer token for the host of a service counts for that service only: use a name of Waiter itself, and a token for it'

const FOREIGN = 'the token is not of the identity provider, or for another host'

function forbidden(message: string): Authentication {
  return { kind: 'refused', error: { status: 403, message } }
}

/** Adds a bearer challenge to a 401, with the reason why the presented token was refused. */
function challenge(
  outcome: Authentication | Promise<Authentication>,
  host: string,
  reason?: string,
): Authentication | Promise<Authentication> {
  if (outcome instanceof Promise) return outcome.then(settled => challenge(settled, host, reason))
  if (outcome.kind !== 'refused' || outcome.error.status !== 401) return outcome
  const { error } = outcome
  const others = (error.headers ?? []).filter(([, value]) => !value.startsWith('Bearer '))
  const problem = reason === undefined ? '' : ', error="invalid_token"'
  return {
    kind: 'refused',
    error: {
      ...error,
      headers: [...others, ['www-authenticate', `Bearer realm="${realmOf(host)}"${problem}`]],
      ...(reason === undefined ? {} : { details: { ...error.details, 'bearer-token': reason } }),
    },
  }
}

/** Makes a host name safe for use in a quoted string. */
function realmOf(host: string): string {
  return host.replaceAll(/[^\w.:[\]-]/g, '')
}
