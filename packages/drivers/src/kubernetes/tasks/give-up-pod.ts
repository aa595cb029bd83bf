// Limits the retries for a task's pod. A deleted namespace takes Waiter's rights with it, so it answers 403 for ever.
import { TASK_ENDS, TASK_MS_MAX } from '@waiter/applications'
import type { Millis } from '@waiter/base'
import { POD_START_MS_MAX } from './judge-task-pod.ts'
import { OVERDUE_MS } from './task-pod-spec.ts'
import type { PodTask } from './task-records.ts'

/** The time for Kubernetes to stop a pod that has passed its deadline. */
const STOPPING_MS = 5 * 60_000

/** Returns the age at which Kubernetes has ended a pod whose command has this time limit. */
export function limitPodAgeMs(timeMsMax: number = TASK_MS_MAX): number {
  return POD_START_MS_MAX + timeMsMax + OVERDUE_MS + STOPPING_MS
}

/** Returns the task's next record after a call for its pod has failed, or undefined if the call should be retried. */
export function giveUpPod(task: PodTask, why: string, atMs: Millis): PodTask | undefined {
  const isStarting = task.begun === undefined && task.end === undefined
  if (atMs - task.atMs < (isStarting ? POD_START_MS_MAX : limitPodAgeMs(task.timeMsMax))) return undefined
  if (task.end !== undefined) return { ...task, pod: undefined }
  return { ...task, atMs, end: isStarting ? TASK_ENDS.notStarted(why) : { kind: 'lost' } }
}
