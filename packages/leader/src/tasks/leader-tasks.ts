import { isTaskOver, refuseRun } from '@waiter/applications'
import { BoundedMap, type LeaderWriter, type Millis, OwnerShares, WaiterError, type WorkQueue } from '@waiter/base'
import type { Resources } from '@waiter/scaling'
import { noTasks, type TaskRunner } from '@waiter/schedulers'
import {
  createSimpleEntitlements,
  type NotedTask,
  type ServiceDefinition,
  STORE_PREFIXES,
  type StepRun,
  type StoredTask,
  type TaskRequest,
  type TaskState,
  type TokenRecord,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { InstanceLocks } from '../locks/instance-locks.ts'
import type { Shares } from '../scaling/shares.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { ServiceVersions } from '../versions/service-versions.ts'

/** The limits on the tasks that wait or run, in the cluster and for one `run-as-user`. */
export const TASKS_MAX = 1_000
export const TASKS_PER_USER_MAX = 32
/** A task that has not begun is given up when nobody has asked for it in this time. */
const UNASKED_MS_MAX = 15_000
const FOLLOW_MS = 10_000
const RETRY = { firstMs: 500, maxMs: 5_000 }
/** A task on a silent host counts for this long after its time limit, which covers its start steps and its stop. */
const OVERDUE_MS = 3_600_000

/** A task that may run. It is stored before the task starts, and deleted when the task is over. */
interface TaskRecord extends StoredTask {
  readonly size: Resources
  /** What the token said at the start about who may run commands. See `accessOf`. */
  readonly access?: string | undefined
  readonly isExclusive: boolean
  /** By the wall clock. */
  readonly limitAtMs: Millis
  /** True if only its host knew the task. Its token may then be missing until the store is restored. */
  readonly isAdopted?: true
}

/** The `note` of a task's order. */
interface TaskNote {
  readonly record: TaskRecord
  readonly step?: StepRun | undefined
}

/** Stores the run of a release step that only its host knew. */
type AdoptStep = (token: string, run: StepRun) => Promise<void>

type TaskTokens = Pick<ServiceVersions, 'tokensLoaded' | 'findLive'>

interface KnownTask {
  readonly record: TaskRecord
  readonly stored: Promise<void>
  /** When somebody last asked for the start, or had no reason or way to ask. */
  askedAtMs: Millis
  /** Whether this leader has logged the start. */
  isStarted: boolean
}

/**
 * Admits tasks, and follows them to their end. A task counts against its user's quota. An exclusive one holds its token's
 * lock, so no instance runs beside it.
 */
export class LeaderTasks {
  readonly #state: LeaderState
  readonly #locks: InstanceLocks
  readonly #shares: Shares
  readonly #tokens: TaskTokens
  readonly #tasks = new Map<string, KnownTask>()
  /** The tasks that have ended lately. A host's list may be older than their end. */
  readonly #ended = new BoundedMap<string, true>(TASKS_MAX)
  readonly #mirror: StoreMirror<TaskRecord>
  readonly #writer: LeaderWriter
  readonly #following: WorkQueue
  /** Resolves when the tasks of earlier leaders hold their locks. */
  readonly loaded: Promise<void>
  /** Resolves when the hosts have had their time to name the tasks that the store does not know. */
  readonly surveyed: Promise<void>

  constructor(state: LeaderState, locks: InstanceLocks, shares: Shares, tokens: TaskTokens, adoptStep: AdoptStep) {
    const { log } = state
    const prefix = STORE_PREFIXES.tasks
    this.#state = state
    this.#locks = locks
    this.#shares = shares
    this.#tokens = tokens
    this.#mirror = state.openMirror({ prefix, parse: text => JSON.parse(text) as TaskRecord })
    this.#writer = state.openWriter(prefix, 'task')
    const onError = (err: unknown, task: string): void => log.debug({ err, task }, 'cannot follow a task; retrying')
    this.#following = state.openQueue({ work: id => this.#follow(id), atOnce: TASKS_MAX, retry: { ...RETRY, onError } })
    // Only the leader writes the records, so the first listing is all that it needs.
    this.loaded = this.#mirror.ready.then(() => {
      this.#mirror.stop()
      for (const [id, record] of this.#mirror.entries()) this.#add(id, record, Promise.resolve())
    })
    this.surveyed = this.loaded.then(() => state.scheduler.tasks?.survey?.(task => this.#adopt(task, adoptStep)))
  }

  async run(): Promise<void> {
    await this.#mirror.run()
  }

  async place(definition: ServiceDefinition): Promise<string> {
    return await this.#runner.place(definition)
  }

  /**
   * Starts a task, unless it has started before. While it has to wait, call this again every second.
   *
   * @param step the run, if the task is a release step
   * @returns a sentence that says why the task waits, or undefined
   */
  async start(request: TaskRequest, step?: StepRun): Promise<string | undefined> {
    const { task, order, token } = request
    const { clock, log } = this.#state
    await this.surveyed
    const record = this.#describe(request)
    const wait = this.#tasks.has(task.id) ? undefined : this.#admit(task.id, record)
    if (wait !== undefined) return wait
    const known = this.#tasks.get(task.id)!
    if (known.record.token !== token || known.record.client !== record.client || known.record.place !== task.place)
      throw new WaiterError(`You have no task ${task.id}.`, { code: 'WTR_NO_SUCH_TASK', status: 404 })
    known.askedAtMs = clock.nowMs()
    await known.stored
    const lockWait = known.record.isExclusive ? this.#locks.explainHold(token) : undefined
    if (lockWait !== undefined) return lockWait
    try {
      const note: TaskNote = { record: known.record, step }
      const heldToken = isBeside(known.record) ? undefined : token
      await this.#runner.start(task, { ...order, note: JSON.stringify(note), heldToken })
    } catch (error) {
      // The host runs as many tasks as it may, or one of this token that the leader does not know.
      if (error instanceof WaiterError && error.code === 'WTR_START_FAILED') return error.message
      throw error
    }
    this.#following.mark(task.id)
    if (!known.isStarted) log.info({ ...fieldsOf(task.id, record), serviceId: order.definition.id }, 'started a task')
    known.isStarted = true
    return undefined
  }

  get #runner(): TaskRunner {
    const { tasks, name } = this.#state.scheduler
    if (tasks === undefined) throw noTasks(name)
    return tasks
  }

  #describe({ task: { place }, order, token, isExclusive }: TaskRequest): TaskRecord {
    const { cpus, mem: memMb, 'run-as-user': user } = order.definition.effective
    const sinceMs = this.#state.clock.wallMs()
    const times = { sinceMs, limitAtMs: sinceMs + order.timeMsMax }
    const access = accessOf(this.#tokens.findLive(token))
    return { place, token, user, size: { cpus, memMb }, client: order.client?.user, access, isExclusive, ...times }
  }

  /** Reserves room for a new task, and stores it. @returns why it must wait */
  #admit(id: string, record: TaskRecord): string | undefined {
    const others = Array.from(this.#tasks.values(), one => one.record)
    const own = others.filter(({ user }) => user === record.user)
    const users = others.map(({ user }) => user)
    const hasRoom = new OwnerShares(TASKS_MAX, users).hasRoom(record.user)
    if (!hasRoom || own.length >= TASKS_PER_USER_MAX)
      return `Too many tasks are running. One user may have ${TASKS_PER_USER_MAX}, and all users share ${TASKS_MAX} (see waiter tasks list).`
    if (others.some(other => conflicts(other, record))) return `Another task of ${record.token} must end first.`
    const shortage = this.#shares.reserve(record)
    // A release step precedes its instances, and an exclusive task replaces one. The instances that they wait for could
    // keep the room for ever, so each user may have one such task above the limit.
    const mayExceed = !isBeside(record) && own.every(other => this.#shares.isReserved(other))
    if (shortage !== undefined && !mayExceed) return shortage
    const stored = this.#writer.put(id, JSON.stringify(record))
    this.#add(id, record, stored)
    return undefined
  }

  /** Takes over a task of which the store has no record. That record comes last, so a later leader repeats the rest. */
  async #adopt({ id, note }: NotedTask, adoptStep: AdoptStep): Promise<void> {
    const isKnown = (): boolean => this.#tasks.has(id) || this.#ended.has(id)
    if (isKnown()) return
    const { record, step } = JSON.parse(note) as TaskNote
    if (step !== undefined) await adoptStep(record.token, step)
    if (isKnown()) return
    const adopted: TaskRecord = { ...record, isAdopted: true }
    this.#add(id, adopted, this.#writer.put(id, JSON.stringify(adopted)))
    this.#state.log.warn(fieldsOf(id, record), 'found a running task that the store did not know')
  }

  #add(id: string, record: TaskRecord, stored: Promise<void>): void {
    this.#tasks.set(id, { record, stored, askedAtMs: this.#state.clock.nowMs(), isStarted: false })
    this.#shares.reserve(record)
    if (record.isExclusive)
      this.#locks.hold(record.token, { place: record.place, release: () => this.#forget(id, { kind: 'unknown' }) })
    this.#following.mark(id)
  }

  async #follow(id: string): Promise<number | undefined> {
    const known = this.#tasks.get(id)
    if (known === undefined) return undefined
    const { clock } = this.#state
    const { record } = known
    const task = { id, place: record.place }
    const state = await this.#runner.read(task, { from: Number.MAX_SAFE_INTEGER, waitMs: FOLLOW_MS }).then(
      report => report.state,
      (error): TaskState => {
        const isOverdue = clock.wallMs() > record.limitAtMs + OVERDUE_MS && !record.isExclusive
        if (isOverdue || (error as WaiterError).code === 'WTR_NO_SUCH_HOST') return { kind: 'lost' }
        known.askedAtMs = clock.nowMs()
        throw error
      },
    )
    if (isTaskOver(state)) return void this.#forget(id, state)
    this.#shares.reserve(record)
    if (state.kind !== 'unknown') {
      known.askedAtMs = clock.nowMs()
      const why = await this.#explainRevocation(record)
      if (why === undefined) return 0
      await this.#runner.stop(task, why)
      return RETRY.firstMs
    }
    // The stop keeps a start that is still on its way from taking effect after the lock is free.
    if (clock.nowMs() > known.askedAtMs + UNASKED_MS_MAX) await this.#runner.stop(task, 'nobody waited for it any more')
    return RETRY.firstMs
  }

  /** Says why the user who has started a task may not keep it. */
  async #explainRevocation({ token, client, access, isAdopted }: TaskRecord): Promise<string | undefined> {
    if (client === undefined) return undefined
    await this.#tokens.tokensLoaded
    const latest = this.#tokens.findLive(token)
    if (latest === undefined) return isAdopted ? undefined : 'its token was deleted'
    // The router that has admitted the task may know other administrators, so only a change of the token counts.
    if (accessOf(latest) === access) return undefined
    const { services: config, entitlements = createSimpleEntitlements() } = this.#state.options
    return (
      refuseRun(latest, { token, requester: client, config, entitlements }) && 'its user has lost the right to run it'
    )
  }

  #forget(id: string, state: TaskState): void {
    const record = this.#tasks.get(id)?.record
    if (record === undefined || this.#state.isStopped) return
    this.#tasks.delete(id)
    this.#ended.setNewest(id, true)
    void this.#writer.put(id, undefined)
    this.#shares.release(record)
    if (record.isExclusive) this.#locks.hold(record.token, undefined)
    const outcome = state.kind === 'ended' ? { cause: state.cause, exitCode: state.exitCode } : { cause: state.kind }
    this.#state.log.info({ ...fieldsOf(id, record), ...outcome }, 'a task has ended')
  }
}

function accessOf(token: TokenRecord | undefined): string | undefined {
  return token && JSON.stringify([token.owner, token.editor, token['run-as-user']])
}

/** Whether a user's task runs beside the instances of its service. */
function isBeside({ client, isExclusive }: TaskRecord): boolean {
  return client !== undefined && !isExclusive
}

/** An exclusive task runs beside neither a release step nor another exclusive task. */
function conflicts(a: TaskRecord, b: TaskRecord): boolean {
  return a.token === b.token && (a.isExclusive || b.isExclusive) && !isBeside(a) && !isBeside(b)
}

function fieldsOf(task: string, { token, place, client }: TaskRecord): Record<string, unknown> {
  return { task, token, host: place, user: client }
}
