import type { Clock, Logger, RouterId, Term } from '@waiter/base'
import type { ServiceSlotsRow } from '@waiter/protocol'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore, Version } from '@waiter/store'
import type { HostStart } from '../state/leader-options.ts'

/** The retry delay after a failed store call. */
const STORE_RETRY_MS = 200

/** A router's id, node and worker number. */
export interface RegisteredRouter {
  readonly routerId: RouterId
  readonly nodeId: string
  readonly worker: number
}

/** The data in a router's hello. A node starts a worker only after the previous worker with that number has exited. */
export interface RouterIntroduction extends RegisteredRouter {
  readonly httpUrl: string
  /**
   * `hostId` identifies the router's host, and `startId` changes whenever that host restarts. A restart ends all
   * routers that have the previous `startId`.
   */
  readonly hostId?: string
  readonly startId?: string
  /** The address at which the router lends slots. Empty if it lends none. */
  readonly peerAddress?: string
  /** The router's gossip address. Empty if it does not gossip. */
  readonly gossipAddress?: string
  /** The routers that this router has lent slots to or borrowed slots from. */
  readonly relatedRouterIds?: readonly RouterId[]
  /** True if the router accepts assignments that are split into several messages. */
  readonly joinsPieces?: boolean
  readonly beliefs: readonly ServiceSlotsRow[]
}

/** The node and worker number of a router. Only one process at a time has a given worker id. */
export type WorkerId = Pick<RegisteredRouter, 'nodeId' | 'worker'>

export function isSameWorker(one: WorkerId, other: WorkerId): boolean {
  return one.nodeId === other.nodeId && one.worker === other.worker
}

/** The stored record of a router. There is one per worker, so the number of machines bounds the number of records. */
interface RouterRecord {
  readonly 'router-id': RouterId
  readonly node: string
  readonly worker: number
  /** `host` identifies the router's host, and `start` is an id that changes whenever that host restarts. */
  readonly host?: string
  readonly start: string
  /**
   * The term of the leader that wrote the record; absent in older records. No leader overwrites a later term's record.
   */
  readonly term?: Term
  /** Set while the router's death is being announced. The router keeps its slots as long as the record exists. */
  readonly 'given-up'?: true
}

export interface RouterRegistryOptions {
  /** The store must reject a deposed leader's writes, because a later leader would trust them. */
  readonly store: Pick<KeyValueStore, 'list' | 'compareAndSet'>
  /** Identifies the leader's own host and its latest start. Routers from before that start are known to have exited. */
  readonly own: HostStart
  readonly term: Term
  readonly clock: Clock
  readonly log: Logger
}

/** A pending write of a router's record, with its callbacks. */
interface Wanted {
  readonly record: RouterRecord | undefined
  readonly onWritten: () => void
  /** The routers whose records this write removes, each with its callback. */
  readonly endings: Map<RouterId, () => void>
}

/**
 * Records in the store which routers may hold slots. A new leader waits for these routers before it assigns slots, and
 * trusts only their reports. So a router is registered before it gets slots, and removed before others get them
 * (decision 14). A new leader writes its term into all records, so late writes of an earlier leader fail.
 */
export class RouterRegistry {
  readonly #options: RouterRegistryOptions
  /** The cached records of the store, by key. Only the current leader writes them. */
  readonly #known = new Map<string, { readonly record: RouterRecord | undefined; readonly version: Version }>()
  readonly #keys = new Map<RouterId, string>()
  readonly #wanted = new Map<string, Wanted>()
  readonly #writing = new Set<string>()
  #isOver = false

  constructor(options: RouterRegistryOptions) {
    this.#options = options
  }

  /**
   * Takes the registry over from the previous leader. Store calls are retried, because a leader cannot assign slots
   * until it knows which routers to wait for.
   *
   * @returns the registered routers, except those from before this host's last restart
   */
  async takeOver(signal: AbortSignal): Promise<readonly RegisteredRouter[]> {
    const { clock, log } = this.#options
    while (!signal.aborted && !this.#isOver) {
      try {
        const routers = await this.#claimAll()
        if (!this.#isOver) return routers
      } catch (error) {
        log.warn({ err: error }, 'could not read the router registry; retrying before assigning slots')
        await new Promise<void>(resolve => clock.schedule(STORE_RETRY_MS, resolve))
      }
    }
    // A newer leader exists, so wait until this one steps down.
    if (!signal.aborted) await new Promise(resolve => signal.addEventListener('abort', resolve, { once: true }))
    return []
  }

  /**
   * @param onRegistered called as soon as the record is stored, unless the router is declared dead or replaced first
   */
  register(router: RegisteredRouter & Partial<HostStart>, onRegistered: () => void): void {
    const { routerId, nodeId, worker, hostId, startId } = router
    const { own, term } = this.#options
    const { hostId: host, startId: start } = { ...own, ...(hostId && startId ? { hostId, startId } : {}) }
    const key = keyOf({ nodeId, worker })
    this.#keys.set(routerId, key)
    this.#want(key, { 'router-id': routerId, node: nodeId, worker, host, start, term }, onRegistered)
  }

  /** Returns true if the router may hold slots: it is registered, and is not being removed. */
  has(routerId: RouterId): boolean {
    return this.#keys.has(routerId)
  }

  /** Marks a router as dead. @param onMarked called once the mark is stored, which proves that this node still leads */
  markDead(routerId: RouterId, onMarked: () => void): void {
    const { key, record } = this.#find(routerId)
    if (record === undefined) onMarked()
    else this.#want(key, { ...record, term: this.#options.term, 'given-up': true }, onMarked)
  }

  /**
   * Removes a router's record from the store.
   * @param onRemoved called once the record is gone, so that no later leader will wait for the router or trust its
   *   slots; not called if the router reconnects first
   */
  remove(routerId: RouterId, onRemoved: () => void): void {
    const { key, record } = this.#find(routerId)
    this.#keys.delete(routerId)
    if (record !== undefined) this.#want(key, undefined, () => undefined, [routerId, onRemoved])
    else if (this.#wanted.has(key)) this.#wanted.get(key)?.endings.set(routerId, onRemoved)
    else onRemoved()
  }

  stop(): void {
    this.#isOver = true
    this.#wanted.clear()
  }

  /** Finds a router's stored or pending record. Returns undefined if another router has replaced it. */
  #find(routerId: RouterId): { readonly key: string; readonly record: RouterRecord | undefined } {
    const key = this.#keys.get(routerId) ?? ''
    const record = this.#wanted.has(key) ? this.#wanted.get(key)?.record : this.#known.get(key)?.record
    return { key, record: record?.['router-id'] === routerId ? record : undefined }
  }

  #want(key: string, record: RouterRecord | undefined, onWritten: () => void, ending?: [RouterId, () => void]): void {
    if (this.#isOver) return
    const endings = new Map(this.#wanted.get(key)?.endings)
    if (record !== undefined) endings.delete(record['router-id'])
    if (ending !== undefined) endings.set(...ending)
    if (!this.#writing.has(key) && isSame(this.#known.get(key)?.record, record)) {
      this.#wanted.delete(key)
      onWritten()
      for (const end of endings.values()) end()
      return
    }
    this.#wanted.set(key, { record, onWritten, endings })
    if (!this.#writing.has(key)) void this.#write(key)
  }

  /** Writes a worker's record, retrying until the store has the latest pending value. */
  async #write(key: string): Promise<void> {
    this.#writing.add(key)
    const { log, clock } = this.#options
    // Yield first, so that changes to this record that are made synchronously after this one share one write.
    await Promise.resolve()
    for (let wanted = this.#wanted.get(key); wanted !== undefined; wanted = this.#wanted.get(key)) {
      try {
        if (!(await this.#put(key, wanted.record))) continue
      } catch (error) {
        log.warn({ err: error, key }, 'could not write a router record; retrying with its slots unchanged')
        await new Promise<void>(resolve => clock.schedule(STORE_RETRY_MS, resolve))
        continue
      }
      if (this.#wanted.get(key) !== wanted) continue
      this.#wanted.delete(key)
      this.#writing.delete(key)
      wanted.onWritten()
      for (const end of wanted.endings.values()) end()
      return
    }
    this.#writing.delete(key)
  }

  /** Writes one record. @returns false on a compare-and-set conflict */
  async #put(key: string, record: RouterRecord | undefined): Promise<boolean> {
    const { store, term } = this.#options
    const known = this.#known.get(key)
    if (isSame(known?.record, record)) return true
    const value = record === undefined ? undefined : JSON.stringify(record)
    const outcome = await store.compareAndSet(key, known?.version ?? NO_VERSION, value)
    if (outcome.kind === 'written') {
      this.#known.set(key, { record, version: record === undefined ? NO_VERSION : outcome.version })
      return true
    }
    const { current } = outcome
    const found = current === undefined ? undefined : (JSON.parse(current.value) as RouterRecord)
    this.#known.set(key, { record: found, version: current?.version ?? NO_VERSION })
    // A leader of a later term exists, so this one must stop writing.
    if ((found?.term ?? 0) > term) this.stop()
    return false
  }

  async #claimAll(): Promise<readonly RegisteredRouter[]> {
    const { store, own, term } = this.#options
    const keys: string[] = []
    for await (const { key, value, version } of store.list(STORE_PREFIXES.routers)) {
      const record = JSON.parse(value) as RouterRecord
      this.#known.set(key, { record, version })
      if ((record.host ?? own.hostId) === own.hostId && record.start !== own.startId) continue
      keys.push(key)
    }
    const claimed = await Promise.all(
      keys.map(async key => {
        for (let record = this.#known.get(key)?.record; record !== undefined; record = this.#known.get(key)?.record) {
          if (this.#isOver) return undefined
          const { 'given-up': _, ...rest } = record
          if (await this.#put(key, { ...rest, host: record.host ?? own.hostId, term })) return record
        }
        return undefined
      }),
    )
    const found = claimed.filter(record => record !== undefined)
    return found.map(record => {
      const router = { routerId: record['router-id'], nodeId: record.node, worker: record.worker }
      this.#keys.set(router.routerId, keyOf(router))
      return router
    })
  }
}

const NO_VERSION = 0 as Version

function keyOf({ nodeId, worker }: WorkerId): string {
  return `${STORE_PREFIXES.routers}${nodeId}/${worker}`
}

function isSame(one: RouterRecord | undefined, other: RouterRecord | undefined): boolean {
  if (one === undefined || other === undefined) return one === other
  return (
    one['router-id'] === other['router-id'] &&
    one.host === other.host &&
    one.start === other.start &&
    one.term === other.term &&
    one['given-up'] === other['given-up']
  )
}
