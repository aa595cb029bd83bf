import type { NamesWith, ValuesOf } from './keys/key-entry.ts'
import { defaultsOf, type ParameterName, USER_METADATA } from './keys/key-table.ts'
import type { METADATA_ENTRIES } from './keys/metadata-entries.ts'
import type { PodFieldsConfig } from './keys/pods/pod-checks.ts'
import { type DefaultedParameters, PARAMETER_DEFAULTS } from './model/parameters.ts'
import type { PlatformKind } from './model/platform-kinds.ts'

/**
 * The cluster's settings for descriptions and tokens. It is plain data, which the pure functions here take as a
 * parameter.
 */
export interface ServicesConfig extends PodFieldsConfig {
  /** This cluster's name. It is the `root` of tokens created here, and `WAITER_CLUSTER` in instances. */
  readonly clusterName: string
  /** The prefix of every service id, for example `waiter-service-`. */
  readonly servicePrefix: string
  /** The lower-case host names of Waiter's own API. They cannot be used as token names. */
  readonly waiterHostnames: readonly string[]
  /**
   * The machine's lower-case host name, if it is not in `waiterHostnames`. Waiter's API is also served under this name,
   * unless a token already has it. Other programs on the machine may be reached under the same name.
   */
  readonly machineHostname?: string | undefined
  /** The Kubernetes Service in front of the routers, if it is configured. */
  readonly routerService?: RouterService | undefined
  /** The configured `object-namespaces` of each Kubernetes platform. The store has those that the leader has added. */
  readonly objectNamespaces?: Readonly<Record<string, readonly string[]>>
  readonly defaults: DefaultedParameters
  /** True if operators have set the default of `health-check-url`, so applications are expected to serve that page. */
  readonly isHealthCheckUrlChosen?: boolean
  /** The names of the defaults that operators have set. */
  readonly chosenDefaults?: readonly string[]
  /** The upper limit of each parameter: a number's value, or a string's length in characters. */
  readonly constraints: Readonly<Partial<Record<ParameterName, { readonly max: number }>>>
  /** Named sets of defaults, selected with the parameter `profile`. They may include defaults for token metadata. */
  readonly profiles: Readonly<Record<string, Profile>>
  /** The first mapping whose pattern matches the whole service name gives the metric group. */
  readonly metricGroupMappings: readonly MetricGroupMapping[]
  readonly token: TokenConfig
  /** The `x-waiter-*` headers (without the prefix) for which a request is rejected with 400. */
  readonly unsupportedHeaders: readonly string[]
  /** If true, services may use a `namespace` other than their user's. The scheduler decides which ones are allowed. */
  readonly hasSharedNamespaces?: boolean
  /** The names that the parameter `scheduler` can select. Default: `process`. */
  readonly platforms?: readonly string[]
  /** The cluster's capacity and quotas, if any are set. */
  readonly resourceLimits?: ResourceLimits | undefined
  /** The platform of a service that has no image and names no platform. */
  readonly defaultPlatform?: string | undefined
  /** The kind of each platform, by its name. */
  readonly platformKinds?: Readonly<Record<string, PlatformKind>>
  /** The platform of a service that has an image and names no platform. */
  readonly imagePlatform?: string | undefined
  /** Set if Waiter's own hosts run images. */
  readonly containers?: { readonly allowsCommands: boolean } | undefined
  /** The remote platforms that have a `release-url`, from which their pods or tasks download releases. */
  readonly platformsWithReleases?: readonly string[]
  /** The user of all requests, if this Waiter has only one. */
  readonly oneUser?: string | undefined
}

export interface RouterService {
  /** The API answers at this short name too, unless a token already has it. */
  readonly name: string
  readonly namespace: string
  /** The cluster's DNS domain, such as `cluster.local`. */
  readonly domain: string
  readonly port: number
  /** The namespace of the DNS names of tokens that are not Kubernetes objects. Undefined if DNS names are off. */
  readonly tokenNamespace?: string | undefined
  /** The Service beside this one to which the DNS names lead, if this one leads to the public port. */
  readonly insideName?: string
}

/** A limit on CPUs and memory. `Infinity` means unlimited. */
interface ResourceLimit {
  readonly cpus: number
  readonly memMb: number
}

/** The settings `scaling.capacity` and `scaling.quotas`. The quota `*` applies to each user without their own. */
export interface ResourceLimits {
  readonly capacity: ResourceLimit
  readonly quotas: ReadonlyMap<string, ResourceLimit>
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
  /** The maximum number of live (not deleted) tokens per owner. */
  readonly liveTokensPerOwnerMax: number
  /** The maximum stored size of all tokens of one owner, including their former versions. */
  readonly storedBytesPerOwnerMax: number
  /**
   * A time in ms since the epoch. Tokens with `service-mapping: default` that were updated after it are treated as
   * `exclusive`, so they do not share a service with other tokens.
   */
  readonly exclusivePromotionStartTimeMs: number
  /** Maps a request's host to the cluster of tokens created through it. Other hosts use `clusterName`. */
  readonly clusterByHost: Readonly<Record<string, string>>
  readonly defaults: TokenDefaults
}

/** The token metadata that applies if neither the token nor its profile sets a value. */
export interface TokenDefaults extends Pick<ValuesOf<Metadata>, NamesWith<Metadata, 'default'>> {}
type Metadata = typeof METADATA_ENTRIES

/**
 * 2050-01-01T00:00:00Z, the default time from which `service-mapping: default` is treated as `exclusive`. It is so far
 * in the future that this stays off until an operator sets an earlier time.
 */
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
      defaults: defaultsOf(USER_METADATA) as unknown as TokenDefaults,
    },
    unsupportedHeaders: ['maintenance'],
    ...changes,
  }
}
