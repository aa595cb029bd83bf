import type { Entitlements } from '../access/entitlements.ts'
import type { ServiceOverrides } from '../description/effective-description.ts'
import type { DiscoveryInput } from './discover-service.ts'

export interface ResolveInput extends DiscoveryInput {
  /** The authenticated user's principal; undefined only when the tokens disable authentication. */
  readonly requester: string | undefined
  /** True when authentication is one-user, which needs no consents. */
  readonly isOneUser: boolean
  /**
   * True if the requester has agreed that the service may run as them. This is needed if the request's host name
   * selects a token without `run-as-user`.
   */
  readonly hasConsent?: boolean
  /** The request only asks for the id, so a header may set `authentication`. */
  readonly isIdOnly?: boolean
  /** Decides who may read whose `env`. By default users read only their own. */
  readonly entitlements?: Entitlements
  /** Looks up the overrides of a service. */
  readonly findOverrides?: (serviceId: string) => ServiceOverrides | undefined
}
