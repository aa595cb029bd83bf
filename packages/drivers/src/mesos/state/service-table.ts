import type { CancelTimer, Clock, Millis, ServiceId } from '@waiter/base'
import { type PlatformResource, refusedStart, type ServiceRecord } from '@waiter/schedulers'
import { countAllowed, type Inventory, type RemoteInstance } from '@waiter/schedulers/driver'
import type { Obstacle, ServiceDefinition } from '@waiter/services'
import type { StoredService, StoredTask } from './framework-store.ts'

/** Users are told about a resource shortage if no offer fits for this long. A master allocates once per second. */
const OFFER_PATIENCE_MS = 3_000

export interface Task {
  stored: StoredTask
  readonly service: Service
  /**
   * The service's count of consecutive failures when this task was launched. It lets several tasks that were launched
   * together and all fail count as one failure.
   */
  readonly streak: number
  /** Set once Mesos has reported TASK_RUNNING. */
  instance?: RemoteInstance
  /** Set once Waiter has decided to stop the task. */
  stopReason?: string
}

export interface Service {
  definition: ServiceDefinition
  requested: number
  readonly tasks: Set<Task>
  /** The number of consecutive failed starts. */
  streak: number
  /** See `judgeCrash`. Absent until the first failure. */
  spareRestarts?: number
  /** The value of `streak` after the last failure of a task that ran. Absent if this streak has no such failure. */
  streakAtCrash?: number | undefined
  /** True if a task has become healthy since the last failure. */
  hasRecovered?: boolean
  /** Why Mesos keeps losing the service's launches. Set until a task runs. */
  lossTrouble?: string | undefined
  /** The time at which the restart back-off ends. */
  startsFromMs: Millis
  /** Why Mesos could not launch the service's latest task. */
  startError: NonNullable<ServiceRecord['startError']> | null
  /** The resources that the latest declined offers lacked for this service. */
  lacks?: readonly PlatformResource[]
}

/** Whether a task counts as one of the requested instances. */
export function isActive({ stopReason, stored }: Task): boolean {
  return stopReason === undefined && !stored.isUnreachable
}

export function countActive({ tasks }: Service): number {
  return [...tasks].filter(isActive).length
}

/** Holds the services that run on Mesos, and tracks which of them are waiting for resource offers. */
export class ServiceTable {
  readonly #services = new Map<ServiceId, Service>()
  /** The time at which each service began to wait, oldest first. */
  readonly #waiting = new Map<Service, Millis>()
  readonly #alarms = new Map<Service, CancelTimer>()
  /** The ids of the tasks whose kill Mesos has not confirmed yet. Their service may have been deleted. */
  readonly #killing = new Map<ServiceId, Set<string>>()
  readonly #inventory: Inventory
  readonly #clock: Clock
  readonly #onChange: () => void

  constructor(inventory: Inventory, clock: Clock, onChange: () => void) {
    this.#inventory = inventory
    this.#clock = clock
    this.#onChange = onChange
  }

  get(id: ServiceId): Service | undefined {
    return this.#services.get(id)
  }

  waiting(): Service[] {
    return [...this.#waiting.keys()]
  }

  /** Returns how long the service has been waiting for offers. */
  measureWaitMs(service: Service): number {
    const nowMs = this.#clock.nowMs()
    return nowMs - (this.#waiting.get(service) ?? nowMs)
  }

  add({ definition, requested }: StoredService): Service {
    const service: Service = { definition, requested, tasks: new Set(), streak: 0, startsFromMs: 0, startError: null }
    this.#services.set(definition.id, service)
    this.refresh(service)
    return service
  }

  remove(service: Service): void {
    this.#forget(service)
    this.#inventory.removeService(service.definition.id)
  }

  /** Records that a task is being killed, or that Mesos has reported it as ended or unreachable. */
  setKilling(taskId: string, isKilling: boolean): void {
    const id = taskId.slice(0, taskId.lastIndexOf('.'))
    const taskIds = this.#killing.get(id) ?? new Set()
    if (isKilling) this.#killing.set(id, taskIds.add(taskId))
    else if (taskIds.delete(taskId) && taskIds.size === 0) this.#killing.delete(id)
    const service = this.#services.get(id)
    if (service !== undefined) this.refresh(service)
  }

  /** Counts the tasks to launch. Tasks that are still stopping count towards `max-instances`. */
  countMissing(service: Service): number {
    return countAllowed({ ...service, stopping: this.#countStopping(service) }) - countActive(service)
  }

  #countStopping({ definition, tasks }: Service): number {
    const taskIds = new Set(this.#killing.get(definition.id))
    for (const { stopReason, stored } of tasks)
      if (stopReason !== undefined && !stored.isUnreachable) taskIds.add(stored.id)
    return taskIds.size
  }

  /** Must be called after each change of a service or its tasks. */
  refresh(service: Service): void {
    const { definition, requested, startsFromMs, startError } = service
    if (this.#services.get(definition.id) !== service) return
    const nowMs = this.#clock.nowMs()
    const isShort = this.countMissing(service) > 0
    const isWaiting = isShort && nowMs >= startsFromMs
    const sinceMs = this.#waiting.get(service) ?? nowMs
    if (isWaiting) this.#waiting.set(service, sinceMs)
    else this.#waiting.delete(service)

    const dueInMs = (isWaiting ? sinceMs + OFFER_PATIENCE_MS : startsFromMs) - nowMs
    this.#alarms.get(service)?.()
    if (isShort && dueInMs > 0)
      this.#alarms.set(
        service,
        this.#clock.schedule(dueInMs, () => this.refresh(service)),
      )
    const trouble = isWaiting && dueInMs <= 0 ? describeShortage(service) : { startTrouble: describeFailure(service) }
    const stopping = this.#countStopping(service)
    const counts = { requested, placed: countActive(service), ...(stopping > 0 && { stopping }) }
    this.#inventory.setService({ definition, ...counts, ...trouble, startError })
    this.#onChange()
  }

  close(): void {
    for (const service of this.#services.values()) this.#forget(service)
  }

  #forget(service: Service): void {
    this.#alarms.get(service)?.()
    this.#alarms.delete(service)
    this.#waiting.delete(service)
    this.#services.delete(service.definition.id)
  }
}

function describeFailure({ startError, lossTrouble }: Service): Obstacle | null {
  if (startError !== null) return { cause: startError.code, message: startError.message }
  return lossTrouble === undefined ? null : refusedStart(lossTrouble)
}

/** Describes a resource shortage. A full agent sends no offers, in which case the exhausted resource is unknown. */
function describeShortage({ definition, lacks }: Service): Pick<ServiceRecord, 'startTrouble' | 'noRoom'> {
  const { cpus, mem, gpus, ports } = definition.effective
  const needs = `cpus ${cpus}, mem ${mem}, ${gpus ? `gpus ${gpus}, ` : ''}ports ${ports}`
  return {
    startTrouble: { cause: 'unschedulable', message: `Mesos offers no agent with enough free resources (${needs}).` },
    noRoom: { place: 'agents', resources: lacks ?? (gpus ? ['gpus'] : ['cpus']) },
  }
}
