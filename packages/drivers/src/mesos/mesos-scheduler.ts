import type { Clock, Logger, ServiceId } from '@waiter/base'
import {
  type FailedPlace,
  type Fence,
  type InstanceRef,
  type KillRequest,
  type KillResult,
  type LogEntry,
  type LogPiece,
  type LogRange,
  type Scheduler,
  type SchedulerEvent,
  schedulerClock,
  schedulerError,
} from '@waiter/schedulers'
import { Inventory, KeyedLock, type PlatformOutage, Reachability } from '@waiter/schedulers/driver'
import type { ServiceDefinition } from '@waiter/services'
import { HttpClient, type HttpClientOptions } from './api/http-client.ts'
import type { FrameworkSettings } from './api/subscribe-call.ts'
import { EventHandler } from './event-handler.ts'
import { staySubscribed } from './master-link.ts'
import { removeExecutorLines } from './mesos-lines.ts'
import { AgentHistory } from './offers/agent-history.ts'
import { Maintenance } from './offers/maintenance.ts'
import { type Sandbox, SandboxFiles } from './sandbox-files.ts'
import { FrameworkStore, type FrameworkStoreOptions } from './state/framework-store.ts'
import { countActive, isActive, type Service, ServiceTable } from './state/service-table.ts'
import { assertLaunchable, type TaskSettings } from './tasks/task-info.ts'
import { type AgentAddressing, sandboxOf } from './tasks/task-records.ts'
import { TaskTracker } from './tasks/task-tracker.ts'

export interface MesosSchedulerOptions extends Omit<FrameworkStoreOptions, 'clock'> {
  /** The URLs of the masters. */
  readonly masters: readonly string[]
  readonly masterAccess?: HttpClientOptions
  /** The URL of agents, with `{host}` in place of the host name. Default: derived from each offer. */
  readonly agentUrl?: string | undefined
  readonly agentAccess?: HttpClientOptions
  readonly framework: FrameworkSettings
  readonly taskSettings: TaskSettings
  readonly log: Logger
  readonly clock?: Clock
  /** The password that authenticated health checks send. */
  passwordFor(id: ServiceId): string
}

/**
 * Runs instances as tasks of a Mesos framework. Operations only change the stored state, so they succeed while the
 * master is down. The scheduler stops when `signal` aborts, and the tasks keep running.
 */
export class MesosScheduler implements Scheduler {
  readonly name = 'mesos'
  readonly #store: FrameworkStore
  readonly #inventory: Inventory
  readonly #services: ServiceTable
  readonly #tracker: TaskTracker
  readonly #agents: AgentHistory
  readonly #addressing: AgentAddressing
  readonly #files: SandboxFiles
  readonly #reachability: Reachability
  readonly #taskSettings: TaskSettings
  readonly #lock = new KeyedLock()
  readonly #loaded: Promise<void>
  #handler: EventHandler | undefined

  constructor(given: MesosSchedulerOptions) {
    const options = { clock: schedulerClock, ...given }
    const { clock, signal, log } = options
    const masterClient = new HttpClient(options.masterAccess)
    const agentClient = new HttpClient(options.agentAccess)
    this.#taskSettings = options.taskSettings
    this.#store = new FrameworkStore(options)
    this.#inventory = new Inventory(options)
    this.#reachability = new Reachability(options)
    this.#addressing = options
    this.#files = new SandboxFiles(agentClient)
    this.#services = new ServiceTable(this.#inventory, clock, () => this.#handler?.noteDemand())
    this.#agents = new AgentHistory(clock)
    const parts = {
      ...options,
      agents: this.#agents,
      store: this.#store,
      inventory: this.#inventory,
      services: this.#services,
    }
    this.#tracker = new TaskTracker({ ...parts, files: this.#files, sendKill: name => this.#handler?.kill(name) })
    const maintenance = new Maintenance(clock, (agentId, isDraining) => this.#tracker.setDraining(agentId, isDraining))
    const subscribe = (): Promise<void> =>
      staySubscribed({
        ...parts,
        http: masterClient,
        reachability: this.#reachability,
        onSubscribed: subscription => {
          this.#handler = new EventHandler(subscription, { ...parts, tracker: this.#tracker, maintenance })
          return this.#handler
        },
      })
    this.#loaded = this.#load()
    void this.#loaded
      .then(subscribe)
      .catch(error => {
        if (signal.aborted) return
        log.error({ err: error }, 'the Mesos framework has stopped')
        this.#reachability.failed((error as Error).message)
      })
      .finally(() => {
        for (const part of [this.#services, maintenance, masterClient, agentClient]) part.close()
      })
  }

  watch(signal: AbortSignal): AsyncIterable<SchedulerEvent> {
    return this.#inventory.watch(signal)
  }

  create(definition: ServiceDefinition, count: number, fence: Fence): Promise<void> {
    return this.#order(definition.id, fence, async known => {
      if (known !== undefined) return
      assertLaunchable(definition, this.#taskSettings)
      await this.#store.saveService({ definition, requested: count })
      this.#services.add({ definition, requested: count })
    })
  }

  scale(id: ServiceId, to: number, fence: Fence): Promise<void> {
    return this.#order(id, fence, async service => {
      if (service === undefined) throw schedulerError('WTR_NO_SUCH_SERVICE', `No service ${id} is known.`)
      if (to > service.requested) await this.#change(service, { requested: to })
    })
  }

  lower(id: ServiceId, to: number, fence: Fence): Promise<boolean> {
    return this.#order(id, fence, async service => {
      if (service === undefined) return false
      const requested = Math.max(to, countActive(service))
      if (requested >= service.requested) return false
      await this.#change(service, { requested })
      return true
    })
  }

  /** Kills an instance, using the grace period that its task was launched with. */
  async kill({ serviceId, instanceId, reason }: KillRequest, fence: Fence): Promise<KillResult> {
    const victim = await this.#order(serviceId, fence, async service => {
      const task = this.#tracker.tasks.get(instanceId)
      if (task === undefined || task.service !== service) return undefined
      const wasActive = isActive(task)
      task.stopReason ??= reason
      // Store the lower count before stopping the task. If Waiter crashes between the two steps, the task's record
      // still exists, so the next leader adopts the task and raises the count again.
      if (wasActive) await this.#change(service, { requested: service.requested - 1 })
      return task
    })
    if (victim === undefined) return { kind: 'no-such-instance' }
    await this.#tracker.stop(victim)
    return { kind: 'killed' }
  }

  delete(id: ServiceId, fence: Fence, reason = 'The service was deleted'): Promise<void> {
    return this.#order(id, fence, async service => {
      if (service === undefined) return
      const tasks = [...service.tasks]
      for (const task of tasks) task.stopReason ??= reason
      service.requested = 0
      this.#services.refresh(service)
      await this.#store.removeService(id)
      await Promise.all(tasks.map(task => this.#tracker.stop(task)))
      this.#services.remove(service)
    })
  }

  update(definition: ServiceDefinition, fence: Fence): Promise<void> {
    return this.#order(definition.id, fence, async service => {
      if (service !== undefined) await this.#change(service, { definition })
    })
  }

  noteUse(id: ServiceId): void {
    this.#inventory.noteUse(id)
  }

  noteBusy(instance: InstanceRef, forMs: number): void {
    this.#inventory.noteBusy(instance, forMs)
  }

  listFailedPlaces(id: ServiceId): readonly FailedPlace[] {
    return this.#agents.failures.list(id)
  }

  outage(): PlatformOutage | null {
    return this.#reachability.outage
  }

  async logs(instance: InstanceRef, path: string): Promise<readonly LogEntry[]> {
    return await this.#files.list(this.#findSandbox(instance), path)
  }

  async readLog(instance: InstanceRef, path: string, range: LogRange): Promise<LogPiece> {
    return await this.#files.read(this.#findSandbox(instance), path, range)
  }

  removePlatformLines(text: string): string {
    return removeExecutorLines(text)
  }

  async #load(): Promise<void> {
    const { services, tasks } = await this.#store.load()
    for (const service of services) this.#services.add(service)
    await this.#tracker.adopt(tasks)
    this.#inventory.endListing()
  }

  /** Serializes the operations on one service. */
  #order<T>(id: ServiceId, fence: Fence, work: (service: Service | undefined) => Promise<T>): Promise<T> {
    return this.#lock.run(id, async () => {
      await this.#loaded
      await this.#store.admit(fence)
      return await work(this.#services.get(id))
    })
  }

  #change(service: Service, changes: Partial<Pick<Service, 'definition' | 'requested'>>): Promise<void> {
    this.#services.refresh(Object.assign(service, changes))
    return this.#store.saveService(service)
  }

  #findSandbox(instance: InstanceRef): Sandbox {
    const record = this.#inventory.findRecord(instance)
    if (record === undefined)
      throw schedulerError('WTR_NO_SUCH_INSTANCE', `No instance ${instance.instanceId} is known.`)
    return sandboxOf(record, this.#addressing)
  }
}
