import type { Exchange } from '@waiter/proxy'
import type { WaiterHeaders } from '@waiter/services'
import type { Identity } from './client/identity.ts'
import type { RequestError } from './request-error.ts'

/** The result of authenticating a request. */
export type Authentication =
  | {
      readonly kind: 'known'
      readonly identity: Identity
      /**
       * When the authentication expires, in epoch milliseconds. It is infinite for a credential that the client sends
       * with every request.
       */
      readonly expiresAtMs: number
      /** The authentication method to record in the login cookie, if this method issues one. */
      readonly proof?: string
      /** The only host on which the request's cookie is valid. */
      readonly cookieHost?: string
    }
  | { readonly kind: 'refused'; readonly error: RequestError }

export type Known = Extract<Authentication, { kind: 'known' }>

/** An authentication method. Kerberos, OIDC and the like would implement this interface. */
export interface Authenticator {
  /**
   * The user of every request in `one-user` mode, otherwise null. That mode needs no login cookies, and no consent to
   * run a service as the requester.
   */
  readonly onlyPrincipal: string | null
  /** Set if users authenticate with API keys. */
  readonly hasKeys?: true
  /** Request headers that carry credentials. They never reach a backend. */
  readonly privateHeaders: readonly string[]
  /**
   * Whether this `authorization` header contains a valid Waiter credential, which must not be forwarded to a backend.
   */
  holdsCredential(authorization: string): boolean
  /**
   * Authenticates by the request's explicit credential, such as an API key, which overrides a login cookie. Undefined
   * if there is none.
   */
  readShown?(exchange: Exchange): Authentication | undefined
  /**
   * Authenticates a request from its head alone. It runs for every request, so it should return synchronously and
   * normally cost at most one map lookup.
   */
  authenticate(exchange: Exchange, headers: WaiterHeaders | undefined): Authentication | Promise<Authentication>
}

/** Builds a 401 refusal with the given authentication challenges. */
export function unauthorized(...challenges: readonly string[]): Extract<Authentication, { kind: 'refused' }> {
  const headers = challenges.map(challenge => ['www-authenticate', challenge] as const)
  return { kind: 'refused', error: { status: 401, message: 'Unauthorized', headers } }
}
