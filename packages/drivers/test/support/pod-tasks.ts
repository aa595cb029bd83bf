import type { LeaderStore } from '@waiter/base'
import type { SecretSealer } from '@waiter/services'
import { createMemoryStore } from '../../../store/src/memory-store.ts'
import type { KubernetesOptions } from '../../src/kubernetes/open-kubernetes.ts'
import { loadPodTasks, type PodTaskSettings } from '../../src/kubernetes/tasks/open-pod-tasks.ts'

const sealer: SecretSealer = {
  seal: text => Buffer.from(text).toString('hex'),
  open: text => Buffer.from(text, 'hex').toString(),
  renew: text => text,
}

/** Returns the options with which a driver runs tasks. Drivers that share them are the leaders of one cluster. */
export function createTaskOptions(
  image: string,
  changes: Partial<PodTaskSettings> = {},
): Pick<KubernetesOptions, 'loadTasks' | 'releases'> {
  const store: LeaderStore = createMemoryStore()
  const findRelease = () => undefined
  const archives = { addBuilt: () => Promise.reject(new Error('no archives')), findBuilt: async () => undefined }
  return {
    loadTasks: context =>
      loadPodTasks({ store, sealer, archives, findRelease, buildMsMax: 60_000, ...changes, ...context }),
    releases: { url: undefined, platform: 'kubernetes', findRecord: findRelease, image },
  }
}
