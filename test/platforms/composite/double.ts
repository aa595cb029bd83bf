import { openKubernetesDouble } from '../kubernetes/double.ts'
import { openMarathonDouble } from '../marathon/double.ts'
import type { Platform } from '../platform.ts'

/** Marathon and Kubernetes at once. The token starts on Marathon. Its later versions have an image, so they run as pods. */
export async function openCompositeDouble(): Promise<Platform> {
  const both = [await openMarathonDouble(), await openKubernetesDouble()] as const
  const [old, pods] = both
  const platforms = { old: old.config['scheduler-config'], pods: pods.config['scheduler-config'] }
  return {
    config: { 'scheduler-config': { platforms } },
    parameters: old.parameters,
    broken: pods.broken,
    successor: pods.parameters,
    inventory: async () => {
      const parts = await Promise.all(both.map(platform => platform.inventory()))
      return { services: parts.flatMap(part => part.services), instances: parts.flatMap(part => part.instances) }
    },
    onCall: listener => {
      for (const platform of both) platform.onCall?.(listener)
    },
    [Symbol.asyncDispose]: async () => {
      await Promise.all(both.map(platform => platform[Symbol.asyncDispose]()))
    },
  }
}
