import type { Discovery } from '@waiter/services'

/** Sets a login's lifetime: `relaxed` uses the normal cookie lifetime, `strict` that of the provider's token. */
export type OpenIdMode = 'relaxed' | 'strict'

export interface OpenIdPolicy {
  readonly isForApi: boolean
  readonly isForServices: boolean
  readonly defaultMode: OpenIdMode
}

/**
 * Returns the OpenID mode, or undefined if login is off. A token's `env.USE_OIDC_AUTH` overrides the configuration.
 *
 * @param target the requested service, or undefined for Waiter's API
 */
export function openIdModeOf(target: Discovery | undefined, policy: OpenIdPolicy): OpenIdMode | undefined {
  if (target === undefined) return policy.isForApi ? policy.defaultMode : undefined
  const wish = target.template.env?.['USE_OIDC_AUTH']
  if (wish === undefined) return policy.isForServices ? policy.defaultMode : undefined
  if (wish === 'true' || wish === 'relaxed') return 'relaxed'
  return wish === 'strict' ? 'strict' : undefined
}

/** The request headers that reveal what kind of client sent it. */
export interface ClientSigns {
  readonly userAgent: string | undefined
  readonly acceptRedirect: string | undefined
  readonly acceptRedirectAuth: string | undefined
  /** `sec-fetch-mode` of a browser. */
  readonly fetchMode: string | undefined
}

export interface RedirectPolicy {
  /** Lower-case product names of browsers. */
  readonly userAgentProducts: readonly string[]
  /** Host (and port) of the identity provider's login page. */
  readonly authority: string
}

const PRODUCTS_MAX = 32

/**
 * Checks whether the client can show a login page. Programs would mistake the page for the response, so they get 401
 * unless they opt in to redirects (to any host or to named hosts). Scripts in a web page cannot show it either.
 */
export function isRedirectCapable(signs: ClientSigns, policy: RedirectPolicy): boolean {
  if (signs.acceptRedirect?.trim().toLowerCase() === 'yes') {
    const hosts = (signs.acceptRedirectAuth ?? '').split(/[\s,]+/).filter(host => host !== '')
    if (hosts.length === 0 || hosts.includes('.') || hosts.includes(policy.authority)) return true
  }
  if (signs.fetchMode !== undefined && signs.fetchMode !== 'navigate') return false
  const products = (signs.userAgent ?? '').split(' ', PRODUCTS_MAX)
  return products.some(product => policy.userAgentProducts.includes(product.replace(/\/.*$/s, '').toLowerCase()))
}
