/**
 * What a request may name under which host name. Two kinds of pages are the threat. A page on a token's host belongs to
 * the token's owner, but the browser adds its visitor's login. A page whose name an attacker has pointed to Waiter (DNS
 * rebinding) is same-origin with whatever Waiter answers under that name.
 */

export type HostKind =
  /** One of Waiter's own names, or an address. */
  | 'waiter'
  /** The host of a token, also of a deleted one: its pages may still be open. */
  | 'token'
  | 'other'

/** The kinds of things that a request can name besides the token of its host. */
export type Naming =
  /** A service by `x-waiter-token`, or only the id of a service. */
  | 'service'
  /** A service that its headers describe or change. */
  | 'description'
  /** A token that it wants to read. */
  | 'record'

export type Credential =
  /** A valid API key as a bearer token. Browsers never add one by themselves. */
  | 'bearer-key'
  /** A valid API key as a password, or the cookie that was issued for a key. */
  | 'key'
  /** A cookie that was issued to a browser on a token's host. */
  | 'host-cookie'
  /** None, or one that proves nothing about the sender, such as the one user or a trusted header. */
  | 'other'

export interface Sender {
  readonly isBrowser: boolean
  /** Its `origin` is Waiter itself, or is listed in `cors-config.patterns.allowed-origins`. */
  readonly isTrustedOrigin: boolean
  readonly credential: Credential
}

export type HostVerdict = 'allowed' | 'page-of-a-token' | 'foreign-name'

/** Nobody can register these names on the Internet. Clusters and private networks use them. */
const PRIVATE_NAME = /\.(?:svc|local|internal|localhost)\.?$/

/** Decides whether a request may name something other than the token of its host. */
export function judgeNaming(
  naming: Naming,
  host: { readonly name: string; readonly kind: HostKind },
  sender: Sender,
): HostVerdict {
  if (host.kind === 'waiter') return 'allowed'
  if (host.kind === 'token') return isUntrustedPage(sender) ? 'page-of-a-token' : 'allowed'
  if (naming !== 'service') return 'foreign-name'
  const hasKey = sender.credential === 'bearer-key' || sender.credential === 'key'
  const isPrivate = !host.name.includes('.') || (PRIVATE_NAME.test(host.name) && !sender.isBrowser)
  return hasKey || isPrivate ? 'allowed' : 'foreign-name'
}

/** May a page that Waiter does not trust have sent the request, with a login that the browser added? */
export function isUntrustedPage({ isBrowser, isTrustedOrigin, credential }: Sender): boolean {
  return (isBrowser || credential === 'host-cookie') && !isTrustedOrigin && credential !== 'bearer-key'
}

/** PowerShell calls itself Mozilla, too. */
const BROWSER_AGENT = /^Mozilla\/(?!.*PowerShell)/

/**
 * Does a browser send this request? Over https and to localhost, `sec-fetch-site` says so. Over plain http a script can
 * suppress `referer` and, in Firefox, replace `user-agent`. But it cannot remove `accept-language` or `accept-encoding`.
 */
export function isFromBrowser(head: { get(name: string): string | undefined }): boolean {
  const has = (name: string): boolean => head.get(name) !== undefined
  if (has('sec-fetch-site') || has('origin') || has('referer')) return true
  if (BROWSER_AGENT.test(head.get('user-agent') ?? '')) return true
  // Node's fetch sends both, and also `sec-fetch-mode`. Browsers send that only with `sec-fetch-site`, and scripts cannot set it.
  return has('accept-language') && has('accept-encoding') && !has('sec-fetch-mode')
}
