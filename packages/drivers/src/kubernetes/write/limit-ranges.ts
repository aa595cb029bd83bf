import type { ApiClient } from '../api/api-client.ts'
import { hasStatus } from '../api/api-error.ts'
import type { LimitRange, ObjectList } from '../api/objects.ts'
import { collectionPath } from '../api/paths.ts'
import { fitOwnContainers } from '../spec/fit-limit-ranges.ts'
import type { ReplicaSetSpec } from '../spec/replica-set-spec.ts'
import { shrinkInitContainers } from '../spec/standby-requests.ts'

const LIMIT_RANGES_MAX = 100

export async function listLimitRanges(api: ApiClient, namespace: string): Promise<readonly LimitRange[]> {
  const path = collectionPath('limitranges', namespace)
  return (await api.get<ObjectList<LimitRange>>(path, { limit: LIMIT_RANGES_MAX })).items ?? []
}

/**
 * Fits the init containers of a ReplicaSet's template to the LimitRanges.
 *
 * @param mayStandBy whether they must also shrink, so that they do not keep the reservation of a pod on standby
 */
export async function sizeInitContainers(
  api: ApiClient,
  set: ReplicaSetSpec,
  mayStandBy: boolean,
): Promise<ReplicaSetSpec> {
  const { template } = set.spec
  const ranges = template.spec.initContainers && (await findLimitRanges(api, set.metadata.namespace))
  if (ranges === undefined) return set
  const spec = fitOwnContainers(mayStandBy ? shrinkInitContainers(template.spec, ranges) : template.spec, ranges)
  return { ...set, spec: { ...set.spec, template: { ...template, spec } } }
}

/** Returns undefined if Waiter may not list them. Pods must start without that right too. */
export async function findLimitRanges(api: ApiClient, namespace: string): Promise<readonly LimitRange[] | undefined> {
  try {
    return await listLimitRanges(api, namespace)
  } catch (error) {
    if (hasStatus(error, 403)) return undefined
    throw error
  }
}
