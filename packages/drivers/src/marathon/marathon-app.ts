import type { Clock, InstanceId, Millis, ServiceId } from '@waiter/base'
import type { StartError } from '@waiter/schedulers'
import {
  countAllowed,
  type InstanceFacts,
  type Inventory,
  PostponedStarts,
  type RemoteInstance,
} from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import { readTailOfEnd } from '../mesos/sandbox-files.ts'
import { describeEnd } from '../mesos/tasks/describe-end.ts'
import { findFetchError } from '../mesos/tasks/fetch-release.ts'
import { appIdOf, instanceIdOf } from './app-spec.ts'
import { describeDeclines } from './declined-offers.ts'
import { type App, hasEnded, type Task, type TaskEnd } from './messages.ts'

export const TASK_ID_FIELD = 'marathon/task-id'
/**
 * How many events about ended tasks are buffered until the app is next read from Marathon. Tasks beyond the limit are
 * still reported as ended, but without Marathon's explanation.
 */
const PENDING_ENDS_MAX = 1_000

export interface AppContext {
  readonly inventory: Inventory
  readonly clock: Clock
  /** Returns when the instance first passed a health check under an earlier leader. */
  healthySince(id: InstanceId): Millis | null
  /** Returns the last lines of the instance's stderr. Never rejects. */
  readStderrTail(instance: InstanceFacts): Promise<string>
  /** Kills a task, so that Marathon starts another. */
  replace(appId: string, taskId: string): void
  /** Raises the app's count, because `max-instances` has room for instances that were postponed. */
  resume(serviceId: ServiceId): void
}

export interface TrackedTask {
  readonly id: string
  state: string
  /** Set once the task runs. */
  instance?: RemoteInstance
  /** Set before Waiter asks Marathon to remove the task. */
  stopReason?: string
  /**
   * True once Marathon has lowered the count for this task. It may still be listed as running during the grace period.
   */
  isRemoved?: boolean
  /** True once Marathon was asked to kill the task and to start another at the same time. */
  isReplaced?: boolean
}

/** Tracks one Marathon app, and reports it to the inventory as a service with instances. */
export class MarathonApp {
  readonly id: string
  readonly serviceId: ServiceId
  readonly tasks: Map<string, TrackedTask> = new Map()
  /** True while Waiter is deleting the app. */
  isDeleting = false
  readonly postponed: PostponedStarts = new PostponedStarts(() => this.#requested)
  readonly #context: AppContext
  readonly #ends = new Map<string, TaskEnd>()
  #definition: ServiceDefinition
  #requested = 0
  #placed = 0
  #declineReasons: readonly string[] = []
  #lastFailureId: string | undefined
  /** Set from a failed download of the release until the next task runs. */
  #fetchError: StartError | undefined

  constructor(definition: ServiceDefinition, context: AppContext) {
    this.id = appIdOf(definition.id)
    this.serviceId = definition.id
    this.#definition = definition
    this.#context = context
  }

  get definition(): ServiceDefinition {
    return this.#definition
  }

  /** The app's instance count in Marathon. It does not include the postponed instances. */
  get requested(): number {
    return this.#requested
  }

  /** The tasks that count towards `requested`. */
  get activeCount(): number {
    return [...this.tasks.values()].filter(task => !task.isRemoved && task.state !== 'TASK_KILLING').length
  }

  /** Whether Marathon is stopping a task of this app, or has yet to. */
  get isShrinking(): boolean {
    return this.tasks.size > this.#requested || this.#countStopping() > 0
  }

  /** Returns the highest count, up to `requested`, with which Marathon stays within `max-instances`. */
  countAllowed(requested: number): number {
    return countAllowed({ definition: this.#definition, requested, stopping: this.#countStopping() })
  }

  /** Counts the tasks that are being killed. Marathon may list them as running, but then they exceed the app's count. */
  #countStopping(): number {
    const reachable = [...this.tasks.values()].filter(({ state }) => state !== 'TASK_UNREACHABLE')
    const known = reachable.filter(task => task.isRemoved || task.state === 'TASK_KILLING' || task.instance?.hasEnded)
    return Math.max(known.length, reachable.length - this.#requested)
  }

  findTask(id: InstanceId): TrackedTask | undefined {
    return [...this.tasks.values()].find(({ instance }) => instance?.record.instanceId === id && !instance.hasEnded)
  }

  redefine(definition: ServiceDefinition): void {
    this.#definition = definition
    this.publish()
  }

  /** Records why Marathon declined the latest offers for this app. */
  setDeclineReasons(reasons: readonly string[]): void {
    this.#declineReasons = reasons
    this.publish()
  }

  /** Keeps the message of an event for the next `apply`, because an app does not list the tasks that have ended. */
  noteEnd(end: TaskEnd): void {
    if (this.#ends.size < PENDING_ENDS_MAX) this.#ends.set(end.taskId, end)
  }

  apply(app: App): void {
    const listed = new Map(app.tasks?.filter(task => !hasEnded(task.state)).map(task => [task.id, task]))
    this.#requested = app.instances
    this.#placed = Math.min(app.instances, listed.size)
    if (listed.size >= app.instances) this.#declineReasons = []
    this.publish()
    this.#noteLastFailure(app)
    for (const task of listed.values()) this.#track(task)
    for (const id of new Set([...this.tasks.keys(), ...this.#ends.keys()])) if (!listed.has(id)) this.#finish(id)
    this.publish()
    this.#context.inventory.wake()
    if (this.countAllowed(this.postponed.requested) > this.#requested) this.#context.resume(this.serviceId)
  }

  /**
   * Records the app's last task failure, in case the event stream missed it. A failure from before the last
   * configuration change is ignored, because it may belong to an earlier app with the same id.
   */
  #noteLastFailure({ lastTaskFailure: failure, versionInfo }: App): void {
    if (failure === undefined || failure.taskId === this.#lastFailureId) return
    this.#lastFailureId = failure.taskId
    const isStale = Date.parse(failure.timestamp) < Date.parse(versionInfo?.lastConfigChangeAt ?? '')
    if (!isStale) this.noteEnd(failure)
  }

  #track(task: Task): void {
    const { inventory, replace } = this.#context
    const tracked = this.tasks.get(task.id) ?? { id: task.id, state: task.state }
    tracked.state = task.state
    this.tasks.set(task.id, tracked)
    const isUnreachable = task.state === 'TASK_UNREACHABLE'
    if (task.state === 'TASK_KILLING') tracked.instance?.stop(tracked.stopReason ?? 'Marathon is killing the task')
    else if (tracked.instance?.hasEnded) {
      // The task has failed its health checks. Kill it again, because the first kill may have been lost.
      if (!isUnreachable) replace(this.id, task.id)
    } else if (task.state === 'TASK_RUNNING' || (isUnreachable && task.startedAt)) {
      if (tracked.instance === undefined) this.#fetchError = undefined
      tracked.instance ??= inventory.addRunning(this.#factsOf(task), { onGivenUp: () => replace(this.id, task.id) })
      tracked.instance.setHostContact(isUnreachable ? 'lost' : undefined)
    }
  }

  #finish(taskId: string): void {
    const { instance, stopReason } = this.tasks.get(taskId) ?? {}
    const end = this.#ends.get(taskId)
    this.tasks.delete(taskId)
    this.#ends.delete(taskId)
    if (stopReason !== undefined) instance?.stop(stopReason)
    else if (end === undefined) instance?.end({ state: 'failed', message: 'Marathon no longer lists the task' })
    else if (instance !== undefined || end.state !== 'TASK_KILLED') void this.#reportEnd(end, instance)
  }

  async #reportEnd(end: TaskEnd, instance: RemoteInstance | undefined): Promise<void> {
    const { inventory, clock, readStderrTail } = this.#context
    const facts = instance?.record ?? this.#factsOf({ ...end, id: end.taskId, startedAt: end.timestamp })
    const wasHealthy = typeof facts.healthyAtMs === 'number'
    const ending = describeEnd(end, wasHealthy)
    instance?.detach()
    const fetchError = findFetchError(ending.message)
    const stderrTail = await readTailOfEnd(ending, wasHealthy, clock, () => readStderrTail(facts))
    if (instance !== undefined) instance.end({ ...ending, stderrTail })
    else if (inventory.services.has(this.serviceId))
      inventory.addEnded(facts, { ...ending, stderrTail, atMs: facts.startedAtMs })
    if (fetchError === undefined || !inventory.services.has(this.serviceId)) return
    if ([...this.tasks.values()].some(task => task.instance !== undefined)) return
    this.#fetchError = fetchError
    this.publish()
  }

  #factsOf({ id, host, ports = [], startedAt }: Task): InstanceFacts {
    const { clock, healthySince } = this.#context
    const [port = 0, ...extraPorts] = ports
    const instanceId = instanceIdOf(this.serviceId, id)
    return {
      serviceId: this.serviceId,
      instanceId,
      host,
      port,
      extraPorts,
      startedAtMs: Date.parse(startedAt ?? '') || clock.wallMs(),
      healthyAtMs: healthySince(instanceId),
      extra: { [TASK_ID_FIELD]: id },
    }
  }

  /** Reports the app's counts. The inventory passes them on only if they have changed. */
  publish(): void {
    const stopping = this.#countStopping()
    this.#context.inventory.setService({
      definition: this.#definition,
      requested: this.postponed.requested,
      placed: this.#placed,
      ...(stopping > 0 && { stopping }),
      ...describeDeclines(this.#declineReasons),
      ...(this.#fetchError && { startError: this.#fetchError }),
    })
  }
}
