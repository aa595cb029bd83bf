import type { Logger } from '@waiter/base'
import type { Key, Version, Versioned } from '../key-value-store.ts'
import type { StateChange, StoreState } from '../store-state.ts'
import type { ChangesPage, Head, Position, RedisData, Seen } from './redis-data.ts'
import { RedisFailure } from './redis-failure.ts'

/** The maximum number of keys listed in a log message about changed, lost or dropped keys. */
const KEYS_LOGGED_MAX = 20
/**
 * How many previous ids of the Redis store are remembered; the id changes when the data in Redis is replaced. The copy
 * saved in Raft may still have an old id, but lags by only a few replacements.
 */
const FORMER_IDS_MAX = 8

type Source = Pick<RedisData, 'readChanges' | 'readEntries'>

/** Identifies the state of Redis that a copy was taken from: the id of the data set in Redis, and its version. */
export interface Origin {
  readonly id: string
  readonly version: Version
}

/**
 * Keeps a copy of the whole Redis store in memory. The copy always equals some past or current state of Redis.
 *
 * The store gets a new id when its data is replaced. The copy adopts the new data only if Redis still has all keys
 * under `vitalPrefix`, or an operator has confirmed the change. Otherwise Redis has lost data, and the copy is kept
 * unchanged.
 */
export class LocalCopy {
  readonly #source: Source
  readonly #state: StoreState
  readonly #log: Logger
  readonly #vitalPrefix: Key
  /**
   * The Redis epoch (the period between two restarts or failovers) that this copy was read in. It is 0 until the first
   * load, and after `offer` has replaced the entries.
   */
  #epoch: Version = 0
  #id = ''
  #formerIds: readonly string[] = []
  #head: Omit<ChangesPage, 'changes'> | undefined
  #missing: readonly Versioned[] = []
  /** The state of Redis for which `#missing` was computed. Redis is not loaded again while it stays in that state. */
  #missingAt = ''
  #lost = 0
  #running: Promise<unknown> = Promise.resolve()
  #next: Promise<void> | undefined

  constructor(source: Source, state: StoreState, log: Logger, vitalPrefix: Key = '') {
    this.#source = source
    this.#state = state
    this.#log = log
    this.#vitalPrefix = vitalPrefix
  }

  get seen(): Seen {
    return { epoch: this.#epoch, version: this.#state.version(), id: this.#state.size() > 0 ? this.#id : '' }
  }

  get origin(): Origin {
    return { id: this.#id, version: this.#state.version() }
  }

  /** The state of the store according to the last reply from Redis. */
  get head(): Omit<ChangesPage, 'changes'> | undefined {
    return this.#head
  }

  /** The number of entries under `vitalPrefix` that Redis has lost. */
  get lost(): number {
    return this.#lost
  }

  /** All entries that Redis has lost. Empty unless one of them is under `vitalPrefix`. */
  get missing(): readonly Versioned[] {
    return this.#missing
  }

  /**
   * Resolves when the copy has everything that Redis had at the time of the call. Concurrent callers share one update.
   */
  catchUp(): Promise<void> {
    this.#next ??= this.#enqueue(() => {
      this.#next = undefined
      return this.#update()
    })
    return this.#next
  }

  /** Whether this in-memory copy equals the copy that was saved in the Raft store, or is a later state of it. */
  descendsFrom(saved: Origin): boolean {
    return saved.version <= this.#state.version() && (saved.id === this.#id || this.#formerIds.includes(saved.id))
  }

  /**
   * Replaces this in-memory copy of Redis with the copy that was saved in the Raft store, if the saved one is newer
   * than the data in Redis or shows that Redis has lost data.
   */
  offer(saved: Origin, values: ReadonlyMap<Key, string>): Promise<void> {
    // Errors are ignored here, because the next `catchUp` reports them.
    const tryUpdate = (): Promise<boolean> =>
      this.#update().then(
        () => true,
        () => false,
      )
    return this.#enqueue(async () => {
      const isCurrent = await tryUpdate()
      if (this.descendsFrom(saved)) return
      const isNewer = saved.version > this.#state.version()
      const isReplaced = saved.id !== this.#id && this.#lost === 0
      const missing = isReplaced ? [...values.keys()].filter(key => this.#state.get(key) === undefined) : []
      const showsLoss = this.#head?.isConfirmed !== true && missing.some(key => this.#isVital(key))
      if (!showsLoss && !(isNewer && isCurrent)) {
        if (isNewer) return
        this.#logDropped(missing)
        return this.#noteFormer(saved.id)
      }
      // The copy saved in the Raft store does not record the version of each entry. Setting epoch 0 makes the next call
      // to Redis start a new epoch, as after a failover, which assigns new versions to all entries.
      this.#epoch = 0
      this.#id = saved.id
      this.#missingAt = ''
      this.#state.replace(
        [...values].map(([key, value]) => ({ key, value, version: saved.version })),
        saved.version,
      )
      await tryUpdate()
    })
  }

  #enqueue(work: () => Promise<void>): Promise<void> {
    const done = this.#running.then(work)
    this.#running = done.catch(() => undefined)
    return done
  }

  async #update(): Promise<void> {
    const { changes, head } = await this.#readChanges(this.seen)
    if (changes !== undefined) {
      for (const change of changes) this.#state.apply(change)
      this.#follow(head.id)
    } else if (head.isBehind && head.id === this.#id) this.#follow(head.id)
    else if (stateOf(head) !== this.#missingAt) await this.#reload()
  }

  /** Reads all changes since a position. `changes` is undefined if they have been trimmed from the stream. */
  async #readChanges(from: Position): Promise<{ changes?: readonly StateChange[]; head: ChangesPage }> {
    const changes: StateChange[] = []
    let count: number | undefined
    for (;;) {
      const head = await this.#source.readChanges(this.seen, from.version + changes.length)
      const { changes: page, ...rest } = head
      this.#head = rest
      if (head.epoch !== from.epoch || head.version < from.version) return { head }
      count ??= head.version - from.version
      changes.push(...page)
      // Stop at the version that the first page reported, because a later page may end in the middle of a multi-key
      // write.
      if (changes.length >= count) return { changes: changes.slice(0, count), head }
      if (page.length === 0) return { head }
    }
  }

  /**
   * Reloads all entries. Writes that happen during the scan are replayed afterwards, which makes the result consistent.
   */
  async #reload(): Promise<void> {
    const entries = new Map<Key, Versioned>()
    const first = await this.#source.readEntries(this.seen)
    for (let page = first; ; page = await this.#source.readEntries(this.seen, page.cursor)) {
      if (page.epoch !== first.epoch) throw interrupted()
      for (const entry of page.entries) entries.set(entry.key, entry)
      if (page.cursor === undefined) break
    }
    const { changes, head } = await this.#readChanges(first)
    if (changes === undefined) throw interrupted()
    for (const change of changes) {
      if (change.kind === 'put') entries.set(change.entry.key, change.entry)
      else entries.delete(change.key)
    }
    const version = first.version + changes.length
    const isSameStore = head.id === this.#id
    const missing = isSameStore ? [] : this.#state.list('').filter(({ key }) => !entries.has(key))
    if (!head.isConfirmed && missing.some(({ key }) => this.#isVital(key)))
      return this.#noteLoss(missing, stateOf({ ...head, version }))
    this.#logDropped(missing.map(({ key }) => key))
    // Keep the copy while Redis has an older version, because routers would ignore lower versions. The copy is replaced
    // once Redis starts a new epoch, which raises all versions.
    if (!head.isBehind) {
      if (isSameStore && this.#epoch !== 0 && this.#epoch !== first.epoch) this.#logNewEpoch(entries)
      this.#epoch = first.epoch
      this.#state.replace(entries.values(), version)
    }
    this.#follow(head.id)
  }

  #isVital(key: Key): boolean {
    return key.startsWith(this.#vitalPrefix)
  }

  #noteFormer(id: string): void {
    this.#formerIds = [...this.#formerIds, id].slice(-FORMER_IDS_MAX)
  }

  #follow(id: string): void {
    if (id !== this.#id) this.#noteFormer(this.#id)
    this.#id = id
    if (this.#lost === 0) return
    this.#lost = 0
    this.#missing = []
    this.#missingAt = ''
    this.#log.info({}, 'the token loss in Redis is resolved; serving from Redis again')
  }

  #noteLoss(missing: readonly Versioned[], at: string): void {
    const keys = missing.map(({ key }) => key).filter(key => this.#isVital(key))
    if (this.#lost === 0)
      this.#log.error(
        { count: keys.length, keys: keys.slice(0, KEYS_LOGGED_MAX) },
        'Redis has lost tokens; serving from the local copy. Run `waiter cluster recover` to write them back',
      )
    this.#lost = keys.length
    this.#missing = missing
    this.#missingAt = at
  }

  #logDropped(missing: readonly Key[]): void {
    const keys = missing.filter(key => this.#isVital(key))
    if (keys.length === 0) return
    this.#log.warn(
      { count: keys.length, keys: keys.slice(0, KEYS_LOGGED_MAX) },
      'an operator has forced a restore or accepted a loss; this cluster drops the tokens that are missing from Redis',
    )
  }

  #logNewEpoch(entries: ReadonlyMap<Key, Versioned>): void {
    const differing = new Set(entries.keys())
    for (const { key, value } of this.#state.list('')) {
      if (entries.get(key)?.value === value) differing.delete(key)
      else differing.add(key)
    }
    if (differing.size === 0) this.#log.info({}, 'Redis has restarted or failed over; its data is unchanged')
    else
      this.#log.warn(
        { count: differing.size, keys: [...differing].slice(0, KEYS_LOGGED_MAX) },
        'Redis has restarted or failed over; these keys differ from the local copy because of lost or concurrent writes',
      )
  }
}

function stateOf({ id, epoch, version, isConfirmed }: Head): string {
  return `${id} ${epoch} ${version} ${isConfirmed}`
}

function interrupted(): RedisFailure {
  return new RedisFailure('its data was replaced while Waiter loaded it')
}
