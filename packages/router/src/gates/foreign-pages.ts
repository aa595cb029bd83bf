import type { Exchange } from '@waiter/proxy'
import { isCacheableSelection, type WaiterHeaders } from '@waiter/services'
import type { RequestError } from '../errors/error-response.ts'
import type { HeaderPair } from '../http/headers.ts'

/** A browser sent the request from a page that is not Waiter's. */
export const FOREIGN_ORIGIN: RequestError = {
  status: 403,
  message: 'Cross-origin request not allowed',
  errorClass: 'waiter.CorsRequestForbidden',
}

/** Something that a foreign page must not do came on a host name that is neither Waiter's nor a token. */
export const FOREIGN_HOST: RequestError = {
  status: 403,
  message:
    "This is answered on Waiter's own host names only (descriptions in x-waiter- headers, tokens by name): add the name to `hostname` in Waiter's configuration, or use an address",
  errorClass: 'waiter.CorsRequestForbidden',
}

/** Values of `sec-fetch-site` that only a browser on a foreign page sends. */
const FOREIGN_SITES: ReadonlySet<string> = new Set(['cross-site', 'same-site'])
/** IPv4 and IPv6 addresses as hosts. Unlike names, an attacker cannot point them here. */
const ADDRESS = /^(?:\d{1,3}(?:\.\d{1,3}){3}|\[[0-9a-f:.]+\])$/i

export interface ForeignPagesOptions {
  readonly isWaiterHost: (host: string) => boolean
  /** The machine's own name in lower case, unless Waiter has it to itself. */
  readonly machineHostname?: string | undefined
  /** Does a token answer under this host name? */
  readonly isToken: (host: string) => boolean
  readonly unsupportedHeaders: readonly string[]
}

/**
 * A web page of another origin must not start commands here, nor read what only Waiter's users may. A page whose own
 * name its owner let point to this machine (DNS rebinding) is of another origin, too, though its browser does not know.
 */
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

  /** Pages of all programs on the machine have such hosts, those of services too: only their ports tell them apart. */
  #isOfMachine(host: string): boolean {
    const name = host.toLowerCase().replace(/\.$/, '')
    return ADDRESS.test(host) || name === 'localhost' || name === this.#options.machineHostname
  }

  /**
   * Headers for a service's response that a plain link can fetch on any host. On Waiter's own hosts, a script in it could
   * use the API as the user who followed the link. The sandbox runs no scripts, and gives the page an origin of its own.
   */
  sandboxHeaders({ head }: Exchange): readonly HeaderPair[] {
    return this.#options.isWaiterHost(head.host) ? [['content-security-policy', 'sandbox allow-downloads']] : []
  }

  /** Does a browser tell that a foreign page sent it, though there is no `origin`? */
  isForeignSite({ head }: Exchange): boolean {
    return FOREIGN_SITES.has(head.get('sec-fetch-site') ?? '')
  }

  /** Do the headers describe a service, or say something else that names more than a token? */
  describes(headers: WaiterHeaders): boolean {
    return !isCacheableSelection(headers, this.#options.unsupportedHeaders)
  }

  /**
   * Descriptions in headers are taken on Waiter's own names, on addresses and on tokens only: a page that was made to
   * point here sends no `origin` with a GET, but its name as `host`.
   */
  mayDescribe(exchange: Exchange, headers: WaiterHeaders): boolean {
    return !this.describes(headers) || !this.isForeignHost(exchange)
  }

  /**
   * A page whose name was made to point here could read tokens as if it were ours. So a request that names a token
   * other than its host must have come by one of Waiter's own names, by an address, or by a token.
   */
  isForeignHost({ head }: Exchange): boolean {
    const { host } = head
    if (host === '' || ADDRESS.test(host) || this.#options.isWaiterHost(host)) return false
    return !this.#options.isToken(head.authority.replace(/:\d*$/, '')) && !this.#options.isToken(host)
  }
}
