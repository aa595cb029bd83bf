import type { ServiceId } from '@waiter/base'
import type { AuthorizationMode } from '../access/authorization-mode.ts'
import type { EffectiveDescription, ServiceDefinition, ServiceDescription } from '../model/description.ts'
import type { SourceToken } from '../model/token.ts'
import type { Discovery } from '../tokens/discovery.ts'

/** Timeouts that the tokens set, with defaults, in milliseconds. Headers may change them per request. */
export interface TokenTimeouts {
  readonly queueTimeoutMs: number
  readonly socketTimeoutMs: number
  /** True if a token or its profile sets the socket timeout; otherwise the default applies. */
  readonly isSocketTimeoutSet?: boolean
  readonly streamingTimeoutMs: number
  /** True if a token sets the streaming timeout; otherwise the default applies. */
  readonly isStreamingTimeoutSet?: boolean
}

/** Everything that a router needs to serve a request. It is plain, immutable data, so it can be cached. */
export interface Descriptor {
  readonly serviceId: ServiceId
  readonly core: ServiceDescription
  readonly effective: EffectiveDescription
  readonly definition: ServiceDefinition
  /** The tokens that the service was resolved from, excluding raw service ids. */
  readonly tokens: readonly SourceToken[]
  /**
   * The tokens through which the request reached the service, or else the raw service ids that it named. They are used
   * to decide when the service is stale. Empty for a service that only headers describe.
   */
  readonly reference: readonly SourceToken[]
  /**
   * True if the request has a description header or `x-waiter-token`. Such requests get no consent or interstitial
   * page.
   */
  readonly isOnTheFly: boolean
  readonly hasDescriptionHeaders: boolean
  /** Where run-as-user comes from: tokens, a header, the requester, or the one user of a Waiter in one-user mode. */
  readonly runAsUserSource: 'token' | 'header' | 'requester' | 'one-user'
  /**
   * True if any permitted user may start the service. This requires a single token that sets both `run-as-user` and
   * `permitted-user`, and no description headers.
   */
  readonly isPreauthorized: boolean
  readonly isAuthenticationDisabled: boolean
  readonly authorizationMode: AuthorizationMode
  readonly timeouts: TokenTimeouts
  /** How many seconds after the last change an older healthy version may serve in place of this one. */
  readonly fallbackPeriodSecs: number
  readonly discovery: Discovery
  /**
   * For an open version that the request names: its service from before it stopped being the latest one, or before it
   * became that. While that still runs, it may answer in place of this one.
   */
  readonly standIn?: Descriptor | undefined
}

/** Why a request could not be resolved to a service. This is an expected outcome of an invalid request. */
export interface DescriptorError {
  readonly kind:
    | 'token-not-found'
    | 'unknown-service'
    | 'unsupported-headers'
    | 'invalid-description'
    | 'invalid-headers'
    /** The host's token has no `run-as-user`, so the user must consent first. Otherwise the response is 400. */
    | 'consent-required'
    | 'forbidden'
    /** The address names no version of its token, or one that may not run. */
    | 'version-gone'
    | 'version-refused'
  readonly status: number
  /** The message for the user. It has several lines if a description has several problems. */
  readonly message: string
  /** The error class, such as `waiter.ServiceUnknown`, if there is one. */
  readonly errorClass: string | undefined
  readonly details: Readonly<Record<string, unknown>>
}
