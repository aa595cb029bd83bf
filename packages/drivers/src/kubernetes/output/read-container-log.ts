import type { InstanceId } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { APP_CONTAINER } from '@waiter/services'
import type { ApiClient, Query } from '../api/api-client.ts'
import { hasReason } from '../api/api-error.ts'
import { objectPath } from '../api/paths.ts'
import type { PodFacts } from '../state/read-pod.ts'

/** The limit on bytes read from a container's log. It is well above the 10 MiB that Kubernetes keeps by default. */
export const LOG_BYTES_MAX: number = 32 * 1024 * 1024
/** A kubelet that has removed the container answers with the status 200 and one of these texts, without a line feed. */
const REMOVED = /^(?:unable to retrieve container logs for |failed to try resolving symlinks in path )[^\n]*$/
const REMOVED_BYTES_MAX = 2_048

/** Identifies an instance, which is one run of a pod's container. */
export interface PodRun {
  readonly pod: PodFacts
  readonly instanceId: InstanceId
}

/** Whether the pod's container has been restarted since this run. */
export function isPrevious({ pod, instanceId }: PodRun): boolean {
  return pod.runs.at(-1)?.instanceId !== instanceId
}

/**
 * Yields the log of one run of a pod's container.
 *
 * @throws WaiterError `WTR_NO_SUCH_INSTANCE` if Kubernetes does not have it any more
 */
export async function* readContainerLog(
  api: ApiClient,
  run: PodRun,
  query: Query,
  signal: AbortSignal,
): AsyncGenerator<Buffer> {
  const which = { container: APP_CONTAINER, limitBytes: LOG_BYTES_MAX, previous: isPrevious(run) ? 'true' : undefined }
  const response = await api.open(`${objectPath('pods', run.pod)}/log`, { ...which, ...query }, signal).catch(cause => {
    throw hasReason(cause, 'NotFound') || hasReason(cause, 'BadRequest') ? noLog(run.instanceId, cause) : cause
  })
  let isFirst = true
  for await (const chunk of response as AsyncIterable<Buffer>) {
    if (isFirst && chunk.length <= REMOVED_BYTES_MAX && REMOVED.test(chunk.toString())) throw noLog(run.instanceId)
    isFirst = false
    yield chunk
  }
}

export function noLog(instanceId: InstanceId, cause?: unknown): Error {
  return schedulerError('WTR_NO_SUCH_INSTANCE', `Kubernetes has no log of instance ${instanceId} any more.`, cause)
}
