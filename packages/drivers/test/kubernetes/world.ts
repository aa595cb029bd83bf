import { computeServiceId, type ServiceDefinition, type ServiceDescription } from '@waiter/services'
import {
  type FakeCluster,
  type FakeClusterOptions,
  KubernetesClient,
  startFakeCluster,
} from '@waiter/testkit/kubernetes'
import { createExampleDefinition, SchedulerView } from '@waiter/testkit/scheduler-contract'
import type { Fence, InstanceRecord, KillResult } from '../../../schedulers/src/scheduler.ts'
import type { KubernetesOptions } from '../../src/kubernetes/open-kubernetes.ts'
import { type OpenScheduler, openScheduler } from './open-scheduler.ts'

export const PODS = '/api/v1/namespaces/default/pods'
export const SETS = '/apis/apps/v1/namespaces/default/replicasets'

export interface Leader extends OpenScheduler {
  readonly view: SchedulerView
  readonly fence: Fence
  /** Creates a service, and waits until its pods are healthy, annotated and Ready. */
  start(definition: ServiceDefinition, count: number): Promise<readonly InstanceRecord[]>
  kill(instance: InstanceRecord): Promise<KillResult>
}

export interface World {
  readonly cluster: FakeCluster
  /** Calls the API as an administrator. */
  readonly admin: KubernetesClient
  /** Opens the scheduler of the next term. */
  lead(options?: Partial<KubernetesOptions>): Promise<Leader>
  /** The names of a service's pods, sorted. */
  podNames(id: string): string[]
  replicas(id: string): number | undefined
}

/** A cluster with the image `web`, for one test. */
export async function createWorld(
  t: { teardown(run: () => unknown): void },
  options: FakeClusterOptions = {},
): Promise<World> {
  const cluster = await startFakeCluster({
    ...options,
    images: { web: { serve: () => (_, response) => response.end() }, ...options.images },
  })
  const admin = new KubernetesClient(cluster.kubeconfigPath)
  const opened: OpenScheduler[] = []
  t.teardown(async () => {
    for (const { stop } of opened) stop()
    admin[Symbol.dispose]()
    await cluster[Symbol.asyncDispose]()
  })
  const podsOf = (id: string) => cluster.pods().filter(pod => pod.metadata.annotations?.['waiter/service-id'] === id)
  const countSettled = (id: string): number =>
    podsOf(id).filter(pod => pod.metadata.annotations?.['waiter/healthy'] && pod.status.containerStatuses?.[0]?.ready)
      .length
  const lead: World['lead'] = async changes => {
    const fence = { term: opened.length + 1 }
    const open = await openScheduler(cluster, fence.term, changes)
    const view = new SchedulerView(open.scheduler)
    opened.push(open)
    return {
      ...open,
      view,
      fence,
      start: async (definition, count) => {
        await open.scheduler.create(definition, count, fence)
        const healthy = await view.untilHealthy(definition.id, count)
        await cluster.until(() => countSettled(definition.id) === count, 'the pods to be Ready')
        return healthy
      },
      kill: instance => open.scheduler.kill({ ...instance, graceMs: 3_000, reason: 'idle' }, fence),
    }
  }
  return {
    cluster,
    admin,
    lead,
    podNames: id =>
      podsOf(id)
        .map(pod => pod.metadata.name)
        .sort(),
    replicas: id => cluster.replicaSets().find(set => set.metadata.name === id)?.spec.replicas,
  }
}

export function web(id: string, changes: ServiceDescription = {}): ServiceDefinition {
  return createExampleDefinition(id, '', { image: 'web', 'grace-period-secs': 600, ...changes })
}

/** A service with the id that routers would give it. */
export function webOf(user: string, changes: ServiceDescription = {}): ServiceDefinition {
  const definition = web('', { 'run-as-user': user, ...changes })
  return { ...definition, id: computeServiceId(definition.core, 'waiter-service-') }
}

export function podNamesOf(instances: readonly InstanceRecord[]): string[] {
  return instances.map(({ extra }) => String(extra['k8s/pod-name'])).sort()
}
