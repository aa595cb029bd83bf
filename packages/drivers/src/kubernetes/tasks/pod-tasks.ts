import { randomBytes } from 'node:crypto'
import { reportTaskState, TASK_ENDS, TASK_ID, TASK_MS_MAX } from '@waiter/applications'
import { type Clock, WaiterError } from '@waiter/base'
import { schedulerError, type TaskRunner } from '@waiter/schedulers'
import {
  type KeptFiles,
  placeOnPlatform,
  type ServiceDefinition,
  type TaskCode,
  type TaskInput,
  type TaskOrder,
  type TaskQuery,
  type TaskReceipt,
  type TaskRef,
  type TaskReport,
} from '@waiter/services'
import { TaskLog } from '../../tasks/task-log.ts'
import type { ApiClient } from '../api/api-client.ts'
import { ApiError, hasReason } from '../api/api-error.ts'
import { collectionPath } from '../api/paths.ts'
import { namespaceOf } from '../spec/access.ts'
import { chooseImage } from '../spec/choose-image.ts'
import { LABELS, secretName } from '../spec/names.ts'
import { assertRunsAsPods, type ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import { describeFailedCreate } from '../state/trouble.ts'
import type { ReplicaSetsOptions } from '../write/replica-sets.ts'
import { ServiceSecrets } from '../write/service-secrets.ts'
import type { PodKeeperCall } from './in-pod/protocol.ts'
import { describeTrouble } from './judge-task-pod.ts'
import { callPodKeeper } from './keeper-client.ts'
import type { TaskFiles } from './task-files.ts'
import type { TaskFollower } from './task-follower.ts'
import { createTaskPod } from './task-pod-spec.ts'
import { hasFilesToTake, type PodTask, type PodTaskRecords, type SaveTask } from './task-records.ts'

/** How long a call waits for an end to be stored, after the keeper has reported it or has fallen silent. */
const STORING_MS_MAX = 2_000
/** A reader learns this often why a pod does not run yet. */
const PREPARING_MS_MAX = 2_000
const POD_NAME_CHARS = 24
const RESTRICTED = /violates PodSecurity "restricted/

export interface PodTasksOptions
  extends Pick<ReplicaSetsOptions, 'specOptions' | 'readSecrets' | 'findStepFiles' | 'pins' | 'claims'> {
  readonly platform: string
  readonly api: ApiClient
  readonly records: PodTaskRecords
  readonly follower: TaskFollower
  readonly files: TaskFiles
  readonly clock: Clock
  readonly signal: AbortSignal
}

/** The options and secrets that a task's pod gets besides its order. */
export interface PodMaterial {
  readonly options: Partial<ReplicaSetSpecOptions>
  readonly secrets: Readonly<Record<string, string>> | undefined
}

/**
 * Runs each task as a pod, in which the same keeper as on a host holds the command to its limits. The keeper waits
 * until the store names its pod as the task's only one. So a task runs at most once, whatever happens to pods and leaders.
 */
export class PodTasks implements TaskRunner {
  readonly #options: PodTasksOptions

  constructor(options: PodTasksOptions) {
    this.#options = options
  }

  async place({ effective }: ServiceDefinition): Promise<string> {
    const options = this.#options.specOptions()
    assertRunsAsPods(effective, options)
    chooseImage(effective, options)
    return placeOnPlatform(this.#options.platform)
  }

  start({ id }: TaskRef, order: TaskOrder): Promise<void> {
    const { pins, findStepFiles, readSecrets } = this.#options
    const { definition, client } = order
    const { release, image } = definition.effective
    return this.launch(id, order, client === undefined && release !== undefined && image === undefined, async () => ({
      options: { pins: pins?.get(definition.id) ?? {}, stepFiles: await findStepFiles?.(definition) },
      secrets: (await readSecrets?.(definition))?.values,
    }))
  }

  /** Does what `start` does. @param hasFiles whether the pod stays after a success, until `TaskFiles` has its files */
  async launch(id: string, order: TaskOrder, hasFiles: boolean, gather: () => Promise<PodMaterial>): Promise<void> {
    const { records, follower, clock } = this.#options
    this.#find(id)
    const work = async (known: PodTask | undefined, save: SaveTask): Promise<void> => {
      if (known !== undefined) return
      try {
        await this.#create(id, order, hasFiles, await gather(), save)
      } catch (error) {
        if (!(error instanceof WaiterError) || error.retryable) throw error
        const why = error instanceof ApiError ? describeTrouble(describeFailedCreate(error.message)) : error.message
        await save({
          ...records.all.get(id),
          user: order.client?.user,
          atMs: clock.wallMs(),
          end: TASK_ENDS.notStarted(why),
        })
      }
    }
    await records.hold(id, work).finally(() => follower.mark(id))
  }

  async read({ id }: TaskRef, query: TaskQuery): Promise<TaskReport> {
    const { records, follower } = this.#options
    const known = this.#find(id, query.user)
    if (known === undefined || known.end !== undefined) return this.#reportStored(id, known, query)
    if (known.begun === undefined) {
      const waitMs = Math.min(query.waitMs, PREPARING_MS_MAX)
      const task = await records.until(id, ({ begun, end }) => (begun ?? end) !== undefined, waitMs)
      if (task !== known) return await this.read({ id, place: '' }, { ...query, waitMs: 0 })
      return reportTaskState({ kind: 'preparing', why: follower.explainWait(id) }, query)
    }
    const report = await this.#call<TaskReport>(known, { kind: 'read', query })
    // An end counts only when it is stored.
    const running = report && ({ ...report, state: { kind: 'running' } } as const)
    if (running !== undefined && (report?.state.kind === 'running' || running.output.length > 0)) return running
    const task = await records.until(id, ({ end }) => end !== undefined, STORING_MS_MAX)
    if (task?.end !== undefined) return this.#reportStored(id, task, query)
    if (running !== undefined) return running
    throw unreachable(known)
  }

  async send({ id }: TaskRef, input: TaskInput): Promise<TaskReceipt> {
    const task = this.#find(id, input.user)
    if (task === undefined || task.end !== undefined) return { taken: 0 }
    const isBarred = input.signal !== undefined && (await this.#bar(id, `it got ${input.signal}`))
    const begun = this.#find(id)
    if (isBarred || begun?.begun === undefined) return { taken: 0 }
    return (await this.#call<TaskReceipt>(begun, { kind: 'send', input })) ?? { taken: 0 }
  }

  async stop({ id }: TaskRef, why: string): Promise<void> {
    this.#find(id)
    const task = (await this.#bar(id, why)) ? undefined : this.#find(id)
    if (task === undefined || task.end !== undefined) return
    if ((await this.#call(task, { kind: 'stop', why })) !== undefined) return
    const later = await this.#options.records.until(id, ({ end }) => end !== undefined, STORING_MS_MAX)
    if (later?.end === undefined) throw unreachable(task)
  }

  keepFiles({ id }: TaskRef, code: TaskCode): Promise<KeptFiles> {
    return this.#options.files.keep(id, code)
  }

  /** Removes an ended task at once, so that its id can be used again. */
  forget(id: string, { keepsFiles }: { readonly keepsFiles: boolean }): Promise<void> {
    const { records, follower } = this.#options
    return records.hold(id, async (task, save) => {
      if (task?.end === undefined || (keepsFiles && hasFilesToTake(task))) return
      await follower.remove(task).then(() => save(undefined))
    })
  }

  async #create(id: string, order: TaskOrder, hasFiles: boolean, material: PodMaterial, save: SaveTask): Promise<void> {
    const { api, claims, specOptions, clock } = this.#options
    const { effective } = order.definition
    const { secrets } = material
    const options = { ...specOptions(), ...material.options }
    const name = `${id.slice(0, POD_NAME_CHARS)}-${randomBytes(4).toString('hex')}`
    const place = { namespace: namespaceOf(effective, options), name }
    const pod = { ...place, key: randomBytes(32).toString('hex'), hasSecret: secrets !== undefined }
    const secret = secrets && { name: secretName(name), keys: Object.keys(secrets) }
    const { POD_KEEPER_TEXT: program } = await import('./keeper-texts.ts')
    const timeMsMax = Math.min(order.timeMsMax, TASK_MS_MAX)
    const podOrder = { ...order, id, pod, timeMsMax, hasFiles, secret, program }
    const object = createTaskPod(podOrder, options)
    await claims.ensure(order.definition)
    const files = hasFiles ? 'wanted' : undefined
    const { user, isDetached } = order.client ?? {}
    await save({ user, isDetached, atMs: clock.wallMs(), pod, memMb: effective.mem, files })
    if (secrets !== undefined)
      await new ServiceSecrets(api).write({ ...place, labels: { [LABELS.task]: id } }, { values: secrets })
    const create = (body: object): Promise<unknown> =>
      api.create(collectionPath('pods', place.namespace), body).catch(error => {
        // The client repeats a call whose response was lost.
        if (!hasReason(error, 'AlreadyExists')) throw error
      })
    await create(object).catch(error => {
      if (!RESTRICTED.test(error.message)) throw error
      return create(createTaskPod(podOrder, { ...options, requiresNonRoot: true }))
    })
  }

  /** Ends a task that has not begun, even an unknown one. Returns false if it is too late for that. */
  async #bar(id: string, why: string): Promise<boolean> {
    const { records, follower, clock } = this.#options
    return await records.hold(id, async (task, save) => {
      if ((task?.begun ?? task?.end) !== undefined) return false
      await save({ ...task, atMs: clock.wallMs(), end: TASK_ENDS.barred(why) })
      follower.mark(id)
      return true
    })
  }

  #call<Answer>(task: PodTask, call: PodKeeperCall): Promise<Answer | undefined> {
    return callPodKeeper(task, call, this.#options.signal)
  }

  #reportStored(id: string, task: PodTask | undefined, query: TaskQuery): TaskReport {
    if (task?.end === undefined) return reportTaskState({ kind: 'unknown' }, query)
    return new TaskLog(this.#options.records.openOutput(id, task)).report(task.end, query.from)
  }

  #find(id: string, user?: string): PodTask | undefined {
    const { records, signal } = this.#options
    if (signal.aborted) throw schedulerError('WTR_SCHEDULER_STOPPED', 'This node does not lead any more.')
    const task = records.all.get(id)
    if (TASK_ID.test(id) && (task === undefined || user === undefined || user === task.user)) return task
    throw schedulerError('WTR_NO_SUCH_TASK', `You have no task ${id}.`)
  }
}

function unreachable({ pod }: PodTask): WaiterError {
  return schedulerError('WTR_HOST_UNREACHABLE', `The pod ${pod?.name} does not answer at present.`)
}
