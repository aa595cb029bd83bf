import { startFakeCluster } from '@waiter/testkit'
import { REPLICA_SETS } from '../../../packages/testkit/src/kubernetes/resources.ts'
import type { Platform } from '../platform.ts'
import { toInventory } from './inventory.ts'

/** The test double of Kubernetes as a platform of the scenario. */
export async function openKubernetesDouble(): Promise<Platform> {
  // Twenty pods with the default period of readiness probes would keep a core busy.
  const cluster = await startFakeCluster({ images: { perl: { command: ['perl'] } }, timeScale: 0.25 })
  return {
    config: { 'scheduler-config': { kind: 'kubernetes', kubernetes: { kubeconfig: cluster.kubeconfigPath } } },
    parameters: { image: 'perl' },
    broken: { parameters: { image: 'missing' }, reason: /ErrImagePull|ImagePullBackOff/ },
    inventory: () => toInventory(cluster.store.list(REPLICA_SETS, ''), cluster.pods()),
    onCall: listener => {
      cluster.api.onAnswer = ({ method, url, isWatch }) =>
        listener(`${isWatch ? 'WATCH' : method} ${url.split('?')[0]}`)
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}
