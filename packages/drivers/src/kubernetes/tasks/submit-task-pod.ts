import { schedulerError } from '@waiter/schedulers'
import type { ApiClient } from '../api/api-client.ts'
import { hasReason, hasStatus, unlessGone } from '../api/api-error.ts'
import type { Pod } from '../api/objects.ts'
import { collectionPath, objectPath } from '../api/paths.ts'
import { LABELS, labelValue } from '../spec/names.ts'
import type { ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import { findLimitRanges } from '../write/limit-ranges.ts'
import { deleteSecrets, hasSecrets, type PodSecrets, writeSecrets } from '../write/service-secrets.ts'
import { createTaskPod, type TaskPodOrder } from './task-pod-spec.ts'

const RESTRICTED = /violates PodSecurity "restricted/
const LIMIT_RANGE = /(usage|ratio) per Container/

/**
 * Creates the pod of a task, and its Secret. Waiter may not list Secrets, so it leaves none that only the store knows:
 * the Secret belongs to the pod, or is deleted again.
 */
export async function submitTaskPod(
  api: ApiClient,
  order: TaskPodOrder,
  options: ReplicaSetSpecOptions,
  values: PodSecrets,
): Promise<void> {
  if (!hasSecrets(values)) return void (await createFittingPod(api, order, options))
  const owner = { ...order.pod, labels: { [LABELS.cluster]: labelValue(options.clusterName), [LABELS.task]: order.id } }
  await writeSecrets(api, owner, values)
  const { metadata } = await createFittingPod(api, order, options).catch(async error => {
    if (hasStatus(error, 403)) await deleteSecrets(api, owner)
    throw error
  })
  // The task can run without this write, and its end deletes the Secret anyway.
  await writeSecrets(api, owner, values, metadata.uid, 'Pod').catch(() => undefined)
}

async function createFittingPod(api: ApiClient, order: TaskPodOrder, options: ReplicaSetSpecOptions): Promise<Pod> {
  const { pod } = order
  const ranges = await findLimitRanges(api, pod.namespace)
  const create = (chosen: ReplicaSetSpecOptions): Promise<Pod> =>
    api.create<Pod>(collectionPath('pods', pod.namespace), createTaskPod({ ...order, ranges }, chosen))
  try {
    return await create(options).catch(error => {
      if (!RESTRICTED.test(error.message)) throw error
      return create({ ...options, requiresNonRoot: true })
    })
  } catch (error) {
    const { message } = error as Error
    // The client repeats a call whose response was lost. The pod of the first call may then fill the quota.
    const mayExist = hasReason(error, 'AlreadyExists') || message.includes('exceeded quota')
    const existing = mayExist ? await unlessGone(api.get<Pod>(objectPath('pods', pod))) : undefined
    if (existing !== undefined) return existing
    if (ranges !== undefined || !LIMIT_RANGE.test(message)) throw error
    const advice =
      'To fit its own containers to a LimitRange, Waiter needs the verb list on limitranges in this namespace.'
    throw schedulerError('WTR_UNSUPPORTED_SERVICE', `${message}. ${advice}`, error)
  }
}
