/**
 * The kind of host name that a request was sent to, which limits the tokens and services that it may name. This defends
 * against two kinds of pages. A page on a token's host is written by the token's owner, but the browser adds the
 * visitor's login. A page whose name an attacker has pointed at Waiter (DNS rebinding) is same-origin with everything
 * that Waiter serves under that name.
 */

export type HostKind =
  /** One of Waiter's own host names, or an IP address. */
  | 'waiter'
  /**
   * The host name of a token. Deleted tokens count too, because web pages that their services served may still be open
   * in a browser.
   */
  | 'token'
  | 'other'

/** The ways in which a request can refer to a token or service other than the token that its `Host` header names. */
export type Naming =
  /** The request names one token with `authentication: disabled` in `x-waiter-token`, and changes nothing about it. */
  | 'open-token'
  /** The request selects any other service with `x-waiter-token`, or asks only for a service id. */
  | 'service'
  /** The request's headers describe or modify a service. */
  | 'description'
  /** The request reads a token. */
  | 'record'

export type Credential =
  /** A valid API key as a bearer token. Browsers never add one by themselves. */
  | 'bearer-key'
  /** A valid API key as a password, or the cookie that was issued for a key. */
  | 'key'
  /** A cookie that was issued to a browser on a token's host. */
  | 'host-cookie'
  /**
   * No credential, or one that does not show which client or web page sent the request, as in one-user mode or with
   * authentication by a trusted header.
   */
  | 'other'

export interface Sender {
  readonly isBrowser: boolean
  /** The request's `origin` is Waiter itself, or is listed in `cors-config.patterns.allowed-origins`. */
  readonly isTrustedOrigin: boolean
  readonly credential: Credential
  /** Waiter requires no logins, and takes every sender for its one user. */
  readonly isOneUser: boolean
}

export type HostVerdict = 'allowed' | 'page-of-a-token' | 'foreign-name'

/** Matches host names of clusters and private networks. An attacker cannot register them on the Internet. */
const PRIVATE_NAME = /\.(?:svc|local|internal|localhost)\.?$/

/** Decides whether a request may refer to a token or service other than the token that its `Host` header names. */
export function judgeNaming(
  naming: Naming,
  host: { readonly name: string; readonly kind: HostKind },
  sender: Sender,
): HostVerdict {
  if (host.kind === 'waiter') return 'allowed'
  if (host.kind === 'token') return isUntrustedPage(sender) ? 'page-of-a-token' : 'allowed'
  if (naming !== 'service' && naming !== 'open-token') return 'foreign-name'
  if (naming === 'open-token' && !sender.isOneUser && !showsBrowser(sender)) return 'allowed'
  const hasKey = sender.credential === 'bearer-key' || sender.credential === 'key'
  const isPrivate = !host.name.includes('.') || (PRIVATE_NAME.test(host.name) && !sender.isBrowser)
  return hasKey || isPrivate ? 'allowed' : 'foreign-name'
}

/** Returns true if the request may come from an untrusted page, with credentials that the browser added. */
export function isUntrustedPage(sender: Sender): boolean {
  return showsBrowser(sender) && !sender.isTrustedOrigin && sender.credential !== 'bearer-key'
}

function showsBrowser({ isBrowser, credential }: Sender): boolean {
  return isBrowser || credential === 'host-cookie'
}

/** Matches the user agents of browsers. PowerShell's also starts with `Mozilla`, so it is excluded. */
const BROWSER_AGENT = /^Mozilla\/(?!.*PowerShell)/

/**
 * Returns true if the request comes from a browser. Over https and to localhost, `sec-fetch-site` reveals that. Over
 * plain http a script can suppress `referer` and, in Firefox, replace `user-agent`. But it cannot remove
 * `accept-language` or `accept-encoding`.
 */
export function isFromBrowser(head: { get(name: string): string | undefined }): boolean {
  const has = (name: string): boolean => head.get(name) !== undefined
  if (has('sec-fetch-site') || has('origin') || has('referer')) return true
  if (BROWSER_AGENT.test(head.get('user-agent') ?? '')) return true
  // Node's fetch also sends both `accept-` headers, but adds `sec-fetch-mode`. Browsers send that header only with
  // `sec-fetch-site`, and scripts cannot set it.
  return has('accept-language') && has('accept-encoding') && !has('sec-fetch-mode')
}
