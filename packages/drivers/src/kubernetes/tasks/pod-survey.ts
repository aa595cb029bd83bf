import { Conditions, WorkQueue } from '@waiter/base'
import type { NotedTask } from '@waiter/services'
import { unlessGone } from '../api/api-error.ts'
import type { Pod } from '../api/objects.ts'
import { objectPath } from '../api/paths.ts'
import type { LeaderContext } from '../context.ts'
import { allowsNamespace } from '../spec/access.ts'
import { linksSecretName, secretName } from '../spec/names.ts'
import { hasCommandEnded, type TaskPod } from '../state/task-pods.ts'
import type { PodParts } from '../task-port.ts'
import { deleteSecrets } from '../write/service-secrets.ts'
import { limitPodAgeMs } from './give-up-pod.ts'
import type { TaskFollower } from './task-follower.ts'
import { isPodNameOf } from './task-pod-spec.ts'
import type { PodTaskRecords } from './task-records.ts'

const TASKS_AT_ONCE = 8
const SETTLE_MS_MAX = 10_000

export interface PodSurveyOptions
  extends Pick<PodParts, 'api' | 'taskPods' | 'confirmTerm' | 'specOptions'>,
    LeaderContext {
  readonly records: PodTaskRecords
  readonly follower: TaskFollower
}

/**
 * Handles the pods of tasks that the store does not know. A pod whose command has begun is adopted with the record that
 * it carries. Any other pod is deleted once it is certain that no command runs in it.
 */
export class PodSurvey {
  readonly #options: PodSurveyOptions
  readonly #queue: WorkQueue
  readonly #changes: Conditions
  /** The ids of the tasks that wait for a review. */
  readonly #due = new Set<string>()
  #adopt: ((task: NotedTask) => Promise<void>) | undefined

  constructor(options: PodSurveyOptions) {
    const { taskPods, clock, signal, log } = options
    this.#options = options
    this.#changes = new Conditions(clock, signal)
    const onError = (err: unknown, task: string): void =>
      log.warn({ err, task }, 'cannot adopt or delete the pod of an unknown task; retrying')
    const retry = { firstMs: 500, maxMs: 60_000, onError }
    this.#queue = new WorkQueue({ work: id => this.#review(id), atOnce: TASKS_AT_ONCE, retry, clock, signal })
    taskPods.onChange = pod => {
      if (this.#needsReview(pod)) this.#mark(pod.id)
    }
    for (const pod of taskPods.all.values()) taskPods.onChange(pod)
  }

  /** See `TaskRunner.survey`. */
  run(adopt: (task: NotedTask) => Promise<void>): Promise<void> {
    this.#adopt = adopt
    for (const [id, { isUnreported }] of this.#options.records.all) if (isUnreported) this.#mark(id)
    return this.settle()
  }

  /** Waits until the pods that have been listed so far are reviewed. */
  async settle(): Promise<void> {
    await this.#changes.until(() => this.#due.size === 0, SETTLE_MS_MAX)
  }

  #mark(id: string): void {
    this.#due.add(id)
    this.#queue.mark(id)
  }

  #needsReview({ id, namespace, name, isTerminating, seenAtMs }: TaskPod): boolean {
    const { records, specOptions, clock } = this.#options
    if (isTerminating || !isPodNameOf(id, name) || records.all.get(id)?.pod?.name === name) return false
    // The age limit ends the retries for a pod whose deletion the watch was no longer allowed to see.
    return allowsNamespace(namespace, specOptions()) && clock.nowMs() - seenAtMs < limitPodAgeMs()
  }

  async #review(id: string): Promise<void> {
    const { taskPods, records } = this.#options
    try {
      for (const pod of [...taskPods.all.values()]) if (pod.id === id) await this.#reviewPod(pod)
      const { note, isUnreported } = records.all.get(id) ?? {}
      if (!isUnreported || note === undefined || this.#adopt === undefined) return
      await this.#adopt({ id, note })
      await records.hold(id, (task, save) => save(task && { ...task, isUnreported: undefined }))
    } finally {
      this.#due.delete(id)
      this.#changes.wake()
    }
  }

  #reviewPod(seen: TaskPod): Promise<void> {
    const { api, records, follower, confirmTerm, log } = this.#options
    const { id, namespace, name } = seen
    return records.hold(id, async (known, save) => {
      // The watch may be behind, so only a fresh copy of the pod counts.
      const pod = this.#needsReview(seen) ? await unlessGone(api.get<Pod>(objectPath('pods', seen))) : undefined
      if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) return
      const carried = records.readCarried(id, pod)
      if (known === undefined && carried?.begun?.uid === pod.metadata.uid) {
        await save({ ...carried, isUnreported: carried.note !== undefined })
        return follower.mark(id)
      }
      const mayHaveBegun = carried === undefined || carried.begun !== undefined
      if (mayHaveBegun && !hasCommandEnded(pod)) return
      // A deposed leader knows none of its successor's tasks.
      await confirmTerm()
      // The Secret goes first, because only the pod leads to it.
      const spec = JSON.stringify(pod.spec)
      if ([secretName, linksSecretName].some(nameOf => spec.includes(nameOf(name)))) await deleteSecrets(api, seen)
      await follower.deletePod(seen)
      log.warn({ task: id, namespace, name }, 'deleted the pod of a task that the store did not know')
    })
  }
}
