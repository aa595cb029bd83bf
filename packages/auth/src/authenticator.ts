import type { Exchange } from '@waiter/proxy'
import type { WaiterHeaders } from '@waiter/services'
import type { Identity } from './client/identity.ts'
import type { RequestError } from './request-error.ts'

/** What became of asking who a request comes from. */
export type Authentication =
  | {
      readonly kind: 'known'
      readonly identity: Identity
      /** Epoch milliseconds; infinite when the proof comes with every request. */
      readonly expiresAtMs: number
      /** What a cookie names as its origin, where users get one for this proof. */
      readonly proof?: string
      /** The only host on which the request's cookie is valid. */
      readonly cookieHost?: string
    }
  | { readonly kind: 'refused'; readonly error: RequestError }

/** A way to tell users apart: the port that Kerberos, OIDC and the like would implement. */
export interface Authenticator {
  /** The single user, if there is only one. Consents and cookies are then unnecessary. */
  readonly onlyPrincipal: string | null
  /** Users prove themselves with API keys. */
  readonly hasKeys?: true
  /** Request headers that carry the proof: they never reach a backend. */
  readonly privateHeaders: readonly string[]
  /** Does this `authorization` hold a credential that would authenticate a user? Then it must not reach a backend. */
  holdsCredential(authorization: string): boolean
  /** The user that the request itself names, which overrides a cookie. Undefined if it names none. */
  readShown?(exchange: Exchange): Authentication | undefined
  /**
   * Looks at the head only, and answers at once whenever it can: on the hot path it may cost no more than a map look-up.
   */
  authenticate(exchange: Exchange, headers: WaiterHeaders | undefined): Authentication | Promise<Authentication>
}

/** 401, with the ways to prove oneself. */
export function unauthorized(...challenges: readonly string[]): Authentication {
  const headers = challenges.map(challenge => ['www-authenticate', challenge] as const)
  return { kind: 'refused', error: { status: 401, message: 'Unauthorized', headers } }
}
