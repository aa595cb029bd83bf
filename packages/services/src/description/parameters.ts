import { checkPodParameter, type PodFieldsConfig, type PodParameters } from '../pods/pod-parameters.ts'
import { checkAllowedParams, checkEnv, checkMetadata } from '../values/map-checks.ts'
import {
  booleanValue,
  integerBetween,
  integerFrom,
  nameText,
  nonBlankText,
  numberBetween,
  numberWhere,
  oneOf,
  type ValueCheck,
} from '../values/value-checks.ts'
import { type Affinity, checkAffinity } from './affinity.ts'
import { KPA_DECLARATIONS, type KpaParameters } from './kpa-parameters.ts'
import {
  checkCommandType,
  checkHost,
  checkInstanceCount,
  checkMetricGroup,
  checkName,
  checkOpenFraction,
  checkPortIndex,
  checkPositive,
  checkProto,
  checkProtoOrNull,
  checkRelease,
  checkUrlPath,
} from './parameter-checks.ts'
import { STAY_DECLARATIONS, type StayParameters } from './stay-parameters.ts'

/** Protocols that Waiter can speak to an instance. */
export type BackendProto = 'http' | 'https' | 'h2' | 'h2c'
/**
 * Ways to choose the instance that gets a request. Each has its picker in `packages/slots/src/balancing/picker.ts`.
 */
export const LOAD_BALANCING = ['oldest', 'youngest', 'random', 'least-loaded', 'round-robin'] as const
export type LoadBalancing = (typeof LOAD_BALANCING)[number]
const SCALING_POLICIES = ['adaptive', 'kpa', 'waiter'] as const
export type ScalingPolicyName = (typeof SCALING_POLICIES)[number]
type CheckAuthentication = 'disabled' | 'standard'

/** The parameters that every service must set. */
export interface RequiredParameters {
  readonly cmd: string
  readonly cpus: number
  readonly mem: number
  readonly 'run-as-user': string
  readonly version: string
}

/** Parameters with a default. */
export interface DefaultedParameters {
  readonly 'allowed-params': readonly string[]
  readonly authentication: string
  readonly 'backend-proto': BackendProto
  readonly 'concurrency-level': number
  readonly 'distribution-scheme': 'balanced' | 'simple'
  readonly env: Readonly<Record<string, string>>
  readonly 'expired-instance-restart-rate': number
  readonly 'grace-period-secs': number
  readonly 'health-check-authentication': CheckAuthentication
  readonly 'health-check-interval-secs': number
  readonly 'health-check-max-consecutive-failures': number
  readonly 'health-check-port-index': number
  readonly 'health-check-proto': BackendProto | null
  readonly 'health-check-url': string
  readonly 'idle-timeout-mins': number
  readonly 'instance-expiry-mins': number
  readonly 'interstitial-secs': number
  readonly 'jitter-threshold': number
  readonly 'load-balancing': LoadBalancing
  readonly 'max-instances': number
  readonly 'max-queue-length': number
  readonly metadata: Readonly<Record<string, string>>
  readonly 'min-instances': number
  readonly 'permitted-user': string
  readonly ports: number
  readonly 'restart-backoff-factor': number
  readonly 'routing-mode': string
  readonly 'scale-down-factor': number
  readonly 'scale-factor': number
  readonly 'scale-up-factor': number
  readonly 'termination-grace-period-secs': number
}

/** Parameters that a service may leave out. */
export interface OptionalParameters extends PodParameters, KpaParameters, StayParameters {
  readonly affinity: Affinity
  readonly 'cmd-type': string
  readonly 'data-directory': boolean
  readonly 'health-check-host': string
  readonly image: string
  readonly 'liveness-check-authentication': CheckAuthentication
  readonly 'liveness-check-interval-secs': number
  readonly 'liveness-check-max-consecutive-failures': number
  readonly 'liveness-check-port-index': number
  readonly 'liveness-check-proto': BackendProto | null
  readonly 'liveness-check-url': string
  readonly 'metric-group': string
  readonly name: string
  readonly namespace: string
  readonly price: number
  readonly profile: string
  readonly release: string
  readonly 'scaling-policy': ScalingPolicyName
  readonly 'scaling-priority': number
  readonly scheduler: string
  readonly 'single-instance': boolean
  readonly standby: boolean
  readonly wear: number
}

/** Every parameter of a service, under its wire name. */
export type Parameters = RequiredParameters & DefaultedParameters & OptionalParameters
export type ParameterName = keyof Parameters

/** Everything that the code and the documentation know about one parameter. */
interface Declaration {
  readonly check: ValueCheck
  /** One or two sentences for docs/reference/parameters.md. */
  readonly about: string
  /** If true, an override may change the parameter without creating a new service. */
  readonly isOverridable?: true
  /**
   * If true, the value of this parameter's `x-waiter-*` header is used as plain text instead of being parsed as JSON.
   */
  readonly isTextHeader?: true
  /** The parameter is accepted for compatibility with the original Waiter, but is ignored. */
  readonly hasNoEffect?: true
}

type Declarations = {
  readonly [Name in ParameterName]: Declaration &
    (Name extends keyof DefaultedParameters ? { readonly default: DefaultedParameters[Name] } : unknown)
}

const TEXT = { isTextHeader: true } as const
const OVERRIDABLE = { isOverridable: true } as const
const NO_EFFECT = { hasNoEffect: true } as const

/**
 * All service parameters. They are hashed into service ids in this order, so a new parameter may be inserted anywhere,
 * but existing ones must not be reordered.
 */
const DECLARATIONS: Declarations = {
  affinity: {
    ...TEXT,
    check: checkAffinity,
    about: '`cookie` or `header:NAME`: the requests of one [session](../guides/sessions.md) go to one instance.',
  },
  'allowed-params': {
    ...TEXT,
    check: checkAllowedParams,
    default: [],
    about: 'Variables of `env` that a request may set with `x-waiter-param-NAME`.',
  },
  authentication: {
    ...TEXT,
    ...OVERRIDABLE,
    check: checkName,
    default: 'standard',
    about: '`disabled` lets everybody use the service without a login. Then `permitted-user` must be `*`.',
  },
  'backend-proto': {
    ...TEXT,
    check: checkProto,
    default: 'http',
    about: 'What instances speak: `http`, `https`, or HTTP/2 with TLS (`h2`) or without (`h2c`).',
  },
  cmd: {
    ...TEXT,
    check: nonBlankText(),
    about: 'The shell command that starts the server. It listens on `$PORT`. With `image` it may be absent.',
  },
  'cmd-type': { ...TEXT, check: checkCommandType, about: '`shell`, or `docker` for a container image.' },
  'concurrency-level': {
    ...OVERRIDABLE,
    check: integerBetween(1, 10_000),
    default: 1,
    about: 'How many requests an instance gets at a time.',
  },
  'config-maps': {
    check: checkPodParameter('config-maps'),
    about: '[ConfigMaps](../guides/kubernetes-pods.md#secrets-and-config-maps) that pods get as variables or files.',
  },
  cpus: { check: checkPositive, about: 'Processors that an instance needs. They limit how many may start at once.' },
  'data-directory': {
    check: booleanValue,
    about: 'Instances get a [directory that outlives them](../guides/data.md) in `$WAITER_DATA`, and stay on its host.',
  },
  'distribution-scheme': {
    ...TEXT,
    ...OVERRIDABLE,
    ...NO_EFFECT,
    check: oneOf(['balanced', 'simple']),
    default: 'balanced',
    about: 'Routers share the slots of all instances.',
  },
  env: { check: checkEnv, default: {}, about: 'Environment variables of the instances.' },
  'expired-instance-restart-rate': {
    ...OVERRIDABLE,
    check: numberWhere(value => value > 0 && value <= 1, 'a number greater than 0 and at most 1'),
    default: 0.1,
    about: 'Which share of the instances may be replaced at once when they are too old.',
  },
  gpus: {
    check: checkPodParameter('gpus'),
    about:
      '[GPUs](../guides/kubernetes-pods.md#gpus) (`nvidia.com/gpu`) that each pod gets. On Mesos, the resource `gpus` of each task.',
  },
  'grace-period-secs': {
    ...OVERRIDABLE,
    check: integerBetween(0, 3600),
    default: 30,
    about: 'How long an instance may take to start. 0: as long as it takes.',
  },
  'health-check-authentication': {
    ...TEXT,
    check: oneOf(['disabled', 'standard']),
    default: 'disabled',
    about: '`standard`: health checks carry `WAITER_USERNAME` and `WAITER_PASSWORD`.',
  },
  'health-check-interval-secs': {
    ...OVERRIDABLE,
    check: integerBetween(5, 600),
    default: 10,
    about: 'Time between health checks. It is 60 while nobody uses the service, unless it is set.',
  },
  'health-check-max-consecutive-failures': {
    ...OVERRIDABLE,
    check: integerBetween(1, 36),
    default: 5,
    about: 'An instance is stopped after so many failed checks in a row. With `grace-period-secs` 0 it never is.',
  },
  'health-check-port-index': {
    check: checkPortIndex,
    default: 0,
    about: 'Which port health checks ask: 0 is `$PORT`, 1 is `$PORT1`.',
  },
  'health-check-proto': {
    ...TEXT,
    check: checkProtoOrNull,
    default: null,
    about: 'What health checks speak. null: the same as `backend-proto`.',
  },
  'health-check-url': {
    ...TEXT,
    check: checkUrlPath,
    default: '/status',
    about: 'The path that tells whether an instance is healthy.',
  },
  'health-check-host': {
    ...TEXT,
    check: checkHost,
    about: 'The `Host` of health checks. Without it they ask for `localhost` with the port.',
  },
  'idle-timeout-mins': {
    ...OVERRIDABLE,
    check: integerBetween(0, 43_200),
    default: 30,
    about: 'The service is stopped after so long without a request. 0: never.',
  },
  image: {
    ...TEXT,
    check: nameText(1024),
    about: 'The [container image](../guides/images.md). It needs Docker, Podman, Kubernetes or Mesos.',
  },
  'instance-expiry-mins': {
    ...OVERRIDABLE,
    check: integerFrom(0),
    default: 7200,
    about: 'Older instances are replaced. 0: never.',
  },
  'interstitial-secs': {
    ...OVERRIDABLE,
    check: integerBetween(0, 3600),
    default: 0,
    about:
      'While the service starts, for so long at most, browsers see a page that says so. 0: they wait for the answer.',
  },
  'jitter-threshold': {
    ...OVERRIDABLE,
    check: numberWhere(value => value >= 0 && value < 1, 'a number from 0 to less than 1'),
    default: 0.5,
    about: 'The number of instances changes only if the wanted number differs from it by this or more.',
  },
  ...KPA_DECLARATIONS,
  'liveness-check-authentication': { ...liveness('authentication'), ...TEXT, check: oneOf(['disabled', 'standard']) },
  'liveness-check-interval-secs': { ...liveness('interval-secs'), ...OVERRIDABLE, check: integerBetween(5, 600) },
  'liveness-check-max-consecutive-failures': {
    ...liveness('max-consecutive-failures'),
    ...OVERRIDABLE,
    check: integerBetween(1, 36),
  },
  'liveness-check-port-index': { ...liveness('port-index'), check: checkPortIndex },
  'liveness-check-proto': { ...liveness('proto'), ...TEXT, check: checkProtoOrNull },
  'liveness-check-url': { ...liveness('url'), ...TEXT, check: checkUrlPath },
  'load-balancing': {
    ...TEXT,
    ...OVERRIDABLE,
    check: oneOf(LOAD_BALANCING),
    default: 'oldest',
    about: `Which instance gets a request: ${LOAD_BALANCING.map(name => `\`${name}\``).join(', ')}.`,
  },
  'max-instances': {
    ...OVERRIDABLE,
    check: checkInstanceCount,
    default: 500,
    about: 'There are never more instances, [except on unreachable hosts](../guides/scaling.md#the-instance-limit).',
  },
  'max-queue-length': {
    ...OVERRIDABLE,
    check: integerFrom(1),
    default: 1_000_000,
    about: 'How many requests may wait for an instance. Further ones get 503.',
  },
  mem: { check: checkPositive, about: 'MiB that an instance may use. It is killed when it uses more.' },
  metadata: {
    check: checkMetadata,
    default: {},
    about: 'Labels of your own, by which `/apps` and `/tokens` can filter.',
  },
  'metric-group': {
    ...TEXT,
    check: checkMetricGroup,
    about: 'A label of its metrics. Without it `metric-group-mappings` decides, else it is `other`.',
  },
  'min-instances': {
    ...OVERRIDABLE,
    // Accept 0 here. `validateDescription` checks separately that the scaling policy allows it.
    check: integerBetween(0, 2000),
    default: 1,
    about:
      'The fewest instances of a running service. The default is 1 only with `waiter`, and 0 with `adaptive` and `kpa`.',
  },
  name: { ...TEXT, check: checkName, about: 'A name for people. It is part of the service id.' },
  namespace: {
    ...TEXT,
    check: checkName,
    about: 'The namespace of its pods, with Kubernetes. `*`: called like `run-as-user`. Processes have none.',
  },
  'node-selector': {
    check: checkPodParameter('node-selector'),
    about: 'Labels that a Kubernetes node must have to run the pods.',
  },
  'permitted-user': {
    ...TEXT,
    check: checkName,
    default: '*',
    about: 'Who may use the service. `*`: everybody who is logged in.',
  },
  'pod-template': {
    check: checkPodParameter('pod-template'),
    about: '[Further fields](../guides/kubernetes-pods.md#the-pod-template) of the pods: volumes, sidecars, affinity.',
  },
  ports: { check: integerBetween(1, 10), default: 1, about: 'How many ports an instance gets: `$PORT`, `$PORT1` …' },
  price: {
    ...OVERRIDABLE,
    check: numberBetween(1, 10_000),
    about: 'With `adaptive`: how many instance-seconds you pay to save one second of waiting. Default: 15.',
  },
  profile: { ...TEXT, check: checkName, about: 'A named set of defaults, from `profile-config`.' },
  release: {
    ...TEXT,
    check: checkRelease,
    about: 'The uploaded code in whose directory `cmd` starts: `sha256:` and a hash. `waiter deploy` sets it.',
  },
  'restart-backoff-factor': {
    ...OVERRIDABLE,
    check: numberWhere(value => value >= 1, 'a number that is at least 1'),
    default: 2,
    about: 'The pause between failed starts grows by this factor, up to a minute.',
  },
  'routing-mode': {
    ...TEXT,
    check: oneOf(['default', 'waiter-router', 'headless', 'ingress-distributed', 'ingress-centralized']),
    default: 'default',
    about: '`headless` and the two `ingress-` modes: clients connect to the instances directly.',
  },
  'run-as-user': {
    ...TEXT,
    check: checkName,
    about: 'Who the instances run as. A token without it, or with `*`, runs as the user who asks.',
  },
  'scale-down-factor': {
    ...OVERRIDABLE,
    check: checkOpenFraction,
    default: 0.001,
    about: 'When scaling down, the fraction of the gap to the wanted number that is closed each second.',
  },
  'scale-factor': {
    ...OVERRIDABLE,
    check: numberWhere(value => value > 0 && value <= 2, 'a number greater than 0 and at most 2'),
    default: 1,
    about: 'Wanted instances = outstanding requests × `scale-factor` / `concurrency-level`.',
  },
  'scale-up-factor': {
    ...OVERRIDABLE,
    check: checkOpenFraction,
    default: 0.1,
    about: 'When scaling up, the fraction of the gap to the wanted number that is closed each second.',
  },
  'scaling-policy': {
    ...TEXT,
    ...OVERRIDABLE,
    check: oneOf(SCALING_POLICIES),
    about:
      '`adaptive`, `kpa` or `waiter`. The [default](../guides/scaling.md#the-default-policy) depends on the token.',
  },
  'scaling-priority': {
    ...OVERRIDABLE,
    check: integerBetween(1, 100),
    about: 'Its weight among the services of its user in a [full cluster](../operations/capacity.md). Default: 1.',
  },
  scheduler: {
    ...TEXT,
    check: checkName,
    about: 'The [platform](../operations/platforms.md) that runs the service. An unknown name is ignored.',
  },
  secrets: {
    check: checkPodParameter('secrets'),
    about: '[Secrets](../guides/kubernetes-pods.md#secrets-and-config-maps) that pods get as variables or files.',
  },
  'service-account': {
    ...TEXT,
    check: checkPodParameter('service-account'),
    about: 'The Kubernetes service account of the pods. Without it they get no API token.',
  },
  'single-instance': {
    check: booleanValue,
    about:
      '[At most one instance](../guides/versions.md#applications-that-must-not-run-twice) of the token exists at any time.',
  },
  ...STAY_DECLARATIONS,
  standby: {
    ...OVERRIDABLE,
    check: booleanValue,
    about: '`false`: the last instance stops even if its host has room for [standby](../operations/standby.md).',
  },
  'termination-grace-period-secs': {
    ...OVERRIDABLE,
    check: integerBetween(0, 300),
    default: 0,
    about: 'Time between SIGTERM and SIGKILL, at least 3 s.',
  },
  tolerations: {
    check: checkPodParameter('tolerations'),
    about: 'Taints of Kubernetes nodes that the pods tolerate, written as in a pod spec.',
  },
  version: { ...TEXT, check: checkName, about: 'Any text. Another version is another service.' },
  wear: {
    ...OVERRIDABLE,
    check: numberBetween(0, 10_000),
    about: 'With `adaptive`: what a start costs besides its time, in instance-seconds. Default: 10.',
  },
}

const REQUIRED: readonly string[] = [
  'cmd',
  'cpus',
  'mem',
  'run-as-user',
  'version',
] satisfies (keyof RequiredParameters)[]

/** A parameter's declaration with its name, and with every flag set explicitly. */
export interface ParameterRule {
  readonly name: ParameterName
  readonly about: string
  readonly default: unknown
  readonly isRequired: boolean
  readonly isOverridable: boolean
  readonly isTextHeader: boolean
  readonly hasNoEffect: boolean
  /** Without `config`, the check accepts every value that some cluster may allow. */
  readonly check: ValueCheck & ((value: unknown, name: string, config?: PodFieldsConfig) => string | undefined)
}

/** All service parameters, in the order in which they are hashed into a service id. */
export const PARAMETERS: readonly ParameterRule[] = Object.entries<Declaration & { readonly default?: unknown }>(
  DECLARATIONS,
).map(([name, declaration]) => ({
  name: name as ParameterName,
  default: declaration.default,
  isRequired: REQUIRED.includes(name),
  isOverridable: declaration.isOverridable === true,
  isTextHeader: declaration.isTextHeader === true,
  hasNoEffect: declaration.hasNoEffect === true,
  check: declaration.check,
  about: declaration.about,
}))

/** The defaults of all parameters that have one. */
export const PARAMETER_DEFAULTS: DefaultedParameters = Object.fromEntries(
  PARAMETERS.filter(rule => rule.default !== undefined).map(rule => [rule.name, rule.default]),
) as unknown as DefaultedParameters

const ruleByName: ReadonlyMap<string, ParameterRule> = new Map(PARAMETERS.map(rule => [rule.name, rule]))

/** Returns the rule of a parameter, or undefined if no parameter has that name. */
export function findParameter(name: string): ParameterRule | undefined {
  return ruleByName.get(name)
}

/** Declares a liveness parameter. These have no effect, because health checks alone decide which instances stop. */
function liveness(rest: string): Pick<Declaration, 'about' | 'hasNoEffect'> {
  return { ...NO_EFFECT, about: `Health checks do its work: see \`health-check-${rest}\`.` }
}
