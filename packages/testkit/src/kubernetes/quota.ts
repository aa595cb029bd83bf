import type { NewObject, ObjectStore } from './object-store.ts'
import type { KubeObject, Pod, PodSpec, ResourceQuota } from './objects.ts'
import { parseQuantity } from './quantity.ts'
import { PODS, RESOURCE_QUOTAS } from './resources.ts'
import { forbidden } from './status-error.ts'

/** Rejects a new or resized pod that exceeds a quota of its namespace, with the same message as a real API server. */
export function checkQuota(store: ObjectStore, namespace: string, wish: NewObject): void {
  const quotas = store.list<ResourceQuota>(RESOURCE_QUOTAS, namespace)
  if (quotas.length === 0) return
  const pods = store
    .list<Pod>(PODS, namespace)
    .filter(({ metadata, status }) => !hasEnded(status.phase) && metadata.name !== wish.metadata.name)
  for (const quota of quotas) {
    for (const [name, limit] of Object.entries(quota.spec.hard ?? {})) {
      const asked = measure(name, (wish as unknown as KubeObject & { spec: PodSpec }).spec)
      if (asked === undefined) continue
      const used = pods.reduce((sum, pod) => sum + (measure(name, pod.spec) ?? 0), 0)
      if (used + asked <= parseQuantity(limit)) continue
      const why = `exceeded quota: ${quota.metadata.name}, requested: ${name}=${asked}, used: ${name}=${used}, limited: ${name}=${limit}`
      throw forbidden(PODS, wish.metadata.name ?? '', why)
    }
  }
}

function hasEnded(phase: string): boolean {
  return phase === 'Succeeded' || phase === 'Failed'
}

/** Returns how much of a quota resource a pod uses, or undefined if the resource does not apply to pods. */
function measure(name: string, spec: PodSpec): number | undefined {
  if (name === 'pods' || name === 'count/pods') return 1
  const [, part, resource = ''] = /^(?:(requests|limits)\.)?(cpu|memory)$/.exec(name) ?? []
  if (resource === '') return undefined
  return spec.containers.reduce((sum, { resources }) => {
    const amounts = part === 'limits' ? resources?.limits : (resources?.requests ?? resources?.limits)
    return sum + parseQuantity(amounts?.[resource] ?? '0')
  }, 0)
}
