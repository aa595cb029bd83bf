const GROUPS = {
  events: '/api/v1',
  leases: '/apis/coordination.k8s.io/v1',
  limitranges: '/api/v1',
  persistentvolumeclaims: '/api/v1',
  pods: '/api/v1',
  replicasets: '/apis/apps/v1',
  secrets: '/api/v1',
  services: '/api/v1',
} as const

export type Resource = keyof typeof GROUPS

/** Stands for all namespaces, as in Kubernetes' own clients. */
export const ALL_NAMESPACES = ''

export interface ObjectName {
  readonly namespace: string
  readonly name: string
}

export function collectionPath(resource: Resource, namespace: string): string {
  const scope = namespace === ALL_NAMESPACES ? '' : `/namespaces/${encodeURIComponent(namespace)}`
  return `${GROUPS[resource]}${scope}/${resource}`
}

export function objectPath(resource: Resource, { namespace, name }: ObjectName): string {
  return `${collectionPath(resource, namespace)}/${encodeURIComponent(name)}`
}

/** The path of the memory and CPU use of a namespace's pods. A cluster has it only if it runs a metrics server. */
export function podMetricsPath(namespace: string): string {
  return `/apis/metrics.k8s.io/v1beta1/namespaces/${encodeURIComponent(namespace)}/pods`
}
