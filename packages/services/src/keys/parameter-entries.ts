import { checkKeep } from '../data/kept-paths.ts'
import { checkAffinity } from '../description/affinity.ts'
import {
  checkCommandType,
  checkInstanceCount,
  checkMetricGroup,
  checkName,
  checkOpenFraction,
  checkPositive,
  checkProto,
  checkRelease,
} from '../description/parameter-checks.ts'
import {
  BUSY_SECS_DEFAULT,
  checkBusyCheck,
  checkStaySecs,
  SESSION_IDLE_SECS_DEFAULT,
} from '../description/stay-parameters.ts'
import {
  checkConfigMaps,
  checkGpus,
  checkNodeSelector,
  checkPodTemplate,
  checkSecrets,
  checkServiceAccount,
  checkTolerations,
  listLaterPodFields,
} from '../pods/pod-checks.ts'
import { checkAllowedParams, checkEnv, checkMetadata, listLaterVariables } from '../values/map-checks.ts'
import {
  booleanValue,
  integerBetween,
  integerFrom,
  nameText,
  nonBlankText,
  numberBetween,
  numberWhere,
  oneOf,
} from '../values/value-checks.ts'
import { HEALTH_CHECK_ENTRIES, LIVENESS_CHECK_ENTRIES } from './health-entries.ts'
import { NO_EFFECT, OVERRIDABLE, type ParameterEntry, PLATFORM_KINDS, type PlatformNeed, TEXT } from './key-entry.ts'
import { KPA_ENTRIES } from './kpa-entries.ts'

/** Ways to choose the instance that gets a request. Each has its picker in `packages/slots/src/balancing/picker.ts`. */
export const LOAD_BALANCING = ['oldest', 'youngest', 'random', 'least-loaded', 'round-robin'] as const
const SCALING_POLICIES = ['adaptive', 'kpa', 'waiter'] as const

const PODS: PlatformNeed = { kinds: ['kubernetes'] }

/**
 * All service parameters. They are hashed into service ids in this order, so a new parameter may be inserted anywhere,
 * but existing ones must not be reordered.
 */
export const PARAMETER_ENTRIES = {
  affinity: {
    since: '0.3.0',
    ...TEXT,
    check: checkAffinity,
    about: '`cookie` or `header:NAME`: the requests of one [session](../guides/sessions.md) go to one instance.',
  },
  'allowed-params': {
    since: '0.1.0',
    ...TEXT,
    isNotForObjects: true,
    check: checkAllowedParams,
    default: [],
    about: 'Variables of `env` that a request may set with `x-waiter-param-NAME`.',
  },
  authentication: {
    since: '0.1.0',
    ...TEXT,
    ...OVERRIDABLE,
    check: checkName,
    default: 'standard',
    about: '`disabled` lets everybody use the service without a login. Then `permitted-user` must be `*`.',
  },
  'auto-tune': {
    since: '0.4.0',
    ...OVERRIDABLE,
    check: booleanValue,
    about:
      'With `adaptive`: Waiter [finds out](scaling-policies.md#auto-tune) how many requests to send at once. Default: `false`.',
  },
  'backend-proto': {
    since: '0.1.0',
    ...TEXT,
    check: checkProto,
    default: 'http',
    about: 'What instances speak: `http`, `https`, or HTTP/2 with TLS (`h2`) or without (`h2c`).',
  },
  cmd: {
    since: '0.1.0',
    ...TEXT,
    isRequired: true,
    check: nonBlankText(),
    about: 'The shell command that starts the server. It listens on `$PORT`. With `image` it may be absent.',
  },
  'cmd-type': {
    since: '0.1.0',
    ...TEXT,
    isNotForObjects: true,
    check: checkCommandType,
    about: '`shell`, or `docker` for a container image.',
  },
  'concurrency-level': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(1, 10_000),
    default: 1,
    about: 'How many requests an instance gets at a time.',
  },
  'config-maps': {
    since: '0.2.0',
    platforms: PODS,
    check: checkConfigMaps,
    about: '[ConfigMaps](pods.md#secrets-and-config-maps) that pods get as variables or files.',
  },
  cpus: {
    since: '0.1.0',
    isRequired: true,
    check: checkPositive,
    about: 'Processors that an instance needs. They limit how many may start at once.',
    aboutInObjects: 'Processors that each pod requests.',
  },
  'data-directory': {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    makesPrivate: true,
    platforms: ownHosts("It is a directory on one of Waiter's own hosts, which pods and tasks cannot reach."),
    check: booleanValue,
    about: 'Instances get a [directory that outlives them](../guides/data.md) in `$WAITER_DATA`, and stay on its host.',
  },
  'distribution-scheme': {
    since: '0.1.0',
    ...TEXT,
    ...OVERRIDABLE,
    ...NO_EFFECT,
    check: oneOf(['balanced', 'simple']),
    default: 'balanced',
    about: 'Routers share the slots of all instances.',
  },
  env: {
    since: '0.1.0',
    listLaterParts: listLaterVariables,
    check: checkEnv,
    default: {},
    about: 'Environment variables of the instances.',
    aboutInObjects:
      'Environment variables, as a map of names to strings. PORT also tells Waiter where the image listens.',
  },
  'expired-instance-restart-rate': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: numberWhere(value => value > 0 && value <= 1, 'a number greater than 0 and at most 1'),
    default: 0.1,
    about: 'Which share of the instances may be replaced at once when they are too old.',
  },
  gpus: {
    since: '0.2.0',
    platforms: { kinds: ['kubernetes', 'mesos'] },
    check: checkGpus,
    about: '[GPUs](pods.md#gpus) (`nvidia.com/gpu`) that each pod gets. On Mesos, the resource `gpus` of each task.',
  },
  'fixed-port': {
    since: '0.4.0',
    isTokenOnly: true,
    makesPrivate: true,
    platforms: ownHosts('Kubernetes, Mesos and Marathon choose the ports of their hosts themselves.'),
    check: integerBetween(1, 65_535),
    about: 'The [port of a process](fixed-ports.md) that ignores `$PORT`. It needs `single-instance`.',
  },
  'grace-period-secs': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(0, 3600),
    default: 30,
    about: 'How long an instance may take to start. 0: as long as it takes.',
  },
  ...HEALTH_CHECK_ENTRIES,
  'idle-timeout-mins': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(0, 43_200),
    default: 30,
    about: 'The service is stopped after so long without a request. 0: never.',
  },
  image: {
    since: '0.1.0',
    ...TEXT,
    platforms: {
      kinds: ['process', 'kubernetes', 'mesos'],
      setup: 'On `process`, it needs a [container engine](../operations/containers.md).',
    },
    check: nameText(1024),
    about: 'The [container image](../guides/images.md). It needs Docker, Podman, Kubernetes or Mesos.',
    aboutInObjects: 'The container image. It must listen on $PORT, which is 8080 unless env sets it.',
  },
  'instance-expiry-mins': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerFrom(0),
    default: 7200,
    about: 'Older instances are replaced. 0: never.',
  },
  'interstitial-secs': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(0, 3600),
    default: 0,
    about:
      'While the service starts, for so long at most, browsers see a page that says so. 0: they wait for the answer.',
  },
  'jitter-threshold': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: numberWhere(value => value >= 0 && value < 1, 'a number from 0 to less than 1'),
    default: 0.5,
    about: 'The number of instances changes only if the wanted number differs from it by this or more.',
  },
  keep: {
    since: '0.4.0',
    isTokenOnly: true,
    platforms: ownHosts('The files live in a data directory, which pods and tasks cannot reach.'),
    check: checkKeep,
    about: '[Paths that live in the data directory](kept-paths.md): `HOME`, beside the code, or in an image.',
  },
  ...KPA_ENTRIES,
  ...LIVENESS_CHECK_ENTRIES,
  'load-balancing': {
    since: '0.1.0',
    ...TEXT,
    ...OVERRIDABLE,
    check: oneOf(LOAD_BALANCING),
    default: 'oldest',
    about: `Which instance gets a request: ${LOAD_BALANCING.map(name => `\`${name}\``).join(', ')}.`,
  },
  'max-instances': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: checkInstanceCount,
    default: 500,
    about: 'There are never more instances, [except on unreachable hosts](scaling-rules.md#the-instance-limit).',
  },
  'max-queue-length': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerFrom(1),
    default: 1_000_000,
    about: 'How many requests may wait for an instance. Further ones get 503.',
  },
  mem: {
    since: '0.1.0',
    isRequired: true,
    check: checkPositive,
    about: 'MiB that an instance may use. It is killed when it uses more.',
    aboutInObjects: 'MiB that each pod may use.',
  },
  metadata: {
    since: '0.1.0',
    check: checkMetadata,
    default: {},
    about: 'Labels of your own, by which `/apps` and `/tokens` can filter.',
  },
  'metric-group': {
    since: '0.1.0',
    ...TEXT,
    check: checkMetricGroup,
    about: 'A label of its metrics. Without it `metric-group-mappings` decides, else it is `other`.',
  },
  'min-instances': {
    since: '0.1.0',
    ...OVERRIDABLE,

    // Accept 0 here. `validateDescription` checks separately that the scaling policy allows it.
    check: integerBetween(0, 2000),
    default: 1,
    about:
      'The fewest instances of a running service. The default is 1 only with `waiter`, and 0 with `adaptive` and `kpa`.',
    aboutInObjects: 'The fewest instances. Default: 0, or 1 with the scaling policy waiter.',
  },
  name: {
    since: '0.1.0',
    ...TEXT,
    check: checkName,
    about: 'A name for people. It is part of the service id.',
    aboutInObjects: 'A name for people. It is part of the names of the pods. Default: the name of the object.',
  },
  namespace: {
    since: '0.1.0',
    ...TEXT,
    isNotForObjects: true,
    platforms: { ...PODS, isIgnoredElsewhere: true },
    check: checkName,
    about: 'The namespace of its pods, with Kubernetes. `*`: called like `run-as-user`. Processes have none.',
  },
  'node-selector': {
    since: '0.2.0',
    platforms: PODS,
    check: checkNodeSelector,
    about: 'Labels that a Kubernetes node must have to run the pods.',
  },
  'permitted-user': {
    since: '0.1.0',
    ...TEXT,
    check: checkName,
    default: '*',
    about: 'Who may use the service. `*`: everybody who is logged in.',
  },
  'pod-template': {
    since: '0.2.0',
    platforms: PODS,
    listLaterParts: listLaterPodFields,
    check: checkPodTemplate,
    about: '[Further fields](pods.md#the-pod-template) of the pods: volumes, sidecars, affinity.',
  },
  ports: {
    since: '0.1.0',
    check: integerBetween(1, 10),
    default: 1,
    about: 'How many ports an instance gets: `$PORT`, `$PORT1` …',
  },
  price: {
    since: '0.2.0',
    ...OVERRIDABLE,
    check: numberBetween(1, 10_000),
    about: 'With `adaptive`: how many instance-seconds you pay to save one second of waiting. Default: 15.',
  },
  profile: {
    since: '0.1.0',
    ...TEXT,
    isNotForObjects: true,
    check: checkName,
    about: 'A named set of defaults, from `profile-config`.',
  },
  release: {
    since: '0.3.0',
    ...TEXT,
    isNotForObjects: true,
    isTokenOnly: true,
    platforms: {
      kinds: PLATFORM_KINDS,
      setup: 'Except on `process`, it needs a [`release-url`](../operations/releases-on-platforms.md).',
    },
    check: checkRelease,
    about: 'The uploaded code in whose directory `cmd` starts: `sha256:` and a hash. `waiter deploy` sets it.',
  },
  'release-cmd': {
    since: '0.4.0',
    ...TEXT,
    isNotForObjects: true,
    isTokenOnly: true,
    makesPrivate: true,
    platforms: ownHosts('Kubernetes, Mesos and Marathon run no tasks for Waiter.'),
    check: nonBlankText(),
    about: 'A shell command that [runs once](../guides/release-steps.md) before the first instance of new code.',
  },
  'restart-backoff-factor': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: numberWhere(value => value >= 1, 'a number that is at least 1'),
    default: 2,
    about: 'The pause between failed starts grows by this factor, up to a minute.',
  },
  'routing-mode': {
    since: '0.1.0',
    ...TEXT,
    check: oneOf(['default', 'waiter-router', 'headless', 'ingress-distributed', 'ingress-centralized']),
    default: 'default',
    about: '`headless` and the two `ingress-` modes: clients connect to the instances directly.',
  },
  'run-as-user': {
    since: '0.1.0',
    ...TEXT,
    isRequired: true,
    isFilledIn: true,
    isOwnerOnly: true,
    isNotForObjects: true,
    check: checkName,
    about: 'Who the instances run as. A token without it, or with `*`, runs as the user who asks.',
  },
  'scale-down-factor': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: checkOpenFraction,
    default: 0.001,
    about: 'When scaling down, the fraction of the gap to the wanted number that is closed each second.',
  },
  'scale-factor': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: numberWhere(value => value > 0 && value <= 2, 'a number greater than 0 and at most 2'),
    default: 1,
    about: 'Wanted instances = outstanding requests × `scale-factor` / `concurrency-level`.',
  },
  'scale-up-factor': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: checkOpenFraction,
    default: 0.1,
    about: 'When scaling up, the fraction of the gap to the wanted number that is closed each second.',
  },
  'scaling-policy': {
    since: '0.2.0',
    ...TEXT,
    ...OVERRIDABLE,
    check: oneOf(SCALING_POLICIES),
    about: '`adaptive`, `kpa` or `waiter`. The [default](scaling-policies.md#the-default-policy) depends on the token.',
  },
  'scaling-priority': {
    since: '0.2.0',
    ...OVERRIDABLE,
    check: integerBetween(1, 100),
    about: 'Its weight among the services of its user in a [full cluster](../operations/capacity.md). Default: 1.',
  },
  scheduler: {
    since: '0.1.0',
    ...TEXT,
    isNotForObjects: true,
    check: checkName,
    about: 'The [platform](../operations/platforms.md) that runs the service. An unknown name is ignored.',
  },
  secrets: {
    since: '0.2.0',
    platforms: PODS,
    check: checkSecrets,
    about: '[Secrets](pods.md#secrets-and-config-maps) that pods get as variables or files.',
  },
  'service-account': {
    since: '0.2.0',
    ...TEXT,
    platforms: PODS,
    check: checkServiceAccount,
    about: 'The Kubernetes service account of the pods. Without it they get no API token.',
  },
  'single-instance': {
    since: '0.3.0',
    mayBeIgnored: 'off',
    isTokenOnly: true,
    makesPrivate: true,
    platforms: ownHosts(
      'Kubernetes, Mesos and Marathon replace an instance on an unreachable node before it has ended.',
    ),
    check: booleanValue,
    about: '[At most one instance](single-instance.md) of the token exists at any time.',
  },
  'busy-check': {
    since: '0.3.0',
    check: checkBusyCheck,
    about: `A path, or \`{path, max-secs}\`. An idle instance stops only when it answers 2xx there, or after ${BUSY_SECS_DEFAULT} s.`,
  },
  'keep-warm-secs': {
    since: '0.3.0',
    ...OVERRIDABLE,
    check: checkStaySecs,
    about: 'The last instance stays at least so long after the last request. The scaling policy does not change.',
  },
  'session-idle-secs': {
    since: '0.3.0',
    ...OVERRIDABLE,
    check: checkStaySecs,
    about: `With \`affinity\`: an instance stays until its sessions have been idle for so long. Default: ${SESSION_IDLE_SECS_DEFAULT}.`,
  },
  standby: {
    since: '0.3.0',
    ...OVERRIDABLE,
    platforms: {
      kinds: ['process', 'kubernetes'],
      isIgnoredElsewhere: true,
      setup: 'It needs a [budget](../operations/standby.md).',
    },
    check: booleanValue,
    about: '`false`: the last instance stops even if its host has room for [standby](../operations/standby.md).',
  },
  'termination-grace-period-secs': {
    since: '0.1.0',
    ...OVERRIDABLE,
    check: integerBetween(0, 300),
    default: 0,
    about: 'Time between SIGTERM and SIGKILL, at least 3 s.',
  },
  tolerations: {
    since: '0.2.0',
    platforms: PODS,
    check: checkTolerations,
    about: 'Taints of Kubernetes nodes that the pods tolerate, written as in a pod spec.',
  },
  version: {
    since: '0.1.0',
    ...TEXT,
    isRequired: true,
    check: checkName,
    about: 'Any text. Another version is another service.',
    aboutInObjects:
      "Any text. Another version is another service. Default: the image's tag and a hash of the parameters.",
  },
  wear: {
    since: '0.2.0',
    ...OVERRIDABLE,
    check: numberBetween(0, 10_000),
    about: 'With `adaptive`: what a start costs besides its time, in instance-seconds. Default: 10.',
  },
} satisfies Record<string, ParameterEntry>

function ownHosts(ownHostsReason: string): PlatformNeed {
  return { kinds: ['process'], ownHostsReason }
}
