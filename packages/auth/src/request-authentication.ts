import type { Exchange } from '@waiter/proxy'
import { type Credential, isFromBrowser, type WaiterHeaders } from '@waiter/services'
import { AUTH_COOKIE, type AuthCookies } from './auth-cookies.ts'
import type { Authentication, Authenticator, Known } from './authenticator.ts'
import type { HeaderPair } from './http/header-value.ts'
import type { IdentityProvider } from './identity-provider.ts'
import type { RequestError } from './request-error.ts'
import { bearerTokenOf, type Target } from './web-token/bearer-tokens.ts'

/** Returns the answer to a request whose connection is unfit for a login. */
export type ConnectionCheck = (exchange: Exchange) => RequestError | undefined

/**
 * The path prefix at which clients poll for the result of an asynchronous request. Routers forward these paths to
 * services.
 */
const ASYNC_PATH = '/waiter-async/'

/** Authenticates a request: first by its explicit credential, then by its cookie, then by the remaining methods. */
export class RequestAuthentication {
  readonly #cookies: AuthCookies
  readonly #refuseConnection: ConnectionCheck | undefined
  #authenticator: Authenticator
  /** The provider of web tokens and logins, if there is one. */
  readonly identityProvider: IdentityProvider | undefined

  constructor(
    cookies: AuthCookies,
    authenticator: Authenticator,
    identityProvider?: IdentityProvider,
    refuseConnection?: ConnectionCheck,
  ) {
    this.#refuseConnection = refuseConnection
    this.#cookies = cookies
    this.#authenticator = authenticator
    this.identityProvider = identityProvider
  }

  /** Uses another authenticator from the next request on, and checks login cookies again. */
  replaceAuthenticator(authenticator: Authenticator): void {
    this.#authenticator = authenticator
    this.#cookies.forgetOpened()
  }

  get isOneUser(): boolean {
    return this.#authenticator.onlyPrincipal !== null
  }

  /** The single user in `one-user` mode, otherwise null. */
  get onlyPrincipal(): string | null {
    return this.#authenticator.onlyPrincipal
  }

  /** Headers that carry credentials. They never reach a backend. */
  get privateHeaders(): readonly string[] {
    return this.#authenticator.privateHeaders
  }

  /** @param target the requested service, or undefined for Waiter's API */
  authenticate(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    target: Target,
  ): Authentication | Promise<Authentication> {
    if (headers?.has('authentication')) return NO_SUCH_HEADER
    if (this.isOneUser) return this.#authenticateOneUser(exchange, headers, target)
    const known = this.#readCookie(exchange)
    if (known === undefined || this.#refuseConnection?.(exchange) !== undefined)
      return this.anew(exchange, headers, target)
    const authorization = exchange.head.get('authorization')
    if (authorization === undefined || bearerTokenOf(authorization) === undefined)
      return this.#readShown(exchange, known)
    // A bearer token takes precedence over the login cookie, unless it is meant for the backend and not for Waiter.
    const isForService = target !== undefined || exchange.head.path.startsWith(ASYNC_PATH)
    const holds = !isForService || this.holdsCredential(authorization, exchange.head.host)
    const choose = (isOurs: boolean) =>
      isOurs ? this.anew(exchange, headers, target) : this.#readShown(exchange, known)
    return typeof holds === 'boolean' ? choose(holds) : holds.then(choose)
  }

  /**
   * Authenticates a request in `one-user` mode. The login cookie then changes only the reported authentication method,
   * so it is read only for API calls and debug requests.
   */
  #authenticateOneUser(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    target: Target,
  ): Authentication | Promise<Authentication> {
    const outcome = this.#authenticator.authenticate(exchange, headers)
    if (target !== undefined && !headers?.has('debug')) return outcome
    if (outcome instanceof Promise || outcome.kind === 'refused') return outcome
    const byCookie = this.#readCookie(exchange)
    return byCookie?.identity.principal === outcome.identity.principal ? byCookie : outcome
  }

  /**
   * Authenticates a request that has a login cookie. If it also carries an explicit credential, such as an API key, of
   * a different user, that credential wins, because the cookie may belong to the browser's previous user.
   */
  #readShown(exchange: Exchange, byCookie: Known): Authentication {
    const shown = this.#authenticator.readShown?.(exchange)
    const isSame = shown?.kind === 'known' && shown.identity.principal === byCookie.identity.principal
    return shown === undefined || isSame ? byCookie : shown
  }

  /**
   * Whether this `authorization` header contains a credential that Waiter would accept from any client on any of its
   * hosts. Such a credential must not be forwarded to a service.
   *
   * @param host the host to which the request was sent
   */
  holdsCredential(authorization: string, host: string): boolean | Promise<boolean> {
    if (this.#authenticator.holdsCredential(authorization)) return true
    return this.identityProvider?.ownTokens.isOurs(authorization, host) ?? false
  }

  /**
   * Classifies the request's credential. `judgeNaming` uses the class to decide whether the request may name a service
   * other than the one that its host name resolves to.
   */
  credentialOf(exchange: Exchange): Credential {
    const { hasKeys = false } = this.#authenticator
    if (hasKeys && this.#authenticator.readShown?.(exchange) !== undefined)
      return /^bearer /i.test(exchange.head.get('authorization') ?? '') ? 'bearer-key' : 'key'
    const cookie = this.#readCookie(exchange)
    if (cookie?.cookieHost !== undefined) return 'host-cookie'
    return hasKeys && cookie !== undefined ? 'key' : 'other'
  }

  /** The user of the request's cookie. */
  byCookie(exchange: Exchange): Known | undefined {
    if (!this.isOneUser && this.#refuseConnection?.(exchange) !== undefined) return undefined
    return bearerTokenOf(exchange.head.get('authorization')) === undefined ? this.#readCookie(exchange) : undefined
  }

  #readCookie({ head }: Exchange): Known | undefined {
    const cookie = head.get('cookie')
    // Skip cookie parsing unless the header mentions Waiter's login cookie, because most requests carry only the
    // application's cookies.
    return cookie === undefined || !cookie.includes(AUTH_COOKIE) ? undefined : this.#cookies.read(cookie, head.host)
  }

  /**
   * Authenticates a request afresh, ignoring its login cookie, which may be about to expire.
   *
   * @param returnTo the path and query to return to after a login; defaults to those of the request
   */
  anew(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    target: Target,
    returnTo?: string,
  ): Authentication | Promise<Authentication> {
    const error = this.isOneUser ? undefined : this.#refuseConnection?.(exchange)
    if (error !== undefined) return { kind: 'refused', error }
    const next = (): Authentication | Promise<Authentication> => this.#authenticator.authenticate(exchange, headers)
    return this.identityProvider === undefined
      ? next()
      : this.identityProvider.authenticate({ exchange, headers, target, returnTo }, next)
  }

  /**
   * Returns `set-cookie` fields for a user who has just authenticated, or none if the user did so by a cookie or JWT.
   */
  cookiesFor(known: Known, exchange: Exchange, isHttps: boolean): readonly HeaderPair[] {
    return known.proof === undefined
      ? []
      : this.#cookies.issue(known.identity, known.proof, isHttps, browserHostOf(exchange))
  }

  /** Like `cookiesFor`, but always issues a new value with the full lifetime. */
  renewCookies(known: Known, exchange: Exchange, isHttps: boolean): readonly HeaderPair[] {
    if (known.proof !== undefined) this.#cookies.forgetIssued(known.identity, known.proof, browserHostOf(exchange))
    return this.cookiesFor(known, exchange, isHttps)
  }
}

/** Returns the request's host if it comes from a browser or accepts HTML, otherwise undefined. */
function browserHostOf({ head }: Exchange): string | undefined {
  return isFromBrowser(head) || (head.get('accept') ?? '').includes('text/html') ? head.host : undefined
}

const NO_SUCH_HEADER: Authentication = {
  kind: 'refused',
  error: {
    status: 400,
    message: 'An authentication parameter is not supported for on-the-fly headers',
    errorClass: 'waiter.ServiceMisconfigured',
  },
}
