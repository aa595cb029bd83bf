import type { Inventory } from '../platform.ts'

/** The fields of a pod or a ReplicaSet that tell which instance or service it is. */
export interface ListedObject {
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> }
  readonly status?: {
    readonly phase?: string
    readonly containerStatuses?: readonly { readonly restartCount: number }[]
  }
}

export function toInventory(replicaSets: readonly ListedObject[], pods: readonly ListedObject[]): Inventory {
  return {
    services: replicaSets.map(serviceIdOf),
    instances: pods.map(
      pod => `${serviceIdOf(pod)}.${pod.metadata.name}-${pod.status?.containerStatuses?.[0]?.restartCount ?? 0}`,
    ),
  }
}

export function serviceIdOf({ metadata }: ListedObject): string {
  return metadata.annotations?.['waiter/service-id'] ?? metadata.name
}
