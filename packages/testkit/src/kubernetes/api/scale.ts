import type { KubeObject, ReplicaSet } from '../objects.ts'
import { REPLICA_SETS } from '../resources.ts'
import { formatSelector } from '../selectors.ts'
import { conflict, invalid } from '../status-error.ts'

/** The `scale` subresource, which holds the desired and the actual replica count. */
interface Scale extends KubeObject {
  readonly spec: { readonly replicas?: number }
  readonly status: { readonly replicas: number; readonly selector: string }
}

/** Returns a ReplicaSet's scale. As in Kubernetes, `spec.replicas` is omitted when it is 0. */
export function readScale(set: ReplicaSet): Scale {
  const { name, namespace = '', uid, resourceVersion, creationTimestamp } = set.metadata
  const { replicas } = set.spec
  return {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
    spec: replicas === 0 ? {} : { replicas },
    status: { replicas: set.status.replicas, selector: formatSelector(set.spec.selector) },
  }
}

/** Returns the ReplicaSet with a write of its `scale` subresource applied. */
export function applyScale(set: ReplicaSet, scale: Scale): ReplicaSet {
  const { name } = set.metadata
  const { resourceVersion } = scale.metadata
  if (resourceVersion !== undefined && resourceVersion !== set.metadata.resourceVersion)
    throw conflict(REPLICA_SETS, name)
  const replicas = scale.spec?.replicas ?? 0
  if (!Number.isInteger(replicas) || replicas < 0) {
    const message = `Invalid value: ${replicas}: must be greater than or equal to 0`
    throw invalid({ ...REPLICA_SETS, kind: 'Scale', group: 'autoscaling' }, name, [
      { reason: 'FieldValueInvalid', field: 'spec.replicas', message },
    ])
  }
  return { ...set, spec: { ...set.spec, replicas } }
}
