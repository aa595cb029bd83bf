import type { ServiceId } from '@waiter/base'
import type { AuthorizationMode } from '../access/authorization-mode.ts'
import type { DescriptionSource } from '../access/env-access.ts'
import type { EffectiveDescription, ServiceDefinition, ServiceDescription } from '../description/description.ts'
import type { SourceToken, TokenRecord } from '../tokens/token.ts'
import type { EffectiveTokenMetadata } from '../tokens/token-metadata.ts'

/** The tokens that a request names and their contents, before users, headers and validation are applied. */
export interface Discovery {
  /** Names as given: tokens, or `^SERVICE-ID#<service-id>`. */
  readonly names: readonly string[]
  /** `header`: from `x-waiter-token`; `host`: the request's host is the token. */
  readonly source: 'header' | 'host' | 'none'
  /** The existing tokens in order, with their records, which include their history. */
  readonly records: readonly DiscoveredToken[]
  /** The token or service behind each name, in order. `withholdSecrets` uses all of them to filter the variables. */
  readonly sources: readonly DescriptionSource[]
  /** Service parameters of all tokens; later ones win, `env` and `metadata` merge key by key. */
  readonly template: ServiceDescription
  readonly metadata: EffectiveTokenMetadata
  /** Set when the tokens are down for maintenance: answer 503 with this before anything else. */
  readonly maintenance: Maintenance | undefined
  readonly isHttpsRedirected: boolean
  /** True when the one token says `authentication: disabled`: the request needs no user. */
  readonly isAuthenticationDisabled: boolean
  /** True when a raw service id was among the names. */
  readonly hasRawServiceId: boolean
}

export interface DiscoveredToken extends SourceToken {
  readonly record: TokenRecord
}

export interface Maintenance {
  readonly token: string
  readonly owner: string
  readonly message: string
}

/** Timeouts that the tokens set, with defaults, in milliseconds. Headers may change them per request. */
export interface TokenTimeouts {
  readonly queueTimeoutMs: number
  readonly socketTimeoutMs: number
  /** A token or its profile sets it; otherwise it is the default. */
  readonly isSocketTimeoutSet?: boolean
  readonly streamingTimeoutMs: number
  /** True if a token sets the streaming timeout; otherwise the default applies. */
  readonly isStreamingTimeoutSet?: boolean
}

/** Everything a router needs to know to serve a request. Plain, immutable: it may be cached. */
export interface Descriptor {
  readonly serviceId: ServiceId
  readonly core: ServiceDescription
  readonly effective: EffectiveDescription
  readonly definition: ServiceDefinition
  /** The tokens that the service was resolved from, excluding raw service ids. */
  readonly tokens: readonly SourceToken[]
  /**
   * The references that keep the service from becoming stale: its tokens, or else raw service ids. Empty if on the fly.
   */
  readonly reference: readonly SourceToken[]
  /** Any description header or `x-waiter-token` present? Such requests see no consent page and no interstitial. */
  readonly isOnTheFly: boolean
  readonly hasDescriptionHeaders: boolean
  /** Where run-as-user comes from: tokens, a header, the requester, or the one user of a Waiter in one-user mode. */
  readonly runAsUserSource: 'token' | 'header' | 'requester' | 'one-user'
  /** One token, no description headers, and the token names both users: any permitted user may start it. */
  readonly isPreauthorized: boolean
  readonly isAuthenticationDisabled: boolean
  readonly authorizationMode: AuthorizationMode
  readonly timeouts: TokenTimeouts
  /** How many seconds after the last change an older healthy version may serve in place of this one. */
  readonly fallbackPeriodSecs: number
  readonly staleTimeoutMins: number
  readonly discovery: Discovery
}

/** Why a request could not be resolved to a service. This is an expected outcome of an invalid request. */
export interface DescriptorError {
  readonly kind:
    | 'token-not-found'
    | 'unknown-service'
    | 'unsupported-headers'
    | 'invalid-description'
    | 'invalid-headers'
    /** A host token without `run-as-user`: the user must consent first, or the answer is 400. */
    | 'consent-required'
    | 'forbidden'
  readonly status: number
  /** For the user; several lines when a description has several problems. */
  readonly message: string
  /** `waiter.ServiceUnknown` and the like, when there is one. */
  readonly errorClass: string | undefined
  readonly details: Readonly<Record<string, unknown>>
}
