import type { Millis } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { findFormerDefaults } from '../migrations/first-release.ts'
import type { ServiceDefinition, ServiceDescription } from '../model/description.ts'
import type { DefaultedParameters, ScalingPolicyName } from '../model/parameters.ts'
import { previousOf, type TokenRecord } from '../model/token.ts'
import { computeTokenMetadata } from '../tokens/token-metadata.ts'
import type { JsonObject } from '../values/json.ts'
import { isBypassService } from './bypass.ts'
import { profileParameters, type ServiceOverrides } from './effective-description.ts'

/** The parameters that only the scaling policy `waiter` reads. */
export const SCALE_FACTORS = ['scale-factor', 'scale-up-factor', 'scale-down-factor'] as const
/** The original's settings for scaling. A service that has one of them, and no `auto-tune`, was written for `waiter`. */
const WAITER_SETTINGS = [...SCALE_FACTORS, 'idle-timeout-mins'] as const

/** How a service is scaled. This is not part of its description, so it changes no id, etag or response. */
export interface ScalingChoice {
  readonly policy: ScalingPolicyName
  /** The policy may stop the last instance. */
  readonly scalesToZero: boolean
  /**
   * True if `idle-timeout-mins` was set explicitly. That timeout then stops an idle service even if the scaling policy
   * plans to start an instance for it.
   */
  readonly hasIdleTimeout: boolean
  /**
   * The time until which the service keeps at least one instance. Without an instance, its requests would be
   * routed to another version of the token.
   */
  readonly keepsOneUntilMs: Millis
}

export const WAITER_SCALING: ScalingChoice = {
  policy: 'waiter',
  scalesToZero: false,
  hasIdleTimeout: true,
  keepsOneUntilMs: 0,
}

export interface ScalingChoiceInput {
  readonly definition: ServiceDefinition
  readonly overrides: ServiceOverrides | undefined
  /** The live tokens that refer to the service. */
  readonly tokens: readonly TokenRecord[]
  readonly config: ServicesConfig
  /** Converts the time of a write to the clock that `keepsOneUntilMs` should use. The default is the wall clock. */
  readonly momentOfWrite?: (wallMs: Millis) => Millis
}

/** Returns true if the description, its profile or the cluster's configuration sets this parameter. */
export function isParameterSet(
  name: keyof DefaultedParameters,
  description: ServiceDescription,
  config: ServicesConfig,
): boolean {
  const value = description[name] ?? profileParameters(description.profile, config)[name]
  return value !== undefined || config.chosenDefaults?.includes(name) === true
}

/** Returns the defaults that the cluster's configuration sets, without the built-in ones. */
export function operatorsDefaults({ defaults, chosenDefaults = [] }: ServicesConfig): JsonObject {
  return Object.fromEntries(Object.entries(defaults).filter(([name]) => chosenDefaults.includes(name)))
}

export function hasWaiterSetting(keys: JsonObject): boolean {
  return WAITER_SETTINGS.some(name => keys[name] !== undefined)
}

/**
 * The policy of a token that does not set `scaling-policy`. The first of the description, its profile and the cluster's
 * defaults that has `auto-tune` or one of the original's settings decides, and there `auto-tune` wins.
 */
export function chooseDefaultPolicy(description: ServiceDescription, config: ServicesConfig): ScalingPolicyName {
  const sources = [description, profileParameters(description.profile, config), operatorsDefaults(config)]
  const tuning = sources.find(keys => keys['auto-tune'] !== undefined)
  const isTuning = (keys: JsonObject): boolean => keys === tuning && keys['auto-tune'] === true
  const deciding = sources.find(keys => isTuning(keys) || hasWaiterSetting(keys))
  return deciding === undefined || isTuning(deciding) ? 'adaptive' : 'waiter'
}

/** The policy of a service with these tokens that does not set `scaling-policy`. */
export function chooseUnsetPolicy(
  description: ServiceDescription,
  tokens: readonly TokenRecord[],
  config: ServicesConfig,
): ScalingPolicyName {
  if (description['auto-tune'] === true) return chooseDefaultPolicy(description, config)
  if (tokens.length === 0) return 'waiter'
  return findFormerDefaults(tokens).scalingPolicy ?? chooseDefaultPolicy(description, config)
}

/** Chooses the scaling policy of a service (rules M9 to M11). */
export function chooseScaling(input: ScalingChoiceInput): ScalingChoice {
  const { definition, overrides, tokens, config } = input
  const { core, effective } = definition
  const description = { ...core, ...overrides }
  const isSet = (name: keyof DefaultedParameters): boolean => isParameterSet(name, description, config)
  const policy = effective['scaling-policy'] ?? chooseUnsetPolicy(description, tokens, config)
  if (policy === 'waiter') return WAITER_SCALING
  // An owner who sets `idle-timeout-mins`, and names no policy, expects the last instance to stay for that time.
  const staysUntilIdle = effective['scaling-policy'] === undefined && isSet('idle-timeout-mins')
  const hasMinimum = isSet('min-instances') ? effective['min-instances'] > 0 : staysUntilIdle
  return {
    policy,
    // A service whose clients connect directly to its instances never scales to zero, because their requests bypass the
    // routers and so could not start an instance.
    scalesToZero: !hasMinimum && effective['idle-timeout-mins'] !== 0 && !isBypassService(effective),
    hasIdleTimeout: isSet('idle-timeout-mins'),
    keepsOneUntilMs: Math.max(0, ...tokens.map(token => rolloutEndOf(token, input))),
  }
}

function rolloutEndOf(token: TokenRecord, { config, momentOfWrite = wallMs => wallMs }: ScalingChoiceInput): Millis {
  if (previousOf(token) === undefined) return 0
  const metadata = computeTokenMetadata(token, config)
  if ((metadata['traffic-split']?.percent ?? 100) < 100) return Number.POSITIVE_INFINITY
  return momentOfWrite(token['last-update-time']) + metadata['fallback-period-secs'] * 1_000
}

/** The `concurrency-level` that goes with `auto-tune`. It is only an upper limit, so it also suits a server with few workers. */
export const TUNED_LEVEL = 250
