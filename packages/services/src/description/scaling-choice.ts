import type { Millis } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { isBypassService } from '../request/bypass.ts'
import { datesFromFirstRelease, previousOf, type TokenRecord } from '../tokens/token.ts'
import { computeTokenMetadata } from '../tokens/token-metadata.ts'
import type { ServiceDefinition } from './description.ts'
import { profileParameters, type ServiceOverrides } from './effective-description.ts'
import type { DefaultedParameters, ScalingPolicyName } from './parameters.ts'

/** A service that sets one of these was tuned for the policy `waiter`. */
const WAITER_SETTINGS = ['scale-factor', 'scale-up-factor', 'scale-down-factor', 'idle-timeout-mins'] as const

/** How a service is scaled. This is not part of its description, so it changes no id, etag or response. */
export interface ScalingChoice {
  readonly policy: ScalingPolicyName
  /** The policy may stop the last instance. */
  readonly scalesToZero: boolean
  /** `idle-timeout-mins` was set, so it also ends a service for which the policy plans a start. */
  readonly hasIdleTimeout: boolean
  /** Until this time by the wall clock, requests would go to another version if the last instance stopped. */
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
  /** The live tokens that lead to the service. */
  readonly tokens: readonly TokenRecord[]
  readonly config: ServicesConfig
}

/** Chooses the scaling policy of a service (rules M9 to M11). */
export function chooseScaling({ definition, overrides, tokens, config }: ScalingChoiceInput): ScalingChoice {
  const { core, effective } = definition
  const profile = profileParameters(core.profile, config)
  const isSet = (name: keyof DefaultedParameters): boolean =>
    (overrides?.[name] ?? core[name] ?? profile[name]) !== undefined || config.chosenDefaults?.includes(name) === true
  const isNew = tokens.length > 0 && !tokens.some(datesFromFirstRelease)
  const policy = effective['scaling-policy'] ?? (isNew && !WAITER_SETTINGS.some(isSet) ? 'adaptive' : 'waiter')
  if (policy === 'waiter') return WAITER_SCALING
  const hasMinimum = isSet('min-instances') && effective['min-instances'] > 0
  return {
    policy,
    // Clients of a bypass service connect to its instances, so their requests cannot start one.
    scalesToZero: !hasMinimum && effective['idle-timeout-mins'] !== 0 && !isBypassService(effective),
    hasIdleTimeout: isSet('idle-timeout-mins'),
    keepsOneUntilMs: Math.max(0, ...tokens.map(token => rolloutEndOf(token, config))),
  }
}

function rolloutEndOf(token: TokenRecord, config: ServicesConfig): Millis {
  if (previousOf(token) === undefined) return 0
  const metadata = computeTokenMetadata(token, config)
  if ((metadata['traffic-split']?.percent ?? 100) < 100) return Number.POSITIVE_INFINITY
  return token['last-update-time'] + metadata['fallback-period-secs'] * 1_000
}
