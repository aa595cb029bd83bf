import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join, resolve } from 'node:path'
import { addAbortSignal, type Duplex } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { TASK_ENDS } from '@waiter/applications'
import { isAlive, readBootId, readStat } from '@waiter/drivers/process-parts'
import { type KeeperCall, type KeeperPlan, TaskLog } from '@waiter/drivers/tasks'
import { schedulerError } from '@waiter/schedulers'
import type { TaskQuery, TaskReport } from '@waiter/services'
import type { ReleaseHost } from '../releases/release-host.ts'
import { callKeeper, LIFELINE_FD, Lifeline } from './keeper-link.ts'
import type { TaskDriver } from './task-driver.ts'
import { type TaskClaim, TaskRecords } from './task-records.ts'

const CALL_EVERY_MS = 20

export interface KeeperOptions {
  readonly host: Pick<ReleaseHost, 'hostId' | 'clock' | 'log'>
  /** The directory of the host's scheduler. */
  readonly dataDir: string
  readonly processes: TaskDriver
  readonly containers: TaskDriver | undefined
}

/** A task that is ready to run: that of a service, or the command of a build. */
export interface ReadyTask extends Pick<KeeperPlan<object>, 'timeMsMax' | 'graceMs'> {
  readonly id: string
  readonly driver: NonNullable<TaskClaim['driver']>
  readonly owner: string
  /** The user who follows the task. */
  readonly user?: string | undefined
  readonly isDetached?: boolean | undefined
  readonly note?: TaskClaim['note']
  readonly heldToken?: TaskClaim['heldToken']
  /** If set, this process follows the task. The task is stopped when the signal aborts, or when this process dies. */
  readonly lifeline?: AbortSignal
  /** Returns the JSON that the keeper's `RunTask` gets. The keeper answers no call until it has that. */
  describe(): Promise<object>
}

/** Starts and calls the keepers of a host's tasks (`keepTask`). All that it knows of them is on disk. */
export class TaskKeepers {
  readonly records: TaskRecords
  readonly #options: KeeperOptions
  readonly #patienceMs: number
  /** The open lifelines, by task. */
  readonly #lifelines = new Map<string, Lifeline>()
  readonly #bootId = readBootId()

  /** @param patienceMs how long a keeper that lives but does not answer is called */
  constructor(options: KeeperOptions, patienceMs: number) {
    this.#options = options
    this.#patienceMs = patienceMs
    this.records = new TaskRecords(join(resolve(options.dataDir), 'tasks'))
  }

  /** The keeper does nothing until it has its plan, which it gets only if this process is the first to claim the id. */
  async launch(task: ReadyTask): Promise<void> {
    const { id, driver, owner, user, isDetached, note, heldToken, lifeline } = task
    const args = [this.#options[driver]!.program, this.records.folder, id]
    const env = { PATH: process.env['PATH'], NODE_COMPILE_CACHE: process.env['NODE_COMPILE_CACHE'] }
    const stdio = ['pipe', 'ignore', 'ignore', lifeline === undefined ? 'ignore' : 'pipe'] as const
    const child = spawn(process.execPath, args, { cwd: '/', detached: true, env, stdio: [...stdio] })
    if (child.pid === undefined) throw (await once(child, 'error'))[0]
    child.unref()
    for (const stream of child.stdio) stream?.on('error', () => undefined) // The task's record says how it has ended.
    if (lifeline !== undefined) {
      const stream = addAbortSignal(lifeline, child.stdio[LIFELINE_FD] as Duplex)
      this.#lifelines.set(id, new Lifeline(stream.on('close', () => this.#lifelines.delete(id))))
    }
    let plan: KeeperPlan<object> | undefined
    try {
      const keeper = { pid: child.pid, startTicks: readStat(child.pid)?.startTicks ?? 0, bootId: this.#bootId }
      const claim = { keeper, driver, owner, user, isDetached, note, heldToken, hasLifeline: lifeline !== undefined }
      if (this.records.claim(id, claim)) plan = await this.#plan(task)
    } finally {
      child.stdin!.end(plan && JSON.stringify(plan))
    }
  }

  /** Reads the output and the state of a claimed task, from its keeper or from its result. */
  async read(id: string, query: TaskQuery): Promise<TaskReport> {
    const report = await this.call<TaskReport>(id, { kind: 'read', query })
    if (report !== undefined) return report
    const { state, log } = this.records.readResult(id) ?? { state: { kind: 'lost' } }
    return new TaskLog(log).report(state, query.from)
  }

  /** Calls a task's keeper. Returns undefined if the task is over, and then its result is stored. */
  async call<Answer>(id: string, call: KeeperCall): Promise<Answer | undefined> {
    const { clock, hostId } = this.#options.host
    const claim = this.records.readClaim(id) ?? {}
    const untilMs = clock.nowMs() + this.#patienceMs
    while (!this.records.isFinished(id) && this.#isKept(claim)) {
      if (clock.nowMs() > untilMs)
        throw schedulerError('WTR_HOST_UNREACHABLE', `The task ${id} on the host ${hostId} does not answer.`)
      const answer = await (this.#lifelines.get(id)?.call<Answer>(call, this.#patienceMs) ??
        callKeeper<Answer>(this.records.pathOf(id), call))
      if (answer !== undefined) return answer
      await pause(CALL_EVERY_MS)
    }
    await this.settle(id, claim)
    return undefined
  }

  /** Records a task as lost if its keeper has gone without a result. Before that, it ends what is left of the task. */
  async settle(id: string, claim: TaskClaim): Promise<void> {
    if (this.#isKept(claim) || this.records.isFinished(id)) return
    if (claim.driver !== undefined) await this.#options[claim.driver]?.clear(id)
    this.records.finish(id, { state: { kind: 'lost' } })
    this.#options.host.log.warn({ task: id }, 'a task has ended without an outcome')
  }

  async #plan(task: ReadyTask): Promise<KeeperPlan<object>> {
    const { id, driver, user, isDetached, lifeline, timeMsMax, graceMs, describe } = task
    try {
      const follower = lifeline !== undefined ? 'starter' : user !== undefined && !isDetached ? 'user' : 'nobody'
      return { launch: await describe(), timeMsMax, graceMs, follower }
    } catch (cause) {
      this.records.finish(id, { state: TASK_ENDS.notStarted((cause as Error).message) })
      await this.#options[driver]!.clear(id)
      throw cause
    }
  }

  #isKept({ keeper }: TaskClaim): boolean {
    return keeper?.bootId === this.#bootId && isAlive(keeper.pid, keeper.startTicks)
  }
}
