import { randomBytes } from 'node:crypto'
import { reportTaskState, TASK_ENDS, TASK_ID, TASK_MS_MAX } from '@waiter/applications'
import type { WaiterError } from '@waiter/base'
import { type StepHistory, schedulerError, type TaskRunner } from '@waiter/schedulers'
import {
  type KeptFiles,
  type NotedTask,
  type ProofContainer,
  placeOnPlatform,
  type ServiceDefinition,
  type StopLimit,
  type TaskCode,
  type TaskInput,
  type TaskOrder,
  type TaskQuery,
  type TaskReceipt,
  type TaskRef,
  type TaskReport,
} from '@waiter/services'
import { TaskLog } from '../../tasks/task-log.ts'
import { namespaceOf, objectOfService } from '../spec/access.ts'
import { chooseImage } from '../spec/choose-image.ts'
import { renderLinkKeys } from '../spec/link-fields.ts'
import { secretName } from '../spec/names.ts'
import { assertRunsAsPods, type ReplicaSetSpecOptions } from '../spec/replica-set-spec.ts'
import type { PodParts, TaskContext } from '../task-port.ts'
import { hasSecrets } from '../write/service-secrets.ts'
import type { PodKeeperCall } from './in-pod/protocol.ts'
import { callPodKeeper } from './keeper-client.ts'
import { fetchFinishedRuns } from './object-step-gate.ts'
import { limitRefusalMs, readRefusal } from './pod-refusals.ts'
import type { PodSurvey } from './pod-survey.ts'
import { ProofPods } from './proof-pods.ts'
import { submitTaskPod } from './submit-task-pod.ts'
import type { TaskFiles } from './task-files.ts'
import type { CreatePod, TaskFollower } from './task-follower.ts'
import { nameTaskPod } from './task-pod-spec.ts'
import { hasFilesToTake, type PodTask, type PodTaskRecords, type SaveTask } from './task-records.ts'

/** How long a call waits for an end to be stored, after the keeper has reported it or has fallen silent. */
const STORING_MS_MAX = 2_000
/** A reader learns this often why a pod does not run yet. */
const PREPARING_MS_MAX = 2_000

export interface PodTasksOptions extends PodParts, TaskContext {
  readonly records: PodTaskRecords
  readonly follower: TaskFollower
  readonly files: TaskFiles
  readonly survey: PodSurvey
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
  readonly #proofs: ProofPods

  constructor(options: PodTasksOptions) {
    this.#options = options
    this.#proofs = new ProofPods(options)
  }

  async place({ effective }: ServiceDefinition, avoided: readonly string[] = []): Promise<string> {
    const place = placeOnPlatform(this.#options.platform)
    if (avoided.includes(place)) throw schedulerError('WTR_NO_HOST', 'The platform has no other place for a task.')
    const options = this.#options.specOptions()
    assertRunsAsPods(effective, options)
    chooseImage(effective, options)
    // The release step that the leader wants to place may already run in a pod that the store has forgotten.
    await this.#options.survey.settle()
    return place
  }

  async readStepHistory(definition: ServiceDefinition, place: string): Promise<StepHistory> {
    const { api, claims } = this.#options
    const finishedRuns = await fetchFinishedRuns(api, definition, place)
    return { finishedRuns, isDataMissing: await claims.isMissing(definition) }
  }

  survey(adopt: (task: NotedTask) => Promise<void>): Promise<void> {
    return this.#options.survey.run(adopt)
  }

  findMissingProof({ id }: TaskRef, definition: ServiceDefinition): Promise<ProofContainer | null> {
    this.#find(id)
    return this.#proofs.findMissing(id, definition)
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
    const { records, follower } = this.#options
    this.#find(id)
    const work = async (known: PodTask | undefined, save: SaveTask): Promise<void> => {
      if (known === undefined) await follower.create(id, this.#planPod(id, order, hasFiles, gather), save)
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
      return reportTaskState(follower.describeWait(id), query)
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

  async stop({ id }: TaskRef, why: string, limit?: StopLimit): Promise<void> {
    this.#find(id)
    const task = (await this.#bar(id, why)) ? undefined : this.#find(id)
    if (task === undefined || task.end !== undefined || limit?.unlessBegun) return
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

  /** Each attempt reads the secrets and the policy again, because a task may wait for minutes. */
  #planPod(id: string, order: TaskOrder, hasFiles: boolean, gather: () => Promise<PodMaterial>): CreatePod {
    const { api, records, claims, specOptions, clock } = this.#options
    const { definition, note } = order
    const { user, isDetached } = order.client ?? {}
    const timeMsMax = Math.min(order.timeMsMax, TASK_MS_MAX)
    const facts = {
      timeMsMax,
      user,
      isDetached,
      note,
      stepOf: user === undefined ? objectOfService(definition.effective) : undefined,
      memMb: definition.effective.mem,
      files: hasFiles ? 'wanted' : undefined,
    } as const
    const namespace = namespaceOf(definition.effective, specOptions())
    const pod = { namespace, name: nameTaskPod(id), key: randomBytes(32).toString('hex'), hasSecret: false }
    const giveUpAtMs = clock.nowMs() + limitRefusalMs(order)
    const attempt = async (save: SaveTask): Promise<void> => {
      const { secrets, options: own } = await gather()
      const options = { ...specOptions(), ...own }
      assertRunsAsPods(definition.effective, options)
      await claims.ensure(definition, user === undefined ? 'step' : 'command')
      const values = { token: secrets, links: renderLinkKeys(definition, options.links) }
      const earlier = records.all.get(id)
      const task = { ...facts, atMs: clock.wallMs(), pod: { ...pod, hasSecret: hasSecrets(values) } }
      if (earlier?.pod?.hasSecret !== task.pod.hasSecret) await save(task)
      const secret = secrets && { name: secretName(pod.name), keys: Object.keys(secrets) }
      const { POD_KEEPER_TEXT: program } = await import('./keeper-texts.ts')
      const annotations = records.annotate(id, task)
      await submitTaskPod(
        api,
        { ...order, id, pod, timeMsMax, hasFiles, secret, program, annotations },
        options,
        values,
      )
      // The wait for the quota does not count towards the time in which the pod must start.
      if (earlier !== undefined) await save(task)
    }
    return async save => {
      const refusal = await attempt(save).then(
        () => undefined,
        error => readRefusal(error, clock.nowMs() >= giveUpAtMs),
      )
      if (refusal === undefined) return undefined
      const [known, atMs] = [records.all.get(id), clock.wallMs()]
      if (!refusal.canPass) await save({ ...known, user, atMs, end: TASK_ENDS.notStarted(refusal.why) })
      else if (known === undefined) await save({ ...facts, atMs, pod })
      return refusal.canPass ? refusal.why : undefined
    }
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
