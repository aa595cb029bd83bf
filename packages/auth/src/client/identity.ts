import { createUserNames } from '@waiter/services'
import { toHeaderValue } from '../http/header-value.ts'

/** How a user authenticated. */
export type AuthenticationMethod = 'cookie' | 'single-user' | 'api-key' | 'trusted-header' | 'jwt' | 'link'

/** The sender of a request. All requests with the same credential share one object. */
export interface Identity {
  /** The full principal name, such as `alice@EXAMPLE.COM`. */
  readonly principal: string
  /** The user name in descriptions and tokens. */
  readonly user: string
  readonly method: AuthenticationMethod
  /** Rendered header lines that identify the user to a backend. */
  readonly requestLines: string
}

/**
 * Creates the identity of an authenticated user.
 * @param webToken the JWT from the request or from the user's login, which is also passed to backends
 */
export type IdentityFactory = (
  principal: string,
  method: AuthenticationMethod,
  webToken?: string | undefined,
) => Identity

/**
 * @param renderHeader the proxy engine's header renderer; its output is sent unchanged @param nameOf maps a principal
 * to the user name in descriptions and tokens
 */
export function createIdentityFactory(
  renderHeader: (name: string, value: string) => string,
  nameOf: (principal: string) => string = createUserNames(undefined),
): IdentityFactory {
  return (principal, method, webToken) => {
    const user = nameOf(principal)
    return {
      principal,
      user,
      method,
      requestLines:
        renderHeader('x-waiter-auth-principal', toHeaderValue(user)) +
        renderHeader('x-waiter-authenticated-principal', toHeaderValue(principal)) +
        (webToken === undefined ? '' : renderWebToken(webToken, renderHeader)),
    }
  }
}

/** Renders the token and its claims as header lines. The caller has already verified the token. */
function renderWebToken(token: string, renderHeader: (name: string, value: string) => string): string {
  const [, part = ''] = token.split('.')
  const claims = JSON.stringify(JSON.parse(Buffer.from(part, 'base64url').toString()))
  const payload = claims.replaceAll(/[^\x20-\x7e]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
  return renderHeader('x-waiter-jwt', token) + renderHeader('x-waiter-jwt-payload', payload)
}
