import { type ServiceId, WaiterError } from '@waiter/base'
import { fillPiece, type InstancesChange, PIECE_SIZE } from '@waiter/protocol'
import type { ManagedService } from '../services/managed-service.ts'
import { onLeaderClock } from '../services/tracked-instance.ts'

/** The limit on watchers. Each router needs only one. */
const WATCHERS_MAX = 1_000

type ServiceInstances = InstancesChange['services'][number]

const sizeOf = (service: ServiceInstances): number => JSON.stringify(service).length

/** A consumer of instance changes. A write returns false under backpressure, and `onDrain` signals when to resume. */
export interface InstanceWatcher {
  write(change: InstancesChange, moreFollows: boolean): boolean
  onDrain(callback: () => void): void
  /** Ends the watch. */
  end(): void
}

interface Watching {
  readonly watcher: InstanceWatcher
  readonly dirty: Set<ServiceId>
  /** True until the watcher has received the full list. */
  isNew: boolean
  isBlocked: boolean
}

/**
 * Notifies watchers of the healthy instances. Events only mark services as changed. Once per event loop turn, each
 * watcher gets the latest state of the marked services, so a slow reader gets fewer updates instead of a backlog.
 */
export class InstanceWatchers {
  readonly #services: ReadonlyMap<ServiceId, ManagedService>
  readonly #soon: (task: () => void) => void
  readonly #watching = new Set<Watching>()
  readonly #sent = new Map<ServiceId, string>()
  readonly #marked = new Set<ServiceId>()
  #isFlushDue = false

  constructor(services: ReadonlyMap<ServiceId, ManagedService>, soon: (task: () => void) => void) {
    this.#services = services
    this.#soon = soon
  }

  /** Adds a watcher. @returns a function that ends the watch */
  add(watcher: InstanceWatcher): () => void {
    if (this.#watching.size >= WATCHERS_MAX)
      throw new WaiterError('too many watches of instances', { code: 'WTR_TOO_MANY_WATCHERS', status: 503 })
    const watching: Watching = { watcher, dirty: new Set(this.#services.keys()), isNew: true, isBlocked: false }
    this.#watching.add(watching)
    this.#sendDirty(watching)
    return () => {
      this.#watching.delete(watching)
      if (this.#watching.size === 0) this.#sent.clear()
    }
  }

  /** Marks a service whose instances may have changed. Does nothing if there are no watchers. */
  mark(serviceId: ServiceId): void {
    if (this.#watching.size === 0) return
    this.#marked.add(serviceId)
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#soon(() => this.#flush())
  }

  /** Ends all watches. */
  close(): void {
    for (const { watcher } of this.#watching) watcher.end()
    this.#watching.clear()
  }

  #flush(): void {
    this.#isFlushDue = false
    for (const serviceId of this.#marked) {
      const state = JSON.stringify(this.#stateOf(serviceId))
      if (this.#sent.get(serviceId) === state) continue
      if (this.#services.has(serviceId)) this.#sent.set(serviceId, state)
      else this.#sent.delete(serviceId)
      for (const watching of this.#watching) watching.dirty.add(serviceId)
    }
    this.#marked.clear()
    for (const watching of this.#watching) this.#sendDirty(watching)
  }

  #sendDirty(watching: Watching): void {
    const { watcher, dirty } = watching
    while (!watching.isBlocked && (watching.isNew || dirty.size > 0)) {
      const take = (serviceId: ServiceId): ServiceInstances => {
        dirty.delete(serviceId)
        return this.#stateOf(serviceId)
      }
      const services = [...fillPiece(dirty, take, sizeOf, PIECE_SIZE)]
      const moreFollows = dirty.size > 0
      const isFull = watching.isNew && !moreFollows
      if (isFull) watching.isNew = false
      if (watcher.write({ isFull, services }, moreFollows)) continue
      watching.isBlocked = true
      watcher.onDrain(() => {
        watching.isBlocked = false
        if (this.#watching.has(watching)) this.#sendDirty(watching)
      })
    }
  }

  #stateOf(serviceId: ServiceId): ServiceInstances {
    const service = this.#services.get(serviceId)
    const isLeaving = service === undefined || service.deletion !== undefined
    return {
      serviceId,
      definition: service?.definition,
      instances: isLeaving
        ? []
        : service
            .staying()
            .filter(record => record.state === 'healthy')
            .map(onLeaderClock),
    }
  }
}
