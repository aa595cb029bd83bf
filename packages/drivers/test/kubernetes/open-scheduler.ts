import { silentLogger, type Term } from '@waiter/base'
import { computeInstanceEnvironment } from '@waiter/services'
import type { FakeCluster } from '@waiter/testkit/kubernetes'
import type { KubernetesScheduler } from '../../src/kubernetes/kubernetes-scheduler.ts'
import { type KubernetesOptions, openKubernetesScheduler } from '../../src/kubernetes/open-kubernetes.ts'

export interface OpenScheduler {
  readonly scheduler: KubernetesScheduler
  /** Ends this object as a change of the leader does; pods go on. */
  stop(): void
}

/** The scheduler of a leader of this term. */
export async function openScheduler(
  cluster: Pick<FakeCluster, 'kubeconfigPath'>,
  term: Term,
  changes: Partial<KubernetesOptions> = {},
): Promise<OpenScheduler> {
  const end = new AbortController()
  const scheduler = await openKubernetesScheduler({
    kubeconfig: cluster.kubeconfigPath,
    term,
    group: 'group',
    signal: end.signal,
    log: silentLogger,
    clusterName: 'waiter',
    servicePrefix: 'waiter-service-',
    defaultImage: undefined,
    requiresNonRoot: false,
    passwordFor: id => `password of ${id}`,
    environmentFor: (definition, ports) =>
      computeInstanceEnvironment({ definition, clusterName: 'waiter', password: 'secret', home: '/', ports }),
    ...changes,
  })
  return { scheduler, stop: () => end.abort() }
}
