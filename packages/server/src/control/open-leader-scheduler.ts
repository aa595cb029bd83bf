import { type LeaderStore, type Logger, type Term, WaiterError } from '@waiter/base'
import type { ObjectTokens } from '@waiter/drivers/kubernetes'
import type { HostReleases, ReleaseId, ReleaseRecord } from '@waiter/releases'
import type { Scheduler, VolumeRecords } from '@waiter/schedulers'
import type { HealthySince } from '@waiter/schedulers/composite'
import {
  computeInstanceEnvironment,
  type OpenSecrets,
  type SecretSealer,
  type ServiceDefinition,
} from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { AccessFiles } from '../config/access-files.ts'
import { listPlatforms, NODE_WAIT_SECS, QUOTA_WAIT_SECS, releaseUrlOf, routerServiceOf } from '../config/platforms.ts'
import { listLanguageImages } from '../config/pod-images.ts'
import type { PlatformSettings } from '../config/scheduler-schema.ts'
import type { Settings } from '../config/schema.ts'
import { runsImages, toServicesConfig } from '../config/services-config.ts'
import { createPasswordFor } from '../service-password.ts'
import { signLinks } from './link-step.ts'
import { watchTokenOwners } from './watch-token-owners.ts'

/** The options of the scheduler that a new leader opens. */
export interface LeaderSchedulerOptions {
  /** The combined scheduler of all hosts. */
  readonly hosts: Scheduler
  readonly settings: Settings
  readonly accessFiles?: AccessFiles
  readonly store: LeaderStore
  readonly dataRecords?: VolumeRecords
  readonly term: Term
  /** The Raft group that elected this leader. */
  readonly group: string
  readonly clusterSecret: string
  /** Returns the secrets of a service's token, or undefined if it has none. */
  readonly readSecrets: (definition: ServiceDefinition) => Promise<OpenSecrets | undefined>
  /** Reads a release's record from this node's copy of the store. */
  readonly findRelease: (id: ReleaseId) => ReleaseRecord | undefined
  /** Returns the variables that name the Git commit of a service's release. */
  readonly findCommitVariables?: (definition: ServiceDefinition) => Readonly<Record<string, string>> | undefined
  /** What tasks and builds in pods need. Without it, there are none. */
  readonly pods?: {
    readonly sealer: SecretSealer
    readonly archives: HostReleases
    findStepFiles(definition: ServiceDefinition): Promise<string | undefined>
  }
  /** Opens the tokens that Kubernetes objects manage. It resolves once the leader runs. */
  readonly openObjectTokens?: () => Promise<ObjectTokens>
  /** The store that has the tokens. */
  readonly tokenStore: KeyValueStore
  /** Aborts when this node loses leadership. */
  readonly signal: AbortSignal
  readonly log: Logger
}

/** The options passed to a driver. In `settings`, `scheduler-config` contains this platform's kind and section. */
export interface DriverOptions extends LeaderSchedulerOptions {
  /** The name of the platform. */
  readonly platform: string
  readonly healthySince: HealthySince
  /** The place from which the platform's pods or tasks download releases. */
  readonly releases: {
    readonly url: string | undefined
    readonly platform: string
    readonly findRecord: LeaderSchedulerOptions['findRelease']
  }
}

interface Driver {
  /** Loads the driver and checks its settings, without calling the platform. */
  check?(platform: PlatformSettings): Promise<unknown>
  open(options: DriverOptions): Scheduler | Promise<Scheduler>
}

/** The driver of each kind of platform. Only configured ones are loaded. */
const DRIVERS: Readonly<Record<PlatformSettings['kind'], Driver>> = {
  process: { open: ({ hosts }) => hosts },
  kubernetes: {
    check: async ({ kubernetes }) => {
      await import('@waiter/drivers/kubernetes-tasks')
      return (await import('@waiter/drivers/kubernetes')).openKubernetesConnection(kubernetes)
    },
    open: openKubernetes,
  },
  mesos: {
    check: async ({ mesos }) => (await import('@waiter/drivers/mesos')).checkMesosSettings(mesos),
    open: openMesos,
  },
  marathon: {
    check: async ({ marathon }) => (await import('@waiter/drivers/marathon')).checkMarathonSettings(marathon),
    open: openMarathon,
  },
}

/**
 * Validates every platform's settings at startup. It also preloads the drivers, so that a new leader need not wait for
 * that.
 *
 * @throws WaiterError `WTR_CONFIG`
 */
export async function checkLeaderScheduler(settings: Settings): Promise<void> {
  if (runsOnlyProcesses(settings)) return
  await import('@waiter/schedulers/composite')
  for (const [name, platform] of listPlatforms(settings))
    await DRIVERS[platform.kind].check?.(platform).catch(cause => {
      throw new WaiterError(`Platform ${name}: ${cause.message}`, { code: 'WTR_CONFIG', cause })
    })
}

/**
 * Opens the leader's scheduler. A remote platform, such as Kubernetes, is wrapped in the composite scheduler even if it
 * is the only one, because that wrapper handles platform outages.
 */
export async function openLeaderScheduler(options: LeaderSchedulerOptions): Promise<Scheduler> {
  const { settings, hosts, clusterSecret } = options
  if (runsOnlyProcesses(settings)) return hosts
  const { CompositeScheduler } = await import('@waiter/schedulers/composite')
  const config = settings['scheduler-config']
  const platforms = listPlatforms(settings).map(([name, platform]) => {
    const { kind } = platform
    const { open } = DRIVERS[kind]
    const own = {
      ...options,
      platform: name,
      releases: { url: releaseUrlOf(platform), platform: name, findRecord: options.findRelease },
      settings: { ...settings, 'scheduler-config': { ...config, ...platform } },
    }
    return {
      name,
      kind,
      runsImages: runsImages(kind, settings),
      isRemote: kind !== 'process',
      open: (healthySince: HealthySince) => open({ ...own, healthySince }),
    }
  })
  return new CompositeScheduler({
    ...options,
    platforms,
    defaultPlatform: config['default-platform'],
    imagePlatform: config['image-platform'],
    passwordFor: createPasswordFor(clusterSecret),
  })
}

function runsOnlyProcesses(settings: Settings): boolean {
  return listPlatforms(settings).every(([, { kind }]) => kind === 'process')
}

async function openKubernetes({ settings, clusterSecret, ...options }: DriverOptions): Promise<Scheduler> {
  const { openKubernetesScheduler } = await import('@waiter/drivers/kubernetes')
  const { loadPodTasks } = await import('@waiter/drivers/kubernetes-tasks')
  const { pods, store, findRelease } = options
  const buildMsMax = settings['scheduler-config'].process['build-timeout-secs'] * 1000
  const { kubernetes } = settings['scheduler-config']
  const { name: clusterName, 'service-prefix': servicePrefix } = settings['cluster-config']
  const passwordFor = createPasswordFor(clusterSecret)
  const { POD_RELAY_TEXT: program } = await import('@waiter/drivers/pod-relay')
  const front = routerServiceOf(settings)
  return openKubernetesScheduler({
    ...options,
    links: front && {
      // The last dot spares each connection the pod's search list.
      router: `http://${front.insideName ?? front.name}.${front.namespace}.svc.${front.domain}.:${front.port}`,
      image: kubernetes['release-image'],
      program,
      sign: definition => signLinks(definition, clusterSecret),
    },
    clusterName,
    servicePrefix,
    passwordFor,
    kubeconfig: kubernetes.kubeconfig,
    context: kubernetes.context,
    namespace: kubernetes.namespace,
    defaultImage: kubernetes['default-image'],
    releases: {
      ...options.releases,
      image: kubernetes['release-image'],
      languageImages: listLanguageImages(kubernetes),
    },
    findStepFiles: pods?.findStepFiles,
    loadTasks: pods && (context => loadPodTasks({ ...pods, store, findRelease, buildMsMax, ...context })),
    requiresNonRoot: kubernetes['require-non-root'],
    hasAssignedIds: kubernetes['assigned-ids'],
    extraPodFields: kubernetes['extra-pod-fields'],
    servicesConfig: toServicesConfig(settings),
    access: kubernetes.access,
    accessSource: options.accessFiles?.get(options.platform),
    objectNamespaces: kubernetes['object-namespaces'],
    tunesObjects: kubernetes['object-auto-tune'],
    namespaceSelector: kubernetes['object-namespace-selector'],
    pinStore: kubernetes['pin-images'] ? options.store : undefined,
    data: options.dataRecords && {
      records: options.dataRecords,
      size: kubernetes['data-size'],
      storageClass: kubernetes['data-storage-class'],
    },
    evictionWaitSecs: kubernetes['eviction-wait-secs'],
    watchTokenOwners: kubernetes['dns-names']
      ? onChange => watchTokenOwners({ ...options, store: options.tokenStore }, onChange)
      : undefined,
    hasStandby: settings.scaling['standby-mem'] > 0,
    capacityWaitMs: (kubernetes['capacity-wait-secs'] ?? QUOTA_WAIT_SECS) * 1000,
    nodeWaitMs: (kubernetes['capacity-wait-secs'] ?? NODE_WAIT_SECS) * 1000,
    environmentFor: (definition, ports) =>
      computeInstanceEnvironment({
        definition,
        clusterName,
        ports,
        password: passwordFor(definition.id),
        home: undefined,
        schedulerVariables: options.findCommitVariables?.(definition) ?? {},
      }),
  })
}

async function openMesos({ settings, clusterSecret, ...options }: DriverOptions): Promise<Scheduler> {
  const { openMesosScheduler } = await import('@waiter/drivers/mesos')
  return openMesosScheduler(settings['scheduler-config'].mesos, {
    ...options,
    clusterName: settings['cluster-config'].name,
    passwordFor: createPasswordFor(clusterSecret),
  })
}

async function openMarathon({ settings, clusterSecret, ...options }: DriverOptions): Promise<Scheduler> {
  const { openMarathonScheduler } = await import('@waiter/drivers/marathon')
  const { name: clusterName, 'service-prefix': servicePrefix } = settings['cluster-config']
  const context = { ...options, clusterName, servicePrefix, passwordFor: createPasswordFor(clusterSecret) }
  return openMarathonScheduler(settings['scheduler-config'].marathon, context)
}
