import { isObjectTask, TASK_ENDS } from '@waiter/applications'
import { type Millis, sleep, WorkQueue } from '@waiter/base'
import { APP_CONTAINER, type TaskReport, type TaskState } from '@waiter/services'
import type { TaskResult } from '../../tasks/keeper.ts'
import { ApiError, hasStatus, unlessGone } from '../api/api-error.ts'
import type { KubeEvent, ObjectList, Pod } from '../api/objects.ts'
import { collectionPath, type ObjectName, objectPath } from '../api/paths.ts'
import type { ApiContext } from '../context.ts'
import { readEventTrouble, type Trouble } from '../state/trouble.ts'
import { deleteSecrets } from '../write/service-secrets.ts'
import { giveUpPod } from './give-up-pod.ts'
import { findContainerEnd, hasKeeperEnded, isKeeperRunning, judgeStart, POD_START_MS_MAX } from './judge-task-pod.ts'
import { callPodKeeper, greetPodKeeper } from './keeper-client.ts'
import { registerStepPod } from './object-step-gate.ts'
import { hasFilesToTake, type PodTask, type PodTaskRecords, type SaveTask } from './task-records.ts'

/** How long the outcome of a task is kept, and for how many tasks of each kind that no client follows. */
const KEPT_MS = { withClient: 10 * 60_000, alone: 7 * 24 * 3_600_000 }
export const POD_OUTCOMES_MAX = 256
/** How long a pod whose command has succeeded waits to hand over its files. */
export const FILES_MS_MAX: number = 15 * 60_000
/** A pod is read often at first, because a user waits. Its events are read only later. */
const POLL = { soonMs: 200, laterMs: 1_000, laterAfterMs: 10_000 }
const AWAIT_END = { kind: 'read', query: { from: Number.MAX_SAFE_INTEGER, waitMs: 10_000 } } as const
const EXIT_KILLED = 137
/** How often the pod's status is read for the reason of a kill. The kubelet reports it a second or two later. */
const REASON_READS_MAX = 5
const TASKS_AT_ONCE = 2_000

export interface TaskFollowerOptions extends ApiContext {
  readonly records: PodTaskRecords
}

/** Tries to create a task's pod. @returns why the task must wait, or undefined if it has its pod or its end */
export type CreatePod = (save: SaveTask) => Promise<string | undefined>

/** Takes each stored task from its pod's start to its outcome, and cleans up. It needs only the records, so any leader can go on. */
export class TaskFollower {
  readonly #options: TaskFollowerOptions
  readonly #queue: WorkQueue
  /** Why the pod of a task does not run yet, and its name if it is ready for the caller's approval. */
  readonly #waits = new Map<string, { readonly why: string | undefined; readonly pod?: string }>()
  /** The tasks whose pods a quota has refused. The next leader finds no pod, so their callers start them again. */
  readonly #refused = new Map<string, CreatePod>()

  constructor(options: TaskFollowerOptions) {
    const { clock, signal, log } = options
    this.#options = options
    const onError = (err: unknown, task: string): void => {
      if (!signal.aborted) log.warn({ err, task }, 'cannot follow the pod of a task; retrying')
    }
    const retry = { firstMs: 500, maxMs: 10_000, onError }
    const work = (id: string) => this.#follow(id).catch(error => this.#giveUpIfOverdue(id, error))
    this.#queue = new WorkQueue({ work, atOnce: TASKS_AT_ONCE, retry, clock, signal })
  }

  /** Call it when a task's record has changed. */
  mark(id: string): void {
    this.#queue.mark(id)
  }

  /** Creates a task's pod, and keeps trying while it must wait. The caller holds the task's record, and marks it. */
  async create(id: string, create: CreatePod, save: SaveTask): Promise<void> {
    const why = await create(save)
    this.#waits.set(id, { why })
    if (why === undefined) this.#refused.delete(id)
    else this.#refused.set(id, create)
  }

  describeWait(id: string): TaskState {
    return { kind: 'preparing', why: undefined, ...this.#waits.get(id), ...(this.#refused.has(id) && { isFull: true }) }
  }

  async #follow(id: string): Promise<Millis | undefined> {
    const task = this.#options.records.all.get(id)
    if (task !== undefined && task.end === undefined && task.begun === undefined)
      return await this.#prepare(id).catch(error => {
        if (hasStatus(error, 403)) this.#waits.set(id, { why: error.message })
        throw error
      })
    this.#refused.delete(id)
    this.#waits.delete(id)
    if (task === undefined) return undefined
    return task.end === undefined ? await this.#awaitEnd(id, task) : await this.#cleanUp(id)
  }

  /** @throws the error, if the work should be retried */
  #giveUpIfOverdue(id: string, error: unknown): Promise<Millis> {
    const { records, clock, signal, log } = this.#options
    if (!(error instanceof ApiError) || signal.aborted) throw error
    return records.hold(id, async (task, save) => {
      const next = task && giveUpPod(task, error.message, clock.wallMs())
      if (next === undefined) throw error
      await save(next)
      log.warn({ err: error, task: id }, 'cannot follow the pod of a task; giving up')
      return 0
    })
  }

  /** Stores the pod as the task's only one as soon as its keeper answers. */
  #prepare(id: string): Promise<Millis> {
    const { records, clock, times, signal } = this.#options
    return records.hold(id, async (task, save) => {
      if (task === undefined || task.end !== undefined) return 0
      const create = this.#refused.get(id)
      if (create !== undefined)
        return await this.create(id, create, save).then(() => (this.#refused.has(id) ? times.taskRetryMs : 0))
      const pod = await this.#readPod(task)
      if (pod === undefined || pod.metadata.deletionTimestamp !== undefined) {
        // The command has not begun, so the task is unknown again, and may be started in another pod.
        await this.remove(task)
        return await save(undefined).then(() => 0)
      }
      // Another pod may have the address of one that has ended.
      const address = hasKeeperEnded(pod) ? undefined : pod.status?.podIP
      const credentialHash = address && (await greetPodKeeper(address, task.pod!.key, signal))
      if (address && credentialHash)
        return (
          (await this.#holdBack(id, task, save)) ??
          (await this.#admit(id, { ...task, begun: { uid: pod.metadata.uid, address, credentialHash } }, save))
        )
      const waitedMs = clock.wallMs() - task.atMs
      const isLate = waitedMs > POLL.laterAfterMs
      // The pod's status is enough for a verdict if Waiter may not list events.
      const noticed = isLate ? await this.#readEvents(pod).catch(() => null) : null
      const verdict = judgeStart(pod, noticed, waitedMs, times.taskErrorMs)
      const approvable = isObjectTask(id) && isKeeperRunning(pod) && { pod: pod.metadata.name }
      if (verdict.kind === 'fail') await save({ ...task, atMs: clock.wallMs(), end: TASK_ENDS.notStarted(verdict.why) })
      else this.#waits.set(id, { why: verdict.why, ...approvable })
      return isLate ? POLL.laterMs : POLL.soonMs
    })
  }

  /** Keeps an object's step from beginning until the status names its pod. @returns undefined if the task may begin */
  async #holdBack(id: string, task: PodTask, save: SaveTask): Promise<Millis | undefined> {
    const { api, clock } = this.#options
    const verdict = task.stepOf && (await registerStepPod(api, task.stepOf, id, task.pod!.name))
    if (verdict === undefined || verdict === 'registered') return undefined
    const why = verdict === 'gone' ? 'Its object was deleted.' : 'The status of its object does not list the step.'
    const atMs = clock.wallMs()
    if (verdict === 'unlisted' && atMs < task.atMs + POD_START_MS_MAX) this.#waits.set(id, { why })
    else await save({ ...task, atMs, end: verdict === 'taken' ? { kind: 'lost' } : TASK_ENDS.notStarted(why) })
    return POLL.laterMs
  }

  /** The pod gets the record before the store does, so the pod alone shows whether its command may have begun. */
  async #admit(id: string, task: PodTask, save: SaveTask): Promise<Millis> {
    const { api, records } = this.#options
    await api.patch(objectPath('pods', task.pod!), { metadata: { annotations: records.annotate(id, task) } })
    await save(task)
    return 0
  }

  /** A 403 says nothing about the pod, whose keeper may still answer. */
  async #isLost(task: PodTask): Promise<boolean> {
    try {
      const pod = await this.#readPod(task)
      return pod === undefined || pod.metadata.uid !== task.begun!.uid || hasKeeperEnded(pod)
    } catch (error) {
      const { signal } = this.#options
      if (hasStatus(error, 403) && (await callPodKeeper(task, { kind: 'result' }, signal)) !== undefined) return false
      throw error
    }
  }

  async #awaitEnd(id: string, task: PodTask): Promise<Millis> {
    const { records, clock, signal } = this.#options
    const isLost = await this.#isLost(task)
    const result = isLost ? ({ state: { kind: 'lost' } } as const) : await this.#awaitResult(task)
    if (result === undefined || signal.aborted) return POLL.laterMs
    const end = await this.#explainKill(task, result.state)
    const output = 'log' in result && result.log ? records.sealOutput(id, result.log) : undefined
    await records.hold(id, (latest, save) => save({ ...(latest ?? task), atMs: clock.wallMs(), end, output }))
    this.#markOldest()
    return 0
  }

  /** Begins the command unless it has begun, and returns its result. Returns undefined if the keeper does not answer. */
  async #awaitResult(task: PodTask): Promise<TaskResult | undefined> {
    const { signal } = this.#options
    let result = await callPodKeeper<TaskResult | null>(task, { kind: 'begin' }, signal)
    while (result === null) {
      const report = await callPodKeeper<TaskReport>(task, AWAIT_END, signal)
      result = report && (await callPodKeeper<TaskResult | null>(task, { kind: 'result' }, signal))
    }
    return result
  }

  /** Only Kubernetes knows whether a command was killed for its memory. */
  async #explainKill(task: PodTask, end: TaskResult['state']): Promise<TaskResult['state']> {
    const { clock, signal } = this.#options
    if (end.kind !== 'ended' || end.exitCode !== EXIT_KILLED) return end
    for (let reads = 0; reads < REASON_READS_MAX; reads++) {
      const pod = await this.#readPod(task).catch(() => undefined)
      const reason = pod && findContainerEnd(pod, APP_CONTAINER)?.reason
      if (reason === 'OOMKilled') return TASK_ENDS.memoryLimit(task.memMb ?? 0)
      if (pod === undefined || reason !== undefined) break
      await sleep(clock, POLL.laterMs, signal)
    }
    return end
  }

  #cleanUp(id: string): Promise<Millis | undefined> {
    const { records, clock } = this.#options
    return records.hold(id, async (task, save) => {
      if (task?.end === undefined) return 0
      const ageMs = clock.wallMs() - task.atMs
      if (hasFilesToTake(task) && ageMs < FILES_MS_MAX) return FILES_MS_MAX - ageMs
      if (task.pod !== undefined)
        return await this.remove(task).then(() => save({ ...task, pod: undefined }).then(() => 0))
      const isKeptLong = (task.user === undefined || task.isDetached) && !this.#listSurplus().includes(id)
      const leftMs = (isKeptLong ? KEPT_MS.alone : KEPT_MS.withClient) - ageMs
      return leftMs > 0 ? leftMs : await save(undefined).then(() => undefined)
    })
  }

  /** Deletes a task's Secret and pod. The Secret goes first, because without the store only the pod leads to it. */
  async remove({ pod }: PodTask): Promise<void> {
    if (pod === undefined) return
    try {
      if (pod.hasSecret) await deleteSecrets(this.#options.api, pod)
    } finally {
      await this.deletePod(pod)
    }
  }

  /** Nothing of the command runs any more, so the pod gets the shortest grace period. */
  async deletePod(pod: ObjectName): Promise<void> {
    // With 0, Kubernetes would give the pod's volume to another one before the node has let go of it.
    await unlessGone(this.#options.api.delete(objectPath('pods', pod), { gracePeriodSeconds: 1 }))
  }

  #markOldest(): void {
    for (const id of this.#listSurplus()) this.mark(id)
  }

  #listSurplus(): readonly string[] {
    const ended = [...this.#options.records.all].filter(([, { end }]) => end !== undefined)
    ended.sort(([, a], [, b]) => b.atMs - a.atMs)
    const kinds = [ended.filter(([, task]) => task.user === undefined), ended.filter(([, task]) => task.isDetached)]
    return kinds.flatMap(tasks => tasks.slice(POD_OUTCOMES_MAX)).map(([id]) => id)
  }

  #readPod({ pod }: PodTask): Promise<Pod | undefined> {
    return unlessGone(this.#options.api.get<Pod>(objectPath('pods', pod!)))
  }

  async #readEvents({ metadata: { namespace = '', uid } }: Pod): Promise<Trouble | null> {
    const query = { fieldSelector: `involvedObject.uid=${uid}` }
    const list = await this.#options.api.get<ObjectList<KubeEvent>>(collectionPath('events', namespace), query)
    return readEventTrouble(list.items ?? [])
  }
}
