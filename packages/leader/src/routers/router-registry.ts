import { type Clock, type LeaderStore, LeaderWriter, type Logger, type RouterId, type Term } from '@waiter/base'
import type { ServiceSlotsRow } from '@waiter/protocol'
import { STORE_PREFIXES } from '@waiter/services'
import type { HostStart } from '../state/leader-options.ts'

/** The retry delay after the records could not be listed. */
const STORE_RETRY_MS = 200

/** A router's id, node and worker number. */
export interface RegisteredRouter {
  readonly routerId: RouterId
  readonly nodeId: string
  readonly worker: number
  /** Identifies the router's process on its machine. Absent or empty if the router cannot say. */
  readonly processMark?: string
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
  /** The router's `processMark`; absent in older records. */
  readonly process?: string
  /**
   * The term of the leader that wrote the record; absent in older records. No leader overwrites a later term's record.
   */
  readonly term?: Term
  /** Set while the router's death is being announced. The router keeps its slots as long as the record exists. */
  readonly 'given-up'?: true
}

export interface RouterRegistryOptions {
  /** The store must reject a deposed leader's writes, because a later leader would trust them. */
  readonly store: LeaderStore
  /** Identifies the leader's own host and its latest start. Routers from before that start are known to have exited. */
  readonly own: HostStart
  readonly term: Term
  readonly clock: Clock
  readonly log: Logger
}

/** A pending write of a router's record. */
interface Wanted {
  readonly record: RouterRecord | undefined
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
  readonly #writer: LeaderWriter
  /** The cached records of the store, by key without the prefix. Only the current leader writes them. */
  readonly #known = new Map<string, RouterRecord | undefined>()
  readonly #keys = new Map<RouterId, string>()
  readonly #wanted = new Map<string, Wanted>()
  readonly #end = new AbortController()

  constructor(options: RouterRegistryOptions) {
    this.#options = options
    this.#writer = new LeaderWriter({ ...options, prefix: STORE_PREFIXES.routers, signal: this.#end.signal })
  }

  get #isOver(): boolean {
    return this.#end.signal.aborted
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
        return await this.#claimAll()
      } catch (error) {
        if (this.#isOver) break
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
    const { routerId, nodeId, worker, hostId, startId, processMark } = router
    const { own, term } = this.#options
    const { hostId: host, startId: start } = { ...own, ...(hostId && startId ? { hostId, startId } : {}) }
    const key = keyOf({ nodeId, worker })
    this.#keys.set(routerId, key)
    const record = { 'router-id': routerId, node: nodeId, worker, host, start, term }
    this.#want(key, processMark ? { ...record, process: processMark } : record, onRegistered)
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
    this.#end.abort()
    this.#wanted.clear()
  }

  /** Finds a router's stored or pending record. Returns undefined if another router has replaced it. */
  #find(routerId: RouterId): { readonly key: string; readonly record: RouterRecord | undefined } {
    const key = this.#keys.get(routerId) ?? ''
    const record = this.#wanted.has(key) ? this.#wanted.get(key)?.record : this.#known.get(key)
    return { key, record: record?.['router-id'] === routerId ? record : undefined }
  }

  #want(key: string, record: RouterRecord | undefined, onWritten: () => void, ending?: [RouterId, () => void]): void {
    if (this.#isOver) return
    const endings = new Map(this.#wanted.get(key)?.endings)
    if (record !== undefined) endings.delete(record['router-id'])
    if (ending !== undefined) endings.set(...ending)
    const wanted = { record, endings }
    const isStored = !this.#wanted.has(key) && isSame(this.#known.get(key), record)
    this.#wanted.set(key, wanted)
    const isLatest = (): boolean => this.#wanted.get(key) === wanted
    const confirm = (): void => {
      if (!isLatest()) return
      this.#wanted.delete(key)
      onWritten()
      for (const end of endings.values()) end()
    }
    if (isStored) confirm()
    // If the writer gives up, nothing is confirmed, and the router's slots stay as they are.
    else this.#change(key, stored => (isLatest() ? record : stored)).then(confirm, () => undefined)
  }

  /** Changes a record. @returns the stored result */
  async #change(
    key: string,
    change: (stored: RouterRecord | undefined) => RouterRecord | undefined,
  ): Promise<RouterRecord | undefined> {
    let record: RouterRecord | undefined
    await this.#writer.update(key, text => {
      const stored = text === undefined ? undefined : (JSON.parse(text) as RouterRecord)
      // A leader of a later term exists, so this one must stop writing.
      if ((stored?.term ?? 0) > this.#options.term) this.stop()
      record = this.#isOver ? stored : change(stored)
      return isSame(stored, record) ? text : JSON.stringify(record)
    })
    this.#known.set(key, record)
    return record
  }

  async #claimAll(): Promise<readonly RegisteredRouter[]> {
    const { store, own, term } = this.#options
    const claim = ({ 'given-up': _, ...rest }: RouterRecord) => ({ ...rest, host: rest.host ?? own.hostId, term })
    const keys: string[] = []
    for await (const { key, value } of store.list(STORE_PREFIXES.routers)) {
      const { host = own.hostId, start } = JSON.parse(value) as RouterRecord
      if (host !== own.hostId || start === own.startId) keys.push(key.slice(STORE_PREFIXES.routers.length))
    }
    const claimed = await Promise.all(keys.map(key => this.#change(key, stored => stored && claim(stored))))
    const found = claimed.filter(record => record !== undefined)
    return found.map(record => {
      const router = { routerId: record['router-id'], nodeId: record.node, worker: record.worker }
      this.#keys.set(router.routerId, keyOf(router))
      return record.process === undefined ? router : { ...router, processMark: record.process }
    })
  }
}

function keyOf({ nodeId, worker }: WorkerId): string {
  return `${nodeId}/${worker}`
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
