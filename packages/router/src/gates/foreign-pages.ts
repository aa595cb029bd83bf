import type { HeaderPair, RequestError } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import {
  choosesProgram,
  type Discovery,
  type HostKind,
  isCacheableSelection,
  isFromBrowser,
  isOpenVersion,
  isUntrustedPage,
  judgeNaming,
  matchRoute,
  type Naming,
  type Sender,
  type WaiterHeaders,
  withoutPort,
} from '@waiter/services'
import { routedPathOf } from '../tokens/routed-path.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import type { AccountGate } from './account-gate.ts'
import { findSignOfProxy } from './sign-of-proxy.ts'

/** The error for a browser request from a page that does not belong to Waiter. */
export const FOREIGN_ORIGIN: RequestError = {
  status: 403,
  message: 'Cross-origin request not allowed',
  errorClass: 'waiter.CorsRequestForbidden',
}

/** The error for a privileged request on a host name that belongs to neither Waiter nor a token. */
const FOREIGN_HOST: RequestError = {
  status: 403,
  message:
    "This is answered on Waiter's own host names only (descriptions in x-waiter- headers, tokens by name). If this name serves pages, name the token after the host, or let the proxy rewrite Host. If only programs use it, add the name to `hostname` in Waiter's configuration, or use an address",
  errorClass: 'waiter.CorsRequestForbidden',
}

/**
 * The error for a web page that one token's service has served, and that uses its visitor's login to reach another
 * service.
 */
const PAGE_OF_A_TOKEN: RequestError = {
  status: 403,
  message:
    "On the host of a token, a browser's login is valid for that token only. To describe a service or name another token, use one of Waiter's own host names",
  errorClass: 'waiter.CorsRequestForbidden',
}

/** A cache in front of Waiter would store the answer as a page of the site, and a proxy may publish only this site. */
const OTHER_CODE: RequestError = {
  status: 403,
  message:
    "Under the host name of a token, only that token's own program answers. To name another token or to describe a service, send one of Waiter's own host names in Host",
  errorClass: 'waiter.ServiceForbidden',
}

const REFUSALS = { allowed: undefined, 'page-of-a-token': PAGE_OF_A_TOKEN, 'foreign-name': FOREIGN_HOST } as const

/** Something that only this machine may do without logins, and what to do instead. */
interface LocalRight {
  readonly act: string
  readonly advice: string
}

const MANAGING: LocalRight = { act: 'manage Waiter', advice: 'Call Waiter directly at localhost' }
const OTHER_TOKEN: LocalRight = {
  act: "name another token than the host's own in x-waiter-token",
  advice: 'Send a host name of that token in Host',
}
const CLOSED_VERSION: LocalRight = {
  act: 'call a version that has no open tag',
  advice: 'Open a tag with `waiter tag open`, call the version directly at localhost',
}

/** The values of `sec-fetch-site` that mark a cross-origin browser request. */
const FOREIGN_SITES: ReadonlySet<string> = new Set(['cross-site', 'same-site'])
/** Matches IPv4 and IPv6 addresses. Unlike host names, they are not vulnerable to DNS rebinding. */
const ADDRESS = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:.]+\])$/i

export interface ForeignPagesOptions {
  readonly isWaiterHost: (host: string) => boolean
  /** The machine's host name in lower case. Undefined if that name is configured as one of Waiter's own host names. */
  readonly machineHostname?: string | undefined
  readonly tokens: Pick<TokenReplica, 'find' | 'findByHost' | 'findRoutes' | 'mayHavePages'>
  readonly credentialOf: (exchange: Exchange) => Sender['credential']
  readonly isOneUser: () => boolean
  /** True if nobody logs in, and only this machine may manage Waiter. */
  readonly isLocalOnly: boolean
  /** Present if only some accounts of this machine may manage Waiter. */
  readonly accounts?: Pick<AccountGate, 'refuse'> | undefined
  /** Returns true if pages of this origin may use the API. */
  readonly isAllowedInApi: (exchange: Exchange, origin: string) => boolean
  readonly unsupportedHeaders: readonly string[]
}

/** Determines which web page or program sent a request, and applies the host name rules (`judgeNaming`) to it. */
export class ForeignPages {
  readonly #options: ForeignPagesOptions

  constructor(options: ForeignPagesOptions) {
    this.#options = options
  }

  /**
   * Returns true if the origin is one of Waiter's own. @param authority the host and port that the request was sent to
   */
  isOwnOrigin(origin: string, authority: string): boolean {
    const [, originAuthority, host] = /^https?:\/\/((\[[0-9a-f:.]+\]|[^/:]+)(?::\d+)?)$/i.exec(origin) ?? []
    if (originAuthority === undefined || host === undefined) return false
    if (!this.#options.isWaiterHost(host.toLowerCase())) return false
    return !this.#isOfMachine(host) || originAuthority.toLowerCase() === authority.toLowerCase()
  }

  /** Checks for a host name of this machine. All local programs and services share it, and differ only by port. */
  #isOfMachine(host: string): boolean {
    const name = host.toLowerCase().replace(/\.$/, '')
    return ADDRESS.test(host) || name === 'localhost' || name === this.#options.machineHostname
  }

  /**
   * Returns the sandbox header for service content that a plain link can fetch on any host. Outside the token's own
   * host, a script in that content could act as the user who followed the link. The sandbox blocks scripts, and gives
   * the page a unique origin.
   */
  sandboxHeaders(exchange: Exchange, token: string | undefined): readonly HeaderPair[] {
    return this.#isServedOnHost(exchange, token) ? [] : [['content-security-policy', 'sandbox allow-downloads']]
  }

  /** Checks whether the browser marks the request as coming from a foreign page, even without `origin`. */
  isForeignSite({ head }: Exchange): boolean {
    return FOREIGN_SITES.has(head.get('sec-fetch-site') ?? '')
  }

  /** Checks whether the headers describe a service, or otherwise specify more than a token name. */
  describes(headers: WaiterHeaders, discovery?: Discovery): boolean {
    return !isCacheableSelection(withoutOpenVersion(headers, discovery), this.#options.unsupportedHeaders)
  }

  /**
   * Drops the `x-waiter-token` header if a web page that the same token's service served has sent it. With the header,
   * the page could skip the check that the user agrees to run the service, even for former versions of the token.
   */
  withoutOwnToken(exchange: Exchange, headers: WaiterHeaders): WaiterHeaders {
    if (!this.#isHostOf(exchange, headers.get('token')?.trim()) || !this.isPageOfToken(exchange)) return headers
    return new Map([...headers].filter(([name]) => name !== 'token'))
  }

  /**
   * Returns an error if the web page or program that sent the request may not select a service by `x-waiter-` headers
   * on this host.
   *
   * @param discovery the tokens that the request names, if they exist
   * @param isIdOnly true if the request only asks for the service id and starts nothing
   */
  refuseHeaders(
    exchange: Exchange,
    headers: WaiterHeaders,
    discovery: Discovery | undefined,
    isIdOnly = false,
  ): RequestError | undefined {
    const remote = this.#isManaging(headers, discovery)
      ? this.refuseRemote(exchange)
      : (this.#refuseOtherToken(exchange, headers, discovery) ?? this.refuseClosedVersion(exchange, discovery))
    if (remote !== undefined || this.#isOwnHost(exchange)) return remote
    const isDescribed = this.describes(headers, discovery)
    if (!isDescribed && !headers.has('token')) return undefined
    const isOpen = !isDescribed && discovery?.isAuthenticationDisabled === true
    const naming = isDescribed && !isIdOnly ? 'description' : isOpen ? 'open-token' : 'service'
    return this.#judge(exchange, naming) ?? (isIdOnly ? undefined : this.#refuseOtherCode(exchange, headers, discovery))
  }

  /** With logins, the tokens have different owners, and none of them may answer under another's origin. */
  #refuseOtherCode(
    exchange: Exchange,
    headers: WaiterHeaders,
    discovery: Discovery | undefined,
  ): RequestError | undefined {
    if (this.#options.isOneUser()) return undefined
    const isOwnToken = discovery?.names.length === 1 && this.#isHostOf(exchange, discovery.records[0]?.token)
    // A token without authentication answers such headers with the original's 400.
    const isOwnCode = isOwnToken && (discovery.isAuthenticationDisabled || ![...headers.keys()].some(choosesProgram))
    return isOwnCode || this.#kindOf(exchange) !== 'token' ? undefined : OTHER_CODE
  }

  /** Returns an error if only this machine may manage Waiter, and the request may come from another one. */
  refuseRemote({ head }: Exchange, { act, advice }: LocalRight = MANAGING): RequestError | undefined {
    const { isLocalOnly, isWaiterHost } = this.#options
    const sign = isLocalOnly ? findSignOfProxy(head, isWaiterHost) : undefined
    if (sign === undefined) return undefined
    return {
      status: 403,
      message: `Without logins, only this machine may ${act}, and the header ${sign} shows that this request may come from another one. ${advice}, or have users log in (docs/operations/security.md). To let everybody who reaches this address run commands, add "allow-remote-access: true" under authenticator-config.one-user`,
      errorClass: 'waiter.ServiceForbidden',
    }
  }

  /** Resolves with an error if the sender's account may not manage Waiter. Returns undefined if all accounts may. */
  refuseAccount(exchange: Exchange): Promise<RequestError | undefined> | undefined {
    return this.#options.accounts?.refuse(exchange)
  }

  /** Does the same for a request to a service, which manages Waiter only if its headers ask for more than one token. */
  refuseAccountOfHeaders(
    exchange: Exchange,
    headers: WaiterHeaders,
    discovery: Discovery,
  ): Promise<RequestError | undefined> | undefined {
    // The sign of a proxy gets the more helpful message.
    const isJudged = this.#isManaging(headers, discovery) && this.refuseRemote(exchange) === undefined
    return isJudged ? this.refuseAccount(exchange) : undefined
  }

  /** Without logins, a request from another machine counts as the one user's, but it must not reach closed versions. */
  refuseClosedVersion(exchange: Exchange, discovery: Discovery | undefined): RequestError | undefined {
    const version = discovery?.version?.found
    return version === undefined || isOpenVersion(version) ? undefined : this.refuseRemote(exchange, CLOSED_VERSION)
  }

  /**
   * A proxy that passes on the name of one site publishes only that site. Under Waiter's own names, a request has no
   * other way to choose a token than the header.
   */
  #refuseOtherToken(
    exchange: Exchange,
    headers: WaiterHeaders,
    discovery: Discovery | undefined,
  ): RequestError | undefined {
    if (!this.#options.isLocalOnly || !headers.has('token') || this.#isOwnHost(exchange)) return undefined
    return this.#isHostOf(exchange, discovery?.records[0]?.token) ? undefined : this.refuseRemote(exchange, OTHER_TOKEN)
  }

  /** Returns true if the headers ask for more than the service of one token. */
  #isManaging(headers: WaiterHeaders, discovery: Discovery | undefined): boolean {
    if (!this.#options.isLocalOnly) return false
    return (
      this.describes(headers, discovery) || (discovery?.names.length ?? 0) > 1 || discovery?.hasRawServiceId === true
    )
  }

  /** Returns an error if the sender may not read this token on the request's host. */
  refuseRecord(exchange: Exchange, token: string): RequestError | undefined {
    return this.#isHostOf(exchange, token) ? undefined : this.#judge(exchange, 'record')
  }

  /**
   * Returns an error if a web page served by one token's service polls an asynchronous request to another token's
   * service. Other clients are allowed, because only a client that was given the URL knows it.
   */
  refuseTicket(exchange: Exchange, token: string): RequestError | undefined {
    return this.isPageOfToken(exchange) && !this.#isServedOnHost(exchange, token) ? PAGE_OF_A_TOKEN : undefined
  }

  /**
   * Returns true if the request may have come from a web page that a token's service has served, and that the token's
   * owner therefore controls.
   */
  isPageOfToken(exchange: Exchange): boolean {
    return this.#kindOf(exchange) === 'token' && isUntrustedPage(this.#senderOf(exchange))
  }

  #judge(exchange: Exchange, naming: Naming): RequestError | undefined {
    const host = { name: exchange.head.host, kind: this.#kindOf(exchange) }
    return REFUSALS[judgeNaming(naming, host, this.#senderOf(exchange))]
  }

  #senderOf(exchange: Exchange): Sender {
    const origin = exchange.head.get('origin')
    return {
      isBrowser: isFromBrowser(exchange.head),
      isTrustedOrigin: origin !== undefined && this.#options.isAllowedInApi(exchange, origin),
      credential: this.#options.credentialOf(exchange),
      isOneUser: this.#options.isOneUser(),
    }
  }

  #kindOf(exchange: Exchange): HostKind {
    if (this.#isOwnHost(exchange)) return 'waiter'
    return this.#options.tokens.mayHavePages(withoutPort(exchange.head.authority)) ? 'token' : 'other'
  }

  #isOwnHost({ head: { host } }: Exchange): boolean {
    return host === '' || this.#options.isWaiterHost(host) || ADDRESS.test(host)
  }

  /** Returns true if this token serves any path of the request's host. The tokens of one host share an origin. */
  #isServedOnHost(exchange: Exchange, token: string | undefined): boolean {
    if (this.#isOwnHost(exchange)) return false
    const routes = this.#options.tokens.findRoutes(withoutPort(exchange.head.authority))
    return routes === undefined ? this.#isHostOf(exchange, token) : routes.some(route => route.token === token)
  }

  /** Returns true if the request's host and path resolve to this token, and the token is not deleted. */
  #isHostOf(exchange: Exchange, token: string | undefined): boolean {
    if (token === undefined || this.#isOwnHost(exchange)) return false
    const { tokens } = this.#options
    const host = withoutPort(exchange.head.authority)
    const routes = tokens.findRoutes(host)
    if (routes !== undefined) return matchRoute(routes, routedPathOf(exchange.head)) === token
    const known = tokens.find(token)
    return known !== undefined && known.record.deleted !== true && known === tokens.findByHost(host)
  }
}

/** A header that only names an open version gives its sender no more than the token's own name does. */
function withoutOpenVersion(headers: WaiterHeaders, discovery: Discovery | undefined): WaiterHeaders {
  const version = discovery?.version
  if (version?.place !== 'version' || (version.found !== undefined && !isOpenVersion(version.found))) return headers
  return new Map([...headers].filter(([name]) => name !== 'version'))
}
