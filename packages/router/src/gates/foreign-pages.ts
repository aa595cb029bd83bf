import type { HeaderPair, RequestError } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import {
  type HostKind,
  isCacheableSelection,
  isFromBrowser,
  isUntrustedPage,
  judgeNaming,
  type Naming,
  type Sender,
  type WaiterHeaders,
  withoutPort,
} from '@waiter/services'
import type { TokenReplica } from '../tokens/token-replica.ts'

/** A browser sent the request from a page that is not Waiter's. */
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

/** The error for a page on a token's host that tries to use its visitor's login for something else. */
const PAGE_OF_A_TOKEN: RequestError = {
  status: 403,
  message:
    "On the host of a token, a browser's login is valid for that token only. To describe a service or name another token, use one of Waiter's own host names",
  errorClass: 'waiter.CorsRequestForbidden',
}

const REFUSALS = { allowed: undefined, 'page-of-a-token': PAGE_OF_A_TOKEN, 'foreign-name': FOREIGN_HOST } as const

/** Values of `sec-fetch-site` that only a browser on a foreign page sends. */
const FOREIGN_SITES: ReadonlySet<string> = new Set(['cross-site', 'same-site'])
/** IPv4 and IPv6 addresses as hosts. Unlike names, an attacker cannot point them here. */
const ADDRESS = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:.]+\])$/i

export interface ForeignPagesOptions {
  readonly isWaiterHost: (host: string) => boolean
  /** The machine's own name in lower case, unless Waiter has it to itself. */
  readonly machineHostname?: string | undefined
  readonly tokens: Pick<TokenReplica, 'find' | 'findByHost' | 'mayHavePages'>
  readonly credentialOf: (exchange: Exchange) => Sender['credential']
  /** May a page of this origin use the API? */
  readonly isAllowedInApi: (exchange: Exchange, origin: string) => boolean
  readonly unsupportedHeaders: readonly string[]
}

/** Finds out which page or program sent a request, and applies the rules about hosts (`judgeNaming`) to it. */
export class ForeignPages {
  readonly #options: ForeignPagesOptions

  constructor(options: ForeignPagesOptions) {
    this.#options = options
  }

  /**
   * Is it a page of Waiter itself?
   *
   * @param authority what the request itself was sent to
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
   * Headers for a service's response that a plain link can fetch on any host. On a host other than its token's, a script in
   * it could act as the user who followed the link. The sandbox runs no scripts, and gives the page an origin of its own.
   */
  sandboxHeaders(exchange: Exchange, token: string | undefined): readonly HeaderPair[] {
    return this.#isHostOf(exchange, token) ? [] : [['content-security-policy', 'sandbox allow-downloads']]
  }

  /** Checks whether the browser marks the request as coming from a foreign page, even without `origin`. */
  isForeignSite({ head }: Exchange): boolean {
    return FOREIGN_SITES.has(head.get('sec-fetch-site') ?? '')
  }

  /** Checks whether the headers describe a service, or otherwise specify more than a token name. */
  describes(headers: WaiterHeaders): boolean {
    return !isCacheableSelection(headers, this.#options.unsupportedHeaders)
  }

  /**
   * Drops a page's `x-waiter-token` if it names the token of the page's host. The header would otherwise skip the
   * user's consent, also for former versions of the token.
   */
  withoutOwnToken(exchange: Exchange, headers: WaiterHeaders): WaiterHeaders {
    if (!this.#isHostOf(exchange, headers.get('token')?.trim()) || !this.isPageOfToken(exchange)) return headers
    return new Map([...headers].filter(([name]) => name !== 'token'))
  }

  /**
   * Refuses headers that name a service which this sender may not name under this host.
   *
   * @param isIdOnly the request starts nothing
   */
  refuseHeaders(exchange: Exchange, headers: WaiterHeaders, isIdOnly = false): RequestError | undefined {
    if (this.#isOwnHost(exchange)) return undefined
    if (this.describes(headers)) return this.#judge(exchange, isIdOnly ? 'service' : 'description')
    return headers.has('token') ? this.#judge(exchange, 'service') : undefined
  }

  /** Refuses to show a token that this sender may not read under this host. */
  refuseRecord(exchange: Exchange, token: string): RequestError | undefined {
    return this.#isHostOf(exchange, token) ? undefined : this.#judge(exchange, 'record')
  }

  /** Refuses a page that follows an asynchronous request of another token. Only a client that was given the address knows it. */
  refuseTicket(exchange: Exchange, token: string): RequestError | undefined {
    return this.isPageOfToken(exchange) && !this.#isHostOf(exchange, token) ? PAGE_OF_A_TOKEN : undefined
  }

  /** May a page that a token's owner wrote have sent this request? */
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
    }
  }

  #kindOf(exchange: Exchange): HostKind {
    if (this.#isOwnHost(exchange)) return 'waiter'
    return this.#options.tokens.mayHavePages(withoutPort(exchange.head.authority)) ? 'token' : 'other'
  }

  #isOwnHost({ head: { host } }: Exchange): boolean {
    return host === '' || this.#options.isWaiterHost(host) || ADDRESS.test(host)
  }

  /** Is this the live token that the request's host means? */
  #isHostOf(exchange: Exchange, token: string | undefined): boolean {
    if (token === undefined || this.#isOwnHost(exchange)) return false
    const { tokens } = this.#options
    const known = tokens.find(token)
    return (
      known !== undefined &&
      known.record.deleted !== true &&
      known === tokens.findByHost(withoutPort(exchange.head.authority))
    )
  }
}
