import type { Clock, Logger } from '@waiter/base'
import {
  computeBackoffMs,
  computeStopGraceMs,
  type InstanceFacts,
  type Inventory,
  judgeCrash,
  SPARE_RESTARTS_MAX,
  SUCCESS_HEALTHY_MS,
} from '@waiter/schedulers/driver'
import type { TaskName, TaskStatus } from '../api/messages.ts'
import type { AgentHistory } from '../offers/agent-history.ts'
import { readTailOfEnd, type SandboxFiles } from '../sandbox-files.ts'
import type { FrameworkStore, StoredTask } from '../state/framework-store.ts'
import { countActive, type Service, type ServiceTable, type Task } from '../state/service-table.ts'
import { describeEnd } from './describe-end.ts'
import { describeLaunchFailure, isRefusedByAgent } from './launch-failure.ts'
import { isKillable, phaseOf } from './task-phase.ts'
import { type AgentAddressing, describeAgent, factsOf, nameOf, sandboxOf } from './task-records.ts'

/** The launch timeout in minutes. It is long enough to pull a large image. */
export const LAUNCH_MINS_MAX = 15
/** The shortest delay before replacing a task that Mesos has lost or dropped. */
const RELAUNCH_MS = 500
/**
 * How long to wait, beyond the grace period, for Mesos to confirm a kill. After that, the agent or the master is
 * assumed to be down.
 */
const CONFIRMATION_MS_MAX = 10_000
/** Requests fail after launches have failed this many times in a row, even if other agents have not been tried. */
const FAILED_LAUNCHES_MAX = 2
/** The same limit after a task has run and failed. Its failure is the likelier cause, so it gets time to recur. */
const FAILED_LAUNCHES_AFTER_CRASH_MAX = 3
/** Users are told about lost launches after this many in a row. A single loss is normal. */
const LOSSES_TOLERATED = 3

export interface TaskTrackerOptions extends AgentAddressing {
  readonly agents: AgentHistory
  readonly inventory: Inventory
  readonly services: ServiceTable
  readonly store: FrameworkStore
  readonly files: SandboxFiles
  readonly clock: Clock
  readonly signal: AbortSignal
  readonly log: Logger
  /** Sends a KILL call for the task to the Mesos master. Does nothing while Waiter is not subscribed to the master. */
  sendKill(name: TaskName): void
}

/**
 * Tracks tasks from launch to termination.
 *
 * A task is stored before it is launched, and removed from the store before it is killed. Any unstored task that Mesos
 * reports as alive is killed. This rule recovers from a crash at any point, and keeps an ended task ended even if Mesos
 * later reports an older state.
 */
export class TaskTracker {
  readonly tasks: Map<string, Task> = new Map()
  /** Kills that Mesos has not confirmed, by task id. */
  readonly pendingKills: Map<string, TaskName> = new Map()
  readonly #options: TaskTrackerOptions

  constructor(options: TaskTrackerOptions) {
    this.#options = options
  }

  /** Takes over the tasks of an earlier leader. Those that were healthy keep serving, even while the master is down. */
  async adopt(records: readonly StoredTask[]): Promise<void> {
    const { services, store } = this.#options
    for (const [serviceId, group] of Map.groupBy(records, record => record.serviceId)) {
      const service = services.get(serviceId)
      if (service === undefined) {
        await Promise.all(group.map(({ id }) => store.removeTask(id)))
        continue
      }
      for (const task of group.map(stored => this.#track(service, stored)))
        if (task.stored.startedAtMs !== undefined) this.#startChecks(task)
      this.#coverActive(service)
    }
  }

  /** Adds a task, which counts as active immediately. Launch it only after the promise resolves. */
  async add(service: Service, stored: StoredTask): Promise<Task> {
    const task = this.#track(service, stored)
    this.#options.services.refresh(service)
    await this.#options.store.saveTask(stored)
    return task
  }

  /** Kills a task that has a `stopReason`. If Mesos does not confirm it in time, the kill stays pending. */
  async stop(task: Task): Promise<void> {
    const { store, inventory } = this.#options
    const { id } = task.stored
    task.instance?.detach()
    await store.removeTask(id)
    if (this.tasks.has(id)) this.#kill(nameOf(task.stored), task.stored.isUnreachable)
    const stopMsMax = computeStopGraceMs(task.service.definition.effective) + CONFIRMATION_MS_MAX
    await inventory.until(() => !this.tasks.has(id), stopMsMax)
    this.#forget(task)
  }

  setDraining(agentId: string, isDraining: boolean): void {
    for (const { stored, instance } of this.tasks.values())
      if (stored.agentId === agentId) instance?.setHostDrains(isDraining)
  }

  apply(status: TaskStatus): void {
    const { task_id, agent_id, state } = status
    const task = this.tasks.get(task_id.value)
    // Mesos has rejected a duplicate launch of this id, for example one that a proxy retried. The first task keeps
    // running.
    if (task?.instance !== undefined && (state === 'TASK_ERROR' || status.reason === 'REASON_INVALID_OFFERS')) return
    const isAlive = isKillable(phaseOf(state))
    if (!isAlive && this.pendingKills.delete(task_id.value)) this.#options.services.setKilling(task_id.value, false)
    if (task === undefined) {
      if (isAlive) this.#kill({ task_id, agent_id })
    } else if (task.stopReason === undefined) this.#advance(task, status)
    else if (!isAlive) this.#forget(task)
  }

  #advance(task: Task, status: TaskStatus): void {
    const phase = phaseOf(status.state)
    const hasStarted = task.instance !== undefined
    if (phase === 'launching' || phase === 'running') {
      if (hasStarted) this.#setUnreachable(task, false)
      else if (phase === 'running') this.#onRunning(task)
      else this.#limitLaunch(task)
    } else if (!hasStarted && (phase === 'gone' || phase === 'unreachable')) this.#relaunch(task, status)
    else if (phase === 'unreachable') this.#setUnreachable(task, true)
    else this.#inBackground(this.#onEnded(task, status))
  }

  #track(service: Service, stored: StoredTask): Task {
    const task = { stored, service, streak: service.streak }
    this.tasks.set(stored.id, task)
    service.tasks.add(task)
    return task
  }

  /** Starts the health checks of a task, because TASK_RUNNING means only that its process was forked. */
  #onRunning(task: Task): void {
    task.stored = { ...task.stored, startedAtMs: this.#options.clock.wallMs() }
    task.service.startError = null
    task.service.lossTrouble = undefined
    this.#options.services.refresh(task.service)
    this.#startChecks(task)
  }

  #startChecks(task: Task): void {
    task.instance = this.#options.inventory.addRunning(this.#factsOf(task), {
      onHealthy: ({ record }) => {
        this.#amend(task, { healthyAtMs: record.healthyAtMs })
        this.#options.agents.noteSuccess(task.stored)
        task.service.hasRecovered = true
      },
      onGivenUp: ({ record }) => this.#giveUp(task, record.message ?? 'The health checks failed'),
    })
    if (task.stored.isUnreachable) task.instance.setHostContact('given-up')
  }

  /**
   * Updates a task's reachability. An unreachable task is replaced, but keeps serving while it passes its health
   * checks.
   */
  #setUnreachable(task: Task, isUnreachable: boolean): void {
    if (isUnreachable === (task.stored.isUnreachable ?? false)) return
    this.#amend(task, { isUnreachable })
    task.instance?.setHostContact(isUnreachable ? 'given-up' : undefined)
    this.#coverActive(task.service)
  }

  /**
   * Raises the requested count if more tasks are active than requested. The surplus tasks may be serving requests, so
   * they are left for the leader to drain and scale down instead of being killed here.
   */
  #coverActive(service: Service): void {
    const active = countActive(service)
    if (active > service.requested) {
      service.requested = active
      this.#inBackground(this.#options.store.saveService(service))
    }
    this.#options.services.refresh(service)
  }

  #limitLaunch(task: Task): void {
    const { inventory, clock } = this.#options
    if (clock.wallMs() - task.stored.launchedAtMs < LAUNCH_MINS_MAX * 60_000) return
    const message = `Mesos did not start the task within ${LAUNCH_MINS_MAX} minutes`
    inventory.addEnded(this.#factsOf(task), { state: 'failed', message })
    this.#giveUp(task, message)
  }

  #giveUp(task: Task, reason: string): void {
    this.#blameAgent(task, reason)
    this.#backOff(task)
    this.#kill(nameOf(task.stored), task.stored.isUnreachable)
    this.#forget(task)
  }

  /**
   * Replaces a task that was gone before it ran. That is harmless if an offer was rescinded, but not if the agent has
   * refused the task, or if it keeps happening.
   */
  #relaunch(task: Task, status: TaskStatus): void {
    const { log, clock } = this.#options
    const { service, stored } = task
    const { message } = describeEnd(status, false)
    const isRefused = isRefusedByAgent(status)
    this.#backOff(task)
    service.startsFromMs = Math.max(service.startsFromMs, clock.nowMs() + RELAUNCH_MS)
    const isTrouble = isRefused || service.streak >= LOSSES_TOLERATED
    const fields = { instanceId: stored.id, agent: stored.hostname, state: status.state, reason: message }
    log[isTrouble ? 'warn' : 'info'](fields, 'Mesos did not launch a task; launching another')
    if (isTrouble) {
      this.#blameAgent(task, message)
      service.lossTrouble = `The ${describeAgent(stored)} did not launch a task. ${message}`
    }
    if (isRefused) this.#failLaunch(task, status, message)
    this.#forget(task)
  }

  async #onEnded(task: Task, status: TaskStatus): Promise<void> {
    const { inventory, services, files, clock } = this.#options
    const { service, stored, instance } = task
    const wasHealthy = Boolean(stored.healthyAtMs)
    const ending = describeEnd(status, wasHealthy)
    const isFailure = ending.state === 'failed'
    instance?.detach()
    this.#backOff(task)
    // TASK_ERROR means that the master has rejected the task, so another agent would not help.
    if (status.state === 'TASK_ERROR') service.startError = describeLaunchFailure(status, ending.message)
    else if (isFailure) {
      this.#blameAgent(task, ending.message)
      if (instance === undefined && status.source === 'SOURCE_AGENT' && ending.exitCode === undefined)
        this.#failLaunch(task, status, ending.message)
    }
    this.#forget(task)
    const facts = this.#factsOf(task)
    const sandbox = sandboxOf(facts, this.#options)
    const stderrTail = await readTailOfEnd(ending, wasHealthy, clock, () => files.readStderrTail(sandbox))
    if (services.get(stored.serviceId) === service) inventory.addEnded(facts, { ...ending, stderrTail })
  }

  /** Lets requests fail with the reason of a failed launch, unless another agent deserves a try first. */
  #failLaunch({ service }: Task, status: TaskStatus, message: string): void {
    const { streak, streakAtCrash, definition } = service
    const isConclusive =
      streakAtCrash === undefined
        ? streak >= FAILED_LAUNCHES_MAX || !this.#options.agents.hasAlternative(definition.id)
        : streak - streakAtCrash >= FAILED_LAUNCHES_AFTER_CRASH_MAX
    if (isConclusive) service.startError = describeLaunchFailure(status, message)
  }

  /** Counts a failure against the task's agent, unless the task had proved that it can run there. */
  #blameAgent(task: Task, reason: string): void {
    if (!this.#hasSucceeded(task)) this.#options.agents.noteFailure(task.stored, reason)
  }

  #hasSucceeded({ stored: { healthyAtMs } }: Task): boolean {
    return healthyAtMs ? this.#options.clock.wallMs() - healthyAtMs >= SUCCESS_HEALTHY_MS : false
  }

  #backOff(task: Task): void {
    const { service, streak, stored } = task
    // A failed start after a successful one begins a new count, so that one bad agent does not slow the service down.
    const isFirst = this.#hasSucceeded(task) || (!stored.healthyAtMs && service.hasRecovered)
    const isSpared = this.#spare(task)
    if (isFirst) service.streak = 1
    else if (!isSpared) service.streak = Math.max(service.streak, streak + 1)
    service.hasRecovered = false
    if (task.instance !== undefined) service.streakAtCrash = service.streak
    else if (isFirst) service.streakAtCrash = undefined
    if (isSpared) return
    const delayMs = computeBackoffMs(service.streak, service.definition.effective['restart-backoff-factor'])
    service.startsFromMs = Math.max(service.startsFromMs, this.#options.clock.nowMs() + delayMs)
  }

  /** Uses one of the service's spare restarts, if the end of this task deserves it. */
  #spare({ service, stored }: Task): boolean {
    const { clock, inventory } = this.#options
    const { isSpared, spareRestarts } = judgeCrash(service.spareRestarts ?? SPARE_RESTARTS_MAX, {
      healthyMs: stored.healthyAtMs ? clock.wallMs() - stored.healthyAtMs : null,
      unusedMs: inventory.unusedMs(stored.serviceId),
    })
    service.spareRestarts = spareRestarts
    return isSpared
  }

  #factsOf({ stored }: Task): InstanceFacts {
    return factsOf(stored, this.#options)
  }

  #forget(task: Task): void {
    const { store, services, inventory } = this.#options
    if (!this.tasks.delete(task.stored.id)) return
    task.service.tasks.delete(task)
    if (task.stopReason === undefined) this.#inBackground(store.removeTask(task.stored.id))
    else task.instance?.stop(task.stopReason)
    services.refresh(task.service)
    inventory.wake()
  }

  #kill(name: TaskName, isUnreachable = false): void {
    if (this.pendingKills.has(name.task_id.value)) return
    this.pendingKills.set(name.task_id.value, name)
    if (!isUnreachable) this.#options.services.setKilling(name.task_id.value, true)
    this.#options.sendKill(name)
  }

  #amend(task: Task, changes: Partial<StoredTask>): void {
    task.stored = { ...task.stored, ...changes }
    this.#inBackground(this.#options.store.saveTask(task.stored))
  }

  #inBackground(work: Promise<void>): void {
    const { signal, log } = this.#options
    work.catch(error => signal.aborted || log.warn({ err: error }, 'cannot record the state of a Mesos task'))
  }
}
