import type { DeploymentQueue } from '@waiter/applications'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { TokenMutant } from './token-mutants.ts'

const COMMON = { token: 'plain', faults: ['deployments'], actions: ['deploy'] } as const

/** The planted bugs that `overlapping-deployments.ts` must find. */
export const DEPLOYMENT_MUTANTS: readonly TokenMutant[] = [
  {
    ...COMMON,
    name: 'latest-deployment-first',
    shownBy: 'newest wins',
    story: 'A new deployment goes to the front of the queue.',
    routerStore: store => withQueuesChanged(store, queue => queue.toSorted((a, b) => b.beganAtMs - a.beganAtMs)),
  },
  {
    ...COMMON,
    name: 'renewals-unread',
    shownBy: 'in turn',
    story: 'A deployment is awaited only in its first seconds, although its command goes on calling.',
    routerStore: store => withQueuesChanged(store, queue => queue.map(one => ({ ...one, heardAtMs: one.beganAtMs }))),
  },
]

function withQueuesChanged(store: KeyValueStore, change: (queue: DeploymentQueue) => DeploymentQueue): KeyValueStore {
  return {
    ...store,
    get: async key => {
      const entry = await store.get(key)
      if (entry === undefined || !key.startsWith(STORE_PREFIXES.deployments)) return entry
      return { ...entry, value: JSON.stringify(change(JSON.parse(entry.value))) }
    },
  }
}
