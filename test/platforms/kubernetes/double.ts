import { writeFileSync } from 'node:fs'
import { type FakeCluster, startFakeCluster } from '@waiter/testkit/kubernetes'
import { REPLICA_SETS } from '../../../packages/testkit/src/kubernetes/resources.ts'
import type { Platform } from '../platform.ts'
import { toInventory } from './inventory.ts'
import { type Rule, readRules } from './manifests.ts'

/** The test double of Kubernetes as a platform of the scenario. */
export async function openKubernetesDouble(): Promise<Platform> {
  // Twenty pods with the default period of readiness probes would keep a core busy.
  const cluster = await startFakeCluster({ images: { perl: { command: ['perl'] } }, timeScale: 0.25 })
  writeFileSync(cluster.kubeconfigPath, cluster.kubeconfig(addAccount(cluster, readRules('rbac.yaml'))))
  return {
    config: { 'scheduler-config': { kind: 'kubernetes', kubernetes: { kubeconfig: cluster.kubeconfigPath } } },
    parameters: { image: 'perl' },
    broken: { parameters: { image: 'missing' }, reason: /ErrImagePull|ImagePullBackOff/ },
    inventory: () => toInventory(cluster.store.list(REPLICA_SETS, ''), cluster.pods()),
    onCall: listener => {
      cluster.api.onAnswer = ({ method, url, isWatch }) => {
        // Waiter reads its Lease by a timer. Counting that would make the points depend on the machine's speed.
        if (method === 'GET' && url.includes('/leases/')) return
        listener(`${isWatch ? 'WATCH' : method} ${url.split('?')[0]}`)
      }
    },
    [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose](),
  }
}

/** @returns the token of a user who has only these rights */
export function addAccount(cluster: FakeCluster, rules: readonly Rule[]): string {
  return cluster.addUser('waiter', ({ verb, resource: { group, plural }, subresource }) => {
    const name = subresource === '' ? plural : `${plural}/${subresource}`
    return rules.some(
      rule => rule.apiGroups.includes(group) && rule.resources.includes(name) && rule.verbs.includes(verb),
    )
  })
}
