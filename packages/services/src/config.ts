import { type DefaultedParameters, PARAMETER_DEFAULTS, type ParameterName } from './description/parameters.ts'

/**
 * The cluster's settings for descriptions and tokens. It is plain data, which the pure functions here take as a
 * parameter.
 */
export interface ServicesConfig {
  /** This cluster's name: `root` of tokens created here, `WAITER_CLUSTER` of instances. */
  readonly clusterName: string
  /** What every service id begins with, for example `waiter-service-`. */
  readonly servicePrefix: string
  /** Lower-case host names under which Waiter's own API answers; none of them can be a token. */
  readonly waiterHostnames: readonly string[]
  /**
   * The machine's lower-case name, if it is not in `waiterHostnames`. Waiter's API also answers under this name, unless
   * a token already has it. Other programs share the name.
   */
  readonly machineHostname?: string | undefined
  readonly defaults: DefaultedParameters
  /** True if operators have set the default of `health-check-url`, so applications are expected to serve that page. */
  readonly isHealthCheckUrlChosen?: boolean
  /** The names of the defaults that operators have set. */
  readonly chosenDefaults?: readonly string[]
  /** The upper limit of each parameter: a number's value, or a string's length in characters. */
  readonly constraints: Readonly<Partial<Record<ParameterName, { readonly max: number }>>>
  /** Named sets of defaults, chosen with the parameter `profile`. May hold token metadata defaults as well. */
  readonly profiles: Readonly<Record<string, Profile>>
  /** The first mapping whose pattern matches the whole service name gives the metric group. */
  readonly metricGroupMappings: readonly MetricGroupMapping[]
  readonly token: TokenConfig
  /** `x-waiter-*` headers (without the prefix) that end a request with 400. */
  readonly unsupportedHeaders: readonly string[]
  /** Services may name a `namespace` that is not their user's; the scheduler says which ones they may use. */
  readonly hasSharedNamespaces?: boolean
  /** The names that the parameter `scheduler` can select. Default: `process`. */
  readonly platforms?: readonly string[]
}

export interface Profile {
  readonly defaults: Readonly<Record<string, unknown>>
}

export interface MetricGroupMapping {
  readonly pattern: string
  readonly group: string
}

export interface TokenConfig {
  /** How many former versions a token keeps. */
  readonly historyLengthMax: number
  /** Live tokens one owner may have. */
  readonly liveTokensPerOwnerMax: number
  /** Bytes that all tokens of one owner may have in the store, former versions included. */
  readonly storedBytesPerOwnerMax: number
  /** Tokens updated after this moment with `service-mapping: default` are treated as `exclusive` (ms since the epoch). */
  readonly exclusivePromotionStartTimeMs: number
  /** Which cluster a token created through this request host belongs to; other hosts: `clusterName`. */
  readonly clusterByHost: Readonly<Record<string, string>>
  readonly defaults: TokenDefaults
}

/** Token metadata that applies when neither token nor profile says otherwise. */
export interface TokenDefaults {
  readonly 'fallback-period-secs': number
  readonly 'https-redirect': boolean
  readonly 'queue-timeout-ms': number
  readonly 'service-mapping': 'default' | 'exclusive' | 'legacy'
  readonly 'socket-timeout-ms': number
  readonly 'stale-timeout-mins': number
  readonly 'streaming-timeout-ms': number
  readonly 'withdraw-bad-versions': boolean
}

/** 2050-01-01T00:00:00Z: promotion of `default` to `exclusive` is off until a deployment turns it on. */
const NEVER_PROMOTE_MS = 2_524_608_000_000

/** The default configuration, with the given fields replaced. */
export function createServicesConfig(changes: Partial<ServicesConfig> = {}): ServicesConfig {
  return {
    clusterName: 'waiter',
    servicePrefix: 'waiter-service-',
    waiterHostnames: ['localhost', '127.0.0.1', '[::1]'],
    defaults: PARAMETER_DEFAULTS,
    constraints: { cmd: { max: 1200 }, cpus: { max: 32 }, mem: { max: 131_072 } },
    profiles: {},
    metricGroupMappings: [],
    token: {
      historyLengthMax: 5,
      liveTokensPerOwnerMax: 1000,
      storedBytesPerOwnerMax: 64 * 1024 * 1024,
      exclusivePromotionStartTimeMs: NEVER_PROMOTE_MS,
      clusterByHost: {},
      defaults: {
        'fallback-period-secs': 300,
        'https-redirect': false,
        'queue-timeout-ms': 300_000,
        'service-mapping': 'legacy',
        'socket-timeout-ms': 900_000,
        'stale-timeout-mins': 15,
        'streaming-timeout-ms': 60_000,
        'withdraw-bad-versions': true,
      },
    },
    unsupportedHeaders: ['maintenance'],
    ...changes,
  }
}
