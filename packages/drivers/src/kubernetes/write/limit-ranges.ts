import type { ApiClient } from '../api/api-client.ts'
import { hasStatus } from '../api/api-error.ts'
import type { LimitRange, ObjectList } from '../api/objects.ts'
import { collectionPath } from '../api/paths.ts'
import type { ReplicaSetSpec } from '../spec/replica-set-spec.ts'
import { shrinkInitContainers } from '../spec/standby-requests.ts'

const LIMIT_RANGES_MAX = 100

export async function listLimitRanges(api: ApiClient, namespace: string): Promise<readonly LimitRange[]> {
  const path = collectionPath('limitranges', namespace)
  return (await api.get<ObjectList<LimitRange>>(path, { limit: LIMIT_RANGES_MAX })).items ?? []
}

/** Changes a ReplicaSet's template so that its init containers do not keep the reservation of a pod on standby. */
export async function prepareForStandby(api: ApiClient, set: ReplicaSetSpec): Promise<ReplicaSetSpec> {
  const { template } = set.spec
  if (template.spec.initContainers === undefined) return set
  try {
    const spec = shrinkInitContainers(template.spec, await listLimitRanges(api, set.metadata.namespace))
    return { ...set, spec: { ...set.spec, template: { ...template, spec } } }
  } catch (error) {
    // Without this right there is no standby, but the service must start.
    if (hasStatus(error, 403)) return set
    throw error
  }
}
