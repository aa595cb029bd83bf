import type { LeaderStore } from '@waiter/base'
import type { SecretSealer } from '@waiter/services'
import { createMemoryStore } from '../../../store/src/memory-store.ts'
import type { KubernetesOptions } from '../../src/kubernetes/open-kubernetes.ts'

const sealer: SecretSealer = {
  seal: text => Buffer.from(text).toString('hex'),
  open: text => Buffer.from(text, 'hex').toString(),
  renew: text => text,
}

/** Returns the options with which a driver runs tasks. Drivers that share them are the leaders of one cluster. */
export function createTaskOptions(image: string): Pick<KubernetesOptions, 'tasks' | 'releases'> {
  const store: LeaderStore = createMemoryStore()
  const findRelease = () => undefined
  const archives = { addBuilt: () => Promise.reject(new Error('no archives')), findBuilt: async () => undefined }
  return {
    tasks: { store, sealer, archives, findRelease, buildMsMax: 60_000 },
    releases: { url: undefined, platform: 'kubernetes', findRecord: findRelease, image },
  }
}
