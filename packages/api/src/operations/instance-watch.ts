import { setTimeout as delay } from 'node:timers/promises'
import { Backoff, type BackoffLimits, type Logger, OwnerShares, WaiterError } from '@waiter/base'
import type { InstancesChange, LeaderLink } from '@waiter/protocol'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'

/** Limits the watchers of one router, because each holds a connection open. */
export const WATCHERS_MAX = 200
/** The retry delays for a lost watch. */
const RETRY: BackoffLimits = { firstMs: 100, maxMs: 5_000 }

/** A healthy instance with the service that it belongs to. */
export interface WatchedInstance {
  readonly definition: ServiceDefinition
  readonly record: InstanceRecord
}

/** A watch event. The first lists all healthy instances; later ones list those that were added, changed or removed. */
export interface InstanceNews {
  readonly updated: readonly WatchedInstance[]
  readonly removed: readonly WatchedInstance[]
}

/**
 * Follows the cluster's healthy instances while any client watches. If the leader changes or its connection breaks,
 * events pause briefly, and watchers then get only the differences.
 */
export class InstanceWatch {
  readonly #leader: () => LeaderLink | undefined
  readonly #log: Logger
  readonly #listeners = new Set<(news: InstanceNews) => void>()
  readonly #shares = new OwnerShares(WATCHERS_MAX)
  readonly #services = new Map<string, Map<string, WatchedInstance>>()
  #following: AbortController | undefined
  #listed = Promise.withResolvers<void>()

  constructor(leader: () => LeaderLink | undefined, log: Logger) {
    this.#leader = leader
    this.#log = log
  }

  /**
   * Calls `listener` with the healthy instances as soon as they are known, and then with every change.
   *
   * @returns a function that ends the watch
   * @throws WaiterError WTR_TOO_MANY_WATCHERS (503)
   */
  add(user: string, listener: (news: InstanceNews) => void): () => void {
    if (!this.#shares.hasRoom(user))
      throw new WaiterError(`this router serves ${WATCHERS_MAX} watches of instances already`, {
        code: 'WTR_TOO_MANY_WATCHERS',
        status: 503,
        retryable: true,
      })
    let isEnded = false
    if (this.#following === undefined) this.#start()
    void this.#listed.promise.then(() => {
      if (isEnded) return
      listener({ updated: [...this.#services.values()].flatMap(known => [...known.values()]), removed: [] })
      this.#listeners.add(listener)
    })
    this.#waiting += 1
    this.#shares.take(user)
    return () => {
      if (isEnded) return
      isEnded = true
      this.#waiting -= 1
      this.#shares.release(user)
      this.#listeners.delete(listener)
      if (this.#waiting === 0) this.stop()
    }
  }

  /** The number of watchers, including those that wait for the first listing. */
  get count(): number {
    return this.#waiting
  }

  #waiting = 0

  stop(): void {
    this.#following?.abort()
    this.#following = undefined
    this.#services.clear()
  }

  #start(): void {
    const following = new AbortController()
    this.#following = following
    this.#listed = Promise.withResolvers<void>()
    void this.#follow(following.signal)
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff(RETRY, Math.random)
    while (!signal.aborted) {
      let failure: { err: unknown } | undefined
      try {
        for await (const change of this.#leader()?.watchInstances(signal) ?? []) {
          if (signal.aborted) return
          this.#apply(change)
          this.#listed.resolve()
          backoff.reset()
        }
      } catch (error) {
        failure = { err: error }
      }
      const retryMs = backoff.nextMs()
      if (failure !== undefined)
        this.#log.warn({ ...failure, retryMs }, 'instance watch lost; events are paused until it reconnects')
      await delay(retryMs, undefined, { signal }).catch(() => undefined)
    }
  }

  #apply({ services, isFull }: InstancesChange): void {
    const updated: WatchedInstance[] = []
    const removed: WatchedInstance[] = []
    const replace = (serviceId: string, after: Map<string, WatchedInstance>): void => {
      const before = this.#services.get(serviceId) ?? new Map<string, WatchedInstance>()
      for (const [instanceId, watched] of after) if (isNews(before.get(instanceId), watched)) updated.push(watched)
      for (const [instanceId, watched] of before) if (!after.has(instanceId)) removed.push(watched)
      if (after.size === 0) this.#services.delete(serviceId)
      else this.#services.set(serviceId, after)
    }
    for (const { serviceId, definition, instances } of services) {
      const watched = definition === undefined ? [] : instances.map(record => ({ definition, record }))
      replace(serviceId, new Map(watched.map(one => [one.record.instanceId, one])))
    }
    const listed = new Set(services.map(({ serviceId }) => serviceId))
    if (isFull)
      for (const serviceId of [...this.#services.keys()]) if (!listed.has(serviceId)) replace(serviceId, new Map())
    if (updated.length === 0 && removed.length === 0) return
    for (const listener of [...this.#listeners]) listener({ updated, removed })
  }
}

function isNews(known: WatchedInstance | undefined, watched: WatchedInstance): boolean {
  return known === undefined || JSON.stringify(known.record) !== JSON.stringify(watched.record)
}
