import type { Logger } from '@waiter/base'
import type { Key, Version, Versioned } from '../key-value-store.ts'
import type { StateChange, StoreState } from '../store-state.ts'
import type { Position, RedisData, Seen } from './redis-data.ts'
import { RedisFailure } from './redis-failure.ts'

/** The log names this many of the keys that differ in a new epoch. */
const KEYS_LOGGED_MAX = 20

type Source = Pick<RedisData, 'readChanges' | 'readEntries'>

/** Keeps a copy of the whole store in memory. The copy is always a state that Redis has had. */
export class LocalCopy {
  readonly #source: Source
  readonly #state: StoreState
  readonly #log: Logger
  /** 0 until the first load. */
  #epoch: Version = 0
  #running: Promise<unknown> = Promise.resolve()
  #next: Promise<void> | undefined

  constructor(source: Source, state: StoreState, log: Logger) {
    this.#source = source
    this.#state = state
    this.#log = log
  }

  get seen(): Seen {
    return { epoch: this.#epoch, version: this.#state.version(), hasEntries: this.#state.size() > 0 }
  }

  /** Resolves when the copy has everything that Redis had at the call. Concurrent callers share one round. */
  catchUp(): Promise<void> {
    if (this.#next !== undefined) return this.#next
    this.#next = this.#running.then(async () => {
      this.#next = undefined
      const changes = await this.#readChanges(this.seen)
      if (changes === undefined) await this.#reload()
      else for (const change of changes) this.#state.apply(change)
    })
    this.#running = this.#next.catch(() => undefined)
    return this.#next
  }

  /** All changes from a position until now. Undefined: the stream does not have them any more. */
  async #readChanges(from: Position): Promise<readonly StateChange[] | undefined> {
    const changes: StateChange[] = []
    let count: number | undefined
    for (;;) {
      const page = await this.#source.readChanges(this.seen, from.version + changes.length)
      if (page.epoch !== from.epoch) return undefined
      count ??= page.version - from.version
      changes.push(...page.changes)
      // A later page may end within a write of several keys. The version of the first page does not.
      if (changes.length >= count) return changes.slice(0, count)
      if (page.changes.length === 0) return undefined
    }
  }

  /** Others may write during the scan. Replaying their changes makes the result the state of one moment. */
  async #reload(): Promise<void> {
    const entries = new Map<Key, Versioned>()
    const first = await this.#source.readEntries(this.seen)
    for (let page = first; ; page = await this.#source.readEntries(this.seen, page.cursor)) {
      if (page.epoch !== first.epoch) throw interrupted()
      for (const entry of page.entries) entries.set(entry.key, entry)
      if (page.cursor === undefined) break
    }
    const changes = await this.#readChanges(first)
    if (changes === undefined) throw interrupted()
    for (const change of changes) {
      if (change.kind === 'put') entries.set(change.entry.key, change.entry)
      else entries.delete(change.key)
    }
    if (this.#epoch !== 0 && this.#epoch !== first.epoch) this.#logNewEpoch(entries)
    this.#epoch = first.epoch
    this.#state.replace(entries.values(), first.version + changes.length)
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
        'Redis has restarted or failed over; these keys differ, because it lost writes or others wrote meanwhile',
      )
  }
}

function interrupted(): RedisFailure {
  return new RedisFailure('its data was replaced while Waiter loaded it')
}
