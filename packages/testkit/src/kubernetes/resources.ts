/** A resource type that the API serves. */
export interface Resource {
  /** The name used in URL paths, such as `pods`. */
  readonly plural: string
  readonly kind: string
  /** The API group. Empty for the core group under `/api/v1`. */
  readonly group: string
  readonly version: string
  readonly isNamespaced: boolean
}

function core(plural: string, kind: string, isNamespaced = true): Resource {
  return { plural, kind, group: '', version: 'v1', isNamespaced }
}

export const NAMESPACES: Resource = core('namespaces', 'Namespace', false)
export const NODES: Resource = core('nodes', 'Node', false)
export const PODS: Resource = core('pods', 'Pod')
export const SECRETS: Resource = core('secrets', 'Secret')
export const CONFIG_MAPS: Resource = core('configmaps', 'ConfigMap')
export const CLAIMS: Resource = core('persistentvolumeclaims', 'PersistentVolumeClaim')
export const EVENTS: Resource = core('events', 'Event')
export const SERVICE_ACCOUNTS: Resource = core('serviceaccounts', 'ServiceAccount')
export const RESOURCE_QUOTAS: Resource = core('resourcequotas', 'ResourceQuota')
export const REPLICA_SETS: Resource = {
  plural: 'replicasets',
  kind: 'ReplicaSet',
  group: 'apps',
  version: 'v1',
  isNamespaced: true,
}
export const LEASES: Resource = {
  plural: 'leases',
  kind: 'Lease',
  group: 'coordination.k8s.io',
  version: 'v1',
  isNamespaced: true,
}

export const RESOURCES: readonly Resource[] = [
  NAMESPACES,
  NODES,
  PODS,
  SECRETS,
  core('services', 'Service'),
  CONFIG_MAPS,
  EVENTS,
  SERVICE_ACCOUNTS,
  RESOURCE_QUOTAS,
  core('limitranges', 'LimitRange'),
  CLAIMS,
  REPLICA_SETS,
  LEASES,
]

export function apiVersionOf({ group, version }: Resource): string {
  return group === '' ? version : `${group}/${version}`
}
