import { type Clock, type ServiceId, sleep } from '@waiter/base'
import { type KillRequest, schedulerError } from '@waiter/schedulers'
import { computeRetryDelayMs, computeStopGraceMs, type Inventory } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import { type AppSettings, appIdOf, createAppSpec } from './app-spec.ts'
import type { AppTable } from './app-table.ts'
import type { MarathonApi } from './marathon-api.ts'
import type { MarathonApp, TrackedTask } from './marathon-app.ts'

/** How long to wait for Marathon to start a deployment or report the end of a task. It normally takes much less. */
const SETTLE_MS = 10_000
/** A deployment that is still stopping an app after the longest grace period is considered stuck. */
const STUCK_AFTER_MS = 300_000 + SETTLE_MS

export interface AppChangesOptions extends AppSettings {
  readonly api: MarathonApi
  readonly apps: AppTable
  readonly inventory: Inventory
  readonly clock: Clock
  readonly signal: AbortSignal
}

export interface Removal {
  readonly app: MarathonApp
  readonly task: TrackedTask
}

/**
 * Changes apps. Each change can be repeated after a failure or a crash. The caller must serialize the changes to an
 * app.
 */
export class AppChanges {
  readonly #options: AppChangesOptions

  constructor(options: AppChangesOptions) {
    this.#options = options
  }

  async create(definition: ServiceDefinition, count: number): Promise<void> {
    const { api, apps, clock } = this.#options
    const appId = appIdOf(definition.id)
    await api.createApp(createAppSpec(definition, count, this.#options))
    if ((await apps.refresh(appId)) !== undefined) return
    if ((await api.readApp(appId)) !== undefined)
      throw schedulerError(
        'WTR_MARATHON_REFUSED',
        `The app ${appId} does not belong to this cluster. Give each cluster its own cluster-config.service-prefix.`,
      )
    for (const { id, version } of await api.listDeployments(appId))
      if (clock.wallMs() - Date.parse(version) > STUCK_AFTER_MS) await api.cancelDeployment(id)
    throw schedulerError('WTR_MARATHON_BUSY', `Marathon is still stopping an earlier app ${appId}.`)
  }

  async raise(id: ServiceId, to: number): Promise<void> {
    const app = await this.#options.apps.refresh(appIdOf(id))
    if (app === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `Marathon has no app for the service ${id}.`)
    await this.#request(app, Math.max(to, app.postponed.requested))
  }

  /** Requests the postponed instances for which `max-instances` has room by now. */
  async resume(id: ServiceId): Promise<void> {
    const app = this.#options.apps.get(appIdOf(id))
    if (app !== undefined) await this.#request(app, app.postponed.requested)
  }

  /**
   * Kills a task that has failed its health checks. Marathon starts the replacement while the task is still stopping.
   * If that would exceed `max-instances`, the count is lowered instead, and raised again when the task has ended.
   */
  async replace(appId: string, taskId: string): Promise<void> {
    const { api, apps, inventory } = this.#options
    const app = apps.get(appId)
    const task = app?.tasks.get(taskId)
    if (app === undefined || task === undefined) return
    // With more tasks than requested, an earlier call whose response was lost has lowered the count already.
    const isDecided = task.isRemoved || task.isReplaced || app.activeCount > app.requested
    if (isDecided || app.countAllowed(app.requested) >= app.requested) {
      task.isReplaced = true
      await api.killTask(appId, taskId, { scale: false })
      return
    }
    await app.postponed.change(app.postponed.requested, () => this.#killAndScale(app, task))
    // Another change to the app would cancel the deployment that performs the kill.
    await inventory.until(() => !app.tasks.has(taskId) || task.state === 'TASK_KILLING', SETTLE_MS)
  }

  /**
   * Lowers the app's instance count, but never below its number of tasks. With a lower count Marathon, rather than
   * Waiter, would choose which tasks to kill.
   */
  async lower(id: ServiceId, to: number): Promise<boolean> {
    const app = await this.#options.apps.refresh(appIdOf(id))
    if (app === undefined) return false
    const isCancelled = app.postponed.cancelAbove(to)
    app.publish()
    const count = Math.max(to, app.activeCount)
    if (count >= app.requested) return isCancelled
    await this.#setCount(app, count)
    return true
  }

  /** Kills a task and lowers the count in one call. Returns undefined if the instance is not running. */
  async remove({ serviceId, instanceId, reason }: KillRequest): Promise<Removal | undefined> {
    const { apps, inventory } = this.#options
    const app = await apps.refresh(appIdOf(serviceId))
    if (app?.findTask(instanceId) === undefined) return undefined
    // Wait while the app has more tasks than requested, which means that a kill is in progress. If that kill is an
    // earlier attempt for this task whose response was lost, repeating it would lower the count again and kill a
    // healthy task.
    if (!(await inventory.until(() => app.activeCount <= app.requested, SETTLE_MS)))
      throw schedulerError('WTR_MARATHON_BUSY', `Marathon is still stopping a task of ${app.id}.`)
    const task = app.findTask(instanceId)
    if (task === undefined) return undefined
    task.stopReason = reason
    if (!task.isRemoved) await this.#killAndScale(app, task)
    if (!task.isRemoved) return undefined
    // Wait until Marathon has begun to kill the task. Otherwise the next change to the app would cancel the deployment
    // that performs the kill, and Marathon could then kill a different task.
    await inventory.until(() => app.findTask(instanceId) === undefined, SETTLE_MS)
    return { app, task }
  }

  /** Waits until the task is gone. Other changes to the app may run in the meantime. */
  async untilRemoved({ app, task }: Removal): Promise<void> {
    const { api, inventory } = this.#options
    if (await inventory.until(() => !app.tasks.has(task.id), stopMsMaxOf(app))) return
    await api.killTask(app.id, task.id, { scale: false })
    throw schedulerError('WTR_MARATHON_BUSY', `Marathon has not stopped the task ${task.id} yet.`)
  }

  /** Deletes an app. Marathon removes it immediately, but its tasks run until the deployment ends. */
  async delete(id: ServiceId): Promise<void> {
    const { api, apps, clock, signal } = this.#options
    const app = await apps.refresh(appIdOf(id))
    if (app === undefined) return
    app.isDeleting = true
    await api.deleteApp(app.id)
    await apps.refresh(app.id)
    const deadlineMs = clock.nowMs() + stopMsMaxOf(app)
    for (let polls = 0; clock.nowMs() < deadlineMs && (await api.listDeployments(app.id)).length > 0; polls++)
      await sleep(clock, computeRetryDelayMs(polls), signal)
  }

  /**
   * Makes room at Marathon's limit of running deployments. A deployment lasts for as long as its tasks fail or wait for
   * offers, so failing services could otherwise block every change, even their own deletion. This cancels the oldest
   * deployment of this cluster that only waits for tasks to start. Marathon keeps launching those tasks.
   */
  async cancelWaitingDeployment(): Promise<void> {
    const { api, apps, clock } = this.#options
    const onlyStarts = (appId: string): boolean => apps.get(appId)?.isShrinking === false
    const [oldest] = (await api.listDeployments())
      .filter(({ affectedApps }) => affectedApps.length > 0 && affectedApps.every(onlyStarts))
      .toSorted((a, b) => Date.parse(a.version) - Date.parse(b.version))
    if (oldest !== undefined && clock.wallMs() - Date.parse(oldest.version) > SETTLE_MS)
      await api.cancelDeployment(oldest.id)
  }

  /** Kills a task and lowers the count. If the task has ended in the meantime, Marathon keeps the count. */
  async #killAndScale(app: MarathonApp, task: TrackedTask): Promise<void> {
    const { api, apps } = this.#options
    const before = app.requested
    try {
      await api.killTask(app.id, task.id, { scale: true })
    } finally {
      await apps.refresh(app.id)
    }
    task.isRemoved = app.requested < before
  }

  /** Raises the app's count as far as `max-instances` allows, and postpones the other requested instances. */
  async #request(app: MarathonApp, requested: number): Promise<void> {
    await app.postponed.change(requested, async () => {
      const count = app.countAllowed(requested)
      if (count > app.requested) await this.#setCount(app, count)
    })
    if (this.#options.apps.get(app.id) === app) app.publish()
  }

  async #setCount(app: MarathonApp, count: number): Promise<void> {
    await this.#options.api.scaleApp(app.id, count)
    await this.#options.apps.refresh(app.id)
  }
}

function stopMsMaxOf({ definition }: MarathonApp): number {
  return computeStopGraceMs(definition.effective) + SETTLE_MS
}
