import { createServicesConfig, type ServicesConfig } from '@waiter/services'
import { type Json, numberOf, objectOf, textOf } from '../http/waiter-api.ts'
import { readPlatforms } from '../lookup/platforms.ts'

/** Waiter's settings show this value too, although the key has no built-in default. */
const SHOWN_DEFAULTS = { 'https-redirect': false }

/** The server settings that determine how a token behaves on that server. */
export interface ServerRules {
  /** True if the server is Two Sigma's original Waiter. */
  readonly isOriginal: boolean
  readonly config: ServicesConfig
  /** The kind of each platform, by name. */
  readonly platforms: ReadonlyMap<string, string>
  readonly authenticator: string
  /** The server's default scaling policy. A server that has no such setting scales like the policy named `waiter`. */
  readonly scalingPolicy: string
}

/** Reads `/settings` of this Waiter or of the original. Missing keys have their built-in defaults. */
export function readServerRules(settings: Json): ServerRules {
  const base = createServicesConfig()
  const tokens = objectOf(settings, 'token-config')
  const platforms = readPlatforms(objectOf(settings, 'scheduler-config'))
  const { 'scaling-policy': policy = 'waiter', ...defaults } = objectOf(settings, 'service-description-defaults')
  const profiles = objectOf(settings, 'profile-config')
  const hostnames = asList(settings['hostname']).map(name => String(name).toLowerCase())
  const config = createServicesConfig({
    waiterHostnames: [...base.waiterHostnames, ...hostnames],
    defaults: { ...base.defaults, ...defaults },
    constraints: objectOf(settings, 'service-description-constraints'),
    profiles: Object.fromEntries(
      Object.keys(profiles).map(name => [name, { defaults: objectOf(objectOf(profiles, name), 'defaults') }]),
    ),
    metricGroupMappings: asList(settings['metric-group-mappings'])
      .map(asList)
      .map(([pattern, group]) => ({ pattern: String(pattern), group: String(group) })),
    token: {
      ...base.token,
      liveTokensPerOwnerMax: numberOf(tokens, 'limit-per-owner') || base.token.liveTokensPerOwnerMax,
      defaults: { ...SHOWN_DEFAULTS, ...base.token.defaults, ...objectOf(tokens, 'token-defaults') },
    },
    hasSharedNamespaces: [...platforms.values()].includes('kubernetes'),
  })
  const authenticator = textOf(objectOf(settings, 'authenticator-config'), 'kind')
  const isOriginal = Object.hasOwn(settings, 'zookeeper')
  return { isOriginal, config, platforms, authenticator, scalingPolicy: String(policy) }
}

function asList(value: unknown): readonly unknown[] {
  return [value ?? []].flat()
}
