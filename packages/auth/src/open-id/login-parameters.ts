import { createHash } from 'node:crypto'
import type { ProviderFeatures } from '../web-token/provider-endpoints.ts'

export interface ScopeSettings {
  /** The scopes to request, separated by spaces. */
  readonly scopes: string
  /**
   * True if the operator has set `scopes`. They are then sent unchanged, because a provider need not advertise all
   * scopes.
   */
  readonly areScopesChosen?: boolean
}

/** Returns the `scope` of a login. Some providers refuse a login that asks for a scope that they lack. */
export function chooseScopes({ scopes, areScopesChosen }: ScopeSettings, features: ProviderFeatures): string {
  const offered = features.scopes
  if (areScopesChosen || offered === undefined) return scopes
  return scopes
    .split(' ')
    .filter(scope => scope === 'openid' || offered.includes(scope))
    .join(' ')
}

/**
 * Chooses the PKCE method from those that the provider lists. If the provider lists none, S256 is used: many providers
 * support it without saying so, and the others ignore the PKCE parameters.
 */
export function choosePkceMethod({ pkceMethods = ['S256'] }: ProviderFeatures): string | undefined {
  return ['S256', 'plain'].find(method => pkceMethods.includes(method))
}

/** Returns the PKCE parameters of a login (RFC 7636 §4.3). */
export function pkceParameters(verifier: string, features: ProviderFeatures): Readonly<Record<string, string>> {
  const method = choosePkceMethod(features)
  if (method === undefined) return {}
  const challenge = method === 'plain' ? verifier : createHash('sha256').update(verifier).digest('base64url')
  return { code_challenge: challenge, code_challenge_method: method }
}
