import type { Logger, Term } from '@waiter/base'
import { openKubernetesConnection, openKubernetesScheduler, type Scheduler } from '@waiter/schedulers'
import { computeInstanceEnvironment } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { Settings } from '../config/schema.ts'
import { createPasswordFor } from '../service-password.ts'

/** The cluster's store. It refuses writes once this node has stopped leading. */
export type LeaderStore = Pick<KeyValueStore, 'list' | 'compareAndSet'>

/** What a scheduler gets that a new leader opens. */
export interface LeaderSchedulerOptions {
  /** The schedulers of all hosts, as one. */
  readonly hosts: Scheduler
  readonly settings: Settings
  readonly store: LeaderStore
  readonly term: Term
  /** The group of control nodes that has elected it. */
  readonly group: string
  readonly clusterSecret: string
  /** Aborts when this node does not lead any more. */
  readonly signal: AbortSignal
  readonly log: Logger
}

type Open = (options: LeaderSchedulerOptions) => Scheduler | Promise<Scheduler>

/**
 * What a leader commands, by `scheduler-config.kind`. A platform with an API of its own is reached from here; processes are
 * run by the hosts.
 */
const SCHEDULERS: Readonly<Record<Settings['scheduler-config']['kind'], Open>> = {
  process: ({ hosts }) => hosts,
  kubernetes: openKubernetes,
}

/**
 * Says at the start what would keep every leader from its work. It also loads what a leader needs, which takes a second.
 *
 * @throws WaiterError `WTR_CONFIG`
 */
export async function checkLeaderScheduler({ 'scheduler-config': { kind, kubernetes } }: Settings): Promise<void> {
  if (kind === 'kubernetes') await openKubernetesConnection(kubernetes)
}

export async function openLeaderScheduler(options: LeaderSchedulerOptions): Promise<Scheduler> {
  return await SCHEDULERS[options.settings['scheduler-config'].kind](options)
}

function openKubernetes({ settings, clusterSecret, ...options }: LeaderSchedulerOptions): Promise<Scheduler> {
  const { kubernetes } = settings['scheduler-config']
  const { name: clusterName, 'service-prefix': servicePrefix } = settings['cluster-config']
  const passwordFor = createPasswordFor(clusterSecret)
  return openKubernetesScheduler({
    ...options,
    ...{ clusterName, servicePrefix, passwordFor },
    kubeconfig: kubernetes.kubeconfig,
    context: kubernetes.context,
    namespace: kubernetes.namespace,
    defaultImage: kubernetes['default-image'],
    requiresNonRoot: kubernetes['require-non-root'],
    environmentFor: (definition, ports) =>
      computeInstanceEnvironment({
        ...{ definition, clusterName, ports },
        password: passwordFor(definition.id),
        home: undefined,
      }),
  })
}
