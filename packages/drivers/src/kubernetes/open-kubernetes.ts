import { setMaxListeners } from 'node:events'
import type { Clock, LeaderStore, Logger, ServiceId, Term } from '@waiter/base'
import { schedulerClock } from '@waiter/schedulers'
import { Inventory, KeyedLock, type RemoteInstance } from '@waiter/schedulers/driver'
import { createServicesConfig, type ServicesConfig } from '@waiter/services'
import { ApiClient } from './api/api-client.ts'
import { type ConnectionSettings, openConnection } from './api/connection.ts'
import { keepDnsNames, type WatchTokenOwners } from './dns/keep-dns-names.ts'
import { KubernetesScheduler } from './kubernetes-scheduler.ts'
import { keepObjects, readOwnNamespace } from './objects/keep-objects.ts'
import { isNamespaceGone, keepObjectNamespaces, readSelectedNamespaces } from './objects/object-namespaces.ts'
import type { ObjectTokens } from './objects/object-tokens.ts'
import { LastOutput } from './output/last-output.ts'
import { PodLogs } from './output/pod-logs.ts'
import { renderOutput } from './output/render-output.ts'
import type { AccessPolicy, AccessRule } from './spec/access.ts'
import { type AccessSource, CurrentPolicy } from './spec/current-policy.ts'
import type { ReplicaSetSpecOptions } from './spec/replica-set-spec.ts'
import { ClusterCache } from './state/cluster-cache.ts'
import { ClusterWatch } from './state/cluster-watch.ts'
import { PodUsage } from './state/pod-usage.ts'
import type { LoadTasks } from './task-port.ts'
import { TIMES, type Times } from './times.ts'
import { keepAdoptingClaims } from './write/adopt-claims.ts'
import { type ClaimSettings, DataClaims } from './write/data-claims.ts'
import { PinRecords } from './write/pin-records.ts'
import { PodLimit } from './write/pod-limit.ts'
import { Pods } from './write/pods.ts'
import { type FindStepFiles, type ReadSecrets, ReplicaSets } from './write/replica-sets.ts'
import { PodStandby } from './write/standby.ts'
import { TermFence } from './write/term-fence.ts'
import { Upkeep } from './write/upkeep.ts'

export interface KubernetesOptions extends ConnectionSettings, Omit<ReplicaSetSpecOptions, keyof AccessPolicy> {
  /** The default namespace. If undefined, the kubeconfig's namespace is used. */
  readonly namespace?: string | undefined
  /** The rules that let users use other namespaces and resources such as Secrets. If absent, nothing is granted. */
  readonly access?: readonly AccessRule[]
  /** The namespaces whose WaiterToken objects become tokens. */
  readonly objectNamespaces?: readonly string[]
  /** Selects further such namespaces by their labels. */
  readonly namespaceSelector?: string | undefined
  /** Whether objects get `auto-tune` by default. */
  readonly tunesObjects?: boolean
  /** Keeps the namespaces of objects. */
  readonly store?: LeaderStore | undefined
  /** Opens the tokens that objects manage. If absent, objects are not read. */
  readonly openObjectTokens?: () => Promise<ObjectTokens>
  /** Further rules and namespaces, which may change while the scheduler runs. */
  readonly accessSource?: AccessSource | undefined
  /** The configuration that defines profiles (named sets of service defaults). If absent, there are no profiles. */
  readonly servicesConfig?: ServicesConfig
  /** How long a service may wait for quota or for a volume before a deployment error is reported. Defaults to 0. */
  readonly capacityWaitMs?: number
  /** The same for a node, which the cluster may add. Defaults to `capacityWaitMs`. */
  readonly nodeWaitMs?: number
  /** True if standby has a budget. New pods are then created so that a resize frees their whole reservation. */
  readonly hasStandby?: boolean
  /** The leader's term, and the Raft group that elected it. */
  readonly term: Term
  readonly group: string
  /** Ends all calls, watches and health checks. The pods keep running. */
  readonly signal: AbortSignal
  /** The name of this cluster in the log. */
  readonly platform?: string
  readonly log: Logger
  /** The password that authenticated health checks send. */
  passwordFor(id: ServiceId): string
  /** Keeps the digests of images. If absent, images are not pinned. */
  readonly pinStore?: LeaderStore | undefined
  /** If absent, pods get no data directories. */
  readonly data?: ClaimSettings | undefined
  /** If absent, pods get no secrets. */
  readonly readSecrets?: ReadSecrets
  /** If absent, the platform has no tasks and no builds. */
  readonly loadTasks?: LoadTasks | undefined
  readonly findStepFiles?: FindStepFiles | undefined
  /** If absent, tokens get no DNS names in this cluster. */
  readonly watchTokenOwners?: WatchTokenOwners | undefined
  readonly clock?: Clock
  readonly times?: Partial<Times>
}

/**
 * Opens the scheduler of a leader, without waiting for the API server. It adopts the pods of earlier leaders.
 *
 * @throws WaiterError `WTR_CONFIG` without a usable kubeconfig
 */
export async function openKubernetesScheduler(options: KubernetesOptions): Promise<KubernetesScheduler> {
  const { signal, log, clusterName, group, passwordFor, servicesConfig = createServicesConfig() } = options
  const {
    clock = schedulerClock,
    platform = 'kubernetes',
    access = [],
    objectNamespaces = [],
    capacityWaitMs = 0,
    nodeWaitMs = capacityWaitMs,
  } = options
  // This fails again and again without a kubeconfig, so nothing may listen to the signal before.
  const connection = await openConnection(options)
  const pins = options.pinStore && new PinRecords({ store: options.pinStore, platform, clock, signal, log })
  await pins?.load()
  const selected = await readSelectedNamespaces({ ...options, platform })
  const openTasks = await options.loadTasks?.({ platform, clock, signal, log })
  const namespace = options.namespace ?? connection.namespace
  // Every watch and every call in progress listens to the signal.
  setMaxListeners(0, signal)
  const policy = new CurrentPolicy(
    { namespace, access, objectNamespaces, servicesConfig },
    options.accessSource,
    signal,
    readOwnNamespace(),
  )
  policy.select(selected)
  const api = new ApiClient({ connection, clock, signal })
  const common = { api, policy, clusterName, group, clock, times: { ...TIMES, ...options.times }, signal, log }
  const termFence = new TermFence({ ...common, namespace })
  const confirmTerm = (): Promise<void> => termFence.confirm(options)
  const inventory = new Inventory({ clock, signal, passwordFor })
  const wakeUpkeep = (): void => upkeep.wake()
  const onGivenUp = ({ record }: RemoteInstance): void => {
    const service = cache.services.get(record.serviceId)
    if (service !== undefined) cache.report(service)
    wakeUpkeep()
  }
  const lastOutput = new LastOutput(common)
  const cache: ClusterCache = new ClusterCache({
    ...common,
    inventory,
    capacityWaitMs,
    nodeWaitMs,
    platform,
    hooks: { onHealthy: wakeUpkeep, onGivenUp },
    onPod: pod => lastOutput.notePod(pod),
    onReport: service => {
      if (service.onStandby?.hasEnded || service.set?.restriction === 'needed') wakeUpkeep()
      limit.review(service)
    },
  })
  const onListed = (): void => inventory.endListing()
  const watch = new ClusterWatch({ ...common, cache, platform, heartbeat: confirmTerm, onListed })
  const pods = new Pods(api, watch)
  const isGone = options.namespaceSelector === undefined ? undefined : (name: string) => isNamespaceGone(api, name)
  const claims = new DataClaims({ ...common, cache, pods, platform, confirmTerm, isGone, data: options.data })
  if (options.data) void keepAdoptingClaims({ ...common, platform, records: options.data.records })
  const { readSecrets, findStepFiles, hasStandby = false } = options
  const specOptions = () => ({ ...options, ...policy.get() })
  const podParts = { ...common, specOptions, readSecrets, findStepFiles, pins, claims }
  const sets = new ReplicaSets({ ...podParts, cache, watch, hasStandby })
  const parts = { ...common, inventory, cache, watch, sets, pods, claims, termFence, lock: new KeyedLock() }
  const standby = new PodStandby(parts)
  const upkeep = new Upkeep({ ...parts, standby, pins, term: options.term, confirmTerm })
  const limit = new PodLimit({ ...parts, term: options.term })
  watch.start()
  void upkeep.run()
  const readOutput = (ids: readonly ServiceId[]): string => renderOutput(lastOutput, ids)
  const ofObjects = { ...options, ...common, platform, readOutput }
  keepObjectNamespaces(ofObjects)
  if (options.openObjectTokens) keepObjects({ ...ofObjects, isNamespaceGone: isGone }, options.openObjectTokens)
  const { watchTokenOwners } = options
  if (watchTokenOwners !== undefined) void keepDnsNames({ ...common, confirmTerm, watchTokenOwners })
  const logs = new PodLogs({ api, cache, lastOutput })
  const tasks = openTasks?.({ ...podParts, taskPods: cache.taskPods, confirmTerm })
  return new KubernetesScheduler({ ...parts, ...tasks, logs, usage: new PodUsage(parts), limit, standby })
}
