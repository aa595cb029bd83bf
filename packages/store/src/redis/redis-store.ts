import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import { storeUnavailable } from '../errors.ts'
import type {
  Change,
  Key,
  Outcome,
  Recovery,
  SharedHealth,
  SharedStore,
  Version,
  Versioned,
  Write,
} from '../key-value-store.ts'
import { bytesOf, checkWrites, divideWrites, VALUE_BYTES_MAX, WRITES_BYTES_MAX } from '../limits.ts'
import { WriteGate } from '../raft/write-gate.ts'
import { createStoreState, type StoreState } from '../store-state.ts'
import type { WatchLimits } from '../watch-hub.ts'
import { describeTarget, type RedisTarget } from './client-options.ts'
import { LocalCopy } from './local-copy.ts'
import { RedisData } from './redis-data.ts'
import { RedisFailure } from './redis-failure.ts'
import { retryUntil } from './retry-until.ts'
import { SavedCopy, type SavedCopyOptions } from './saved-copy.ts'

/** The timeout of a call. It allows for a reconnect, and is shorter than a router's timeout for a control node. */
export const TIMEOUT_MS = 3_000
/** The timeout for the first load, when Redis may still be starting, and for writes of several megabytes. */
export const LONG_TIMEOUT_MS = 30_000
/** The delay after a failed attempt to read the change stream. */
const FOLLOW_RETRY_MS = 200
/** While the server is a replica, DNS or the Sentinels are asked for the primary this often. */
const FIND_PRIMARY_MS = 5_000

export interface RedisStoreOptions {
  readonly target: RedisTarget
  /** Stores with the same prefix in the same database share their data. */
  readonly keyPrefix: string
  /** Only missing keys with this prefix count as a loss. Default: all keys. */
  readonly vitalPrefix?: Key
  readonly watchLimits?: Partial<WatchLimits>
  readonly timeoutMs?: number
  readonly openTimeoutMs?: number
  readonly log: Logger
}

export interface RedisStore extends SharedStore {
  /** The health as of the last contact with Redis. */
  readonly health: SharedHealth
  /**
   * Starts saving a copy of the Redis data in the cluster's Raft store. Later reads and writes wait until the
   * previously saved copy has been compared with Redis.
   */
  keepCopy(options: SavedCopyOptions): void
}

/**
 * Connects to Redis and loads the store. A write is as durable as Redis makes it. Without Redis, reads and writes fail with
 * `WTR_STORE_UNAVAILABLE`, and watches deliver the last known state.
 *
 * @throws {WaiterError} `WTR_STORE_UNAVAILABLE` with the address and the reason
 */
export async function openRedisStore(options: RedisStoreOptions): Promise<RedisStore> {
  const store = new Store(options)
  try {
    await store.start(options.openTimeoutMs ?? LONG_TIMEOUT_MS)
    return store
  } catch (error) {
    await store.close()
    if (!(error instanceof RedisFailure)) throw error
    throw storeUnavailable(`cannot use ${describeTarget(options.target)}: ${error.message}`)
  }
}

class Store implements RedisStore {
  readonly #options: RedisStoreOptions
  readonly #timeoutMs: number
  readonly #data: RedisData
  readonly #state: StoreState
  readonly #copy: LocalCopy
  readonly #gate = new WriteGate()
  readonly #closed = new AbortController()
  /**
   * Set while Redis has been failing for longer than the call timeout. Calls then fail immediately instead of piling
   * up.
   */
  #outage: RedisFailure | undefined
  #saved: SavedCopy | undefined
  #wasWritable = true
  #findPrimaryAtMs = 0

  constructor(options: RedisStoreOptions) {
    this.#options = options
    this.#timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.#data = new RedisData(options.target, options.keyPrefix)
    this.#state = createStoreState(options.watchLimits)
    this.#copy = new LocalCopy(this.#data, this.#state, options.log, options.vitalPrefix)
  }

  async start(timeoutMs: number): Promise<void> {
    await this.#catchUp(performance.now() + timeoutMs)
    void this.#follow()
  }

  get health(): SharedHealth {
    const isUp = this.#outage === undefined
    return { isUp, isWritable: isUp && this.#copy.head?.refusal === undefined, lost: this.#copy.lost }
  }

  keepCopy(options: SavedCopyOptions): void {
    const { target, keyPrefix, log } = this.#options
    const place = `${target.database ?? 0}/${keyPrefix}`
    const parts = { copy: this.#copy, state: this.#state, place, signal: this.#closed.signal, log }
    this.#saved = new SavedCopy({ ...options, ...parts })
  }

  async describeShared(): Promise<SharedHealth> {
    return await this.#barrier().then(
      () => this.health,
      () => ({ ...this.health, isUp: false, isWritable: false }),
    )
  }

  async recoverShared(how: Recovery): Promise<number> {
    await this.#barrier()
    const { lost } = this.#copy
    const deadlineMs = performance.now() + (how === 'write-back' ? LONG_TIMEOUT_MS : this.#timeoutMs)
    try {
      await retryUntil(deadlineMs, this.#closed.signal, () => this.#recover(how))
    } catch (error) {
      throw error instanceof RedisFailure ? unavailable(error) : error
    }
    return how === 'confirm' ? 0 : lost
  }

  /** Makes one attempt to recover from a data loss. Each step is idempotent, and only the last one clears the loss. */
  async #recover(how: Recovery): Promise<void> {
    const copy = this.#copy
    await copy.catchUp()
    if (how === 'confirm' ? copy.lost > 0 : copy.lost === 0) return
    const { id = '', refusal } = copy.head ?? {}
    if (refusal !== undefined) throw unavailable(new RedisFailure(refusal))
    // Recovery must write to a Redis whose data was replaced, so send an empty store id. That disables the scripts'
    // check that Redis still has the same store.
    const seen = { ...copy.seen, id: '' }
    if (how === 'write-back') {
      const writes = copy.missing.map(({ key, value }) => ({ key, value, expected: 0 }))
      for (const piece of divideWrites(writes, WRITES_BYTES_MAX)) await this.#data.write(seen, piece, randomUUID())
    } else await this.#data.confirm(seen, id)
    await copy.catchUp()
    if (copy.lost > 0) throw new RedisFailure('others change its data at the same time')
  }

  async get(key: Key): Promise<Versioned | undefined> {
    await this.#barrier()
    return this.#state.get(key)
  }

  async *list(prefix: Key): AsyncIterable<Versioned> {
    await this.#barrier()
    yield* this.#state.list(prefix)
  }

  async *watch(prefix: Key, signal: AbortSignal, known?: readonly number[]): AsyncIterable<Change> {
    // Start the watch even if Redis is unreachable, so that a router that starts during an outage gets the last known
    // state.
    await this.#barrier().catch(() => this.#checkOpen())
    yield* this.#state.watch(prefix, signal, known)
  }

  async compareAndSet(key: Key, expected: Version, value: string | undefined): Promise<Outcome> {
    return await this.compareAndSetAll([{ key, expected, value }])
  }

  async compareAndSetAll(writes: readonly Write[], name: string = randomUUID()): Promise<Outcome> {
    checkWrites(writes)
    await this.#saved?.ready
    const deadlineMs = performance.now() + (bytesOf(writes) > VALUE_BYTES_MAX ? LONG_TIMEOUT_MS : this.#timeoutMs)
    const sequence = await this.#gate.enter()
    try {
      this.#checkAvailable()
      const outcome = await retryUntil(deadlineMs, this.#closed.signal, () => this.#write(writes, name))
      // Update the local copy first, so that watchers see the write before it is acknowledged. A failure does not
      // change the outcome.
      await this.#catchUp(deadlineMs).catch(() => undefined)
      return outcome
    } catch (error) {
      throw error instanceof RedisFailure ? unavailable(error, ' This write may still take effect.') : error
    } finally {
      this.#gate.leave(sequence)
    }
  }

  /**
   * Makes one attempt to write to Redis. Redis rejects the write if its data has been emptied or replaced since this
   * node copied it (the store ids differ), so that new writes cannot mask a data loss.
   */
  async #write(writes: readonly Write[], name: string): Promise<Outcome> {
    if (this.#copy.lost > 0) await this.#copy.catchUp()
    if (this.#copy.lost > 0) throw tokensLost()
    try {
      return await this.#data.write(this.#copy.seen, writes, name)
    } catch (error) {
      if ((error as Error).message.startsWith('REPLACED')) await this.#copy.catchUp()
      throw error
    }
  }

  async close(): Promise<void> {
    this.#closed.abort()
    this.#state.endWatches()
    this.#data.close()
  }

  /** Resolves when the copy has every write that was acknowledged before the call. */
  async #barrier(): Promise<void> {
    await this.#saved?.ready
    this.#checkAvailable()
    try {
      await this.#catchUp(performance.now() + this.#timeoutMs)
    } catch (error) {
      throw error instanceof RedisFailure ? unavailable(error) : error
    }
  }

  async #catchUp(deadlineMs: number): Promise<void> {
    await retryUntil(deadlineMs, this.#closed.signal, () => this.#copy.catchUp())
    this.#saved?.review()
  }

  /**
   * Applies other writers' changes to the local copy until the store is closed, and detects the start and end of
   * outages.
   */
  async #follow(): Promise<void> {
    while (!this.#closed.signal.aborted) {
      // Block until the next change. Poll instead if the blocking connection fails, or if Redis is down, behind or has
      // lost data.
      if (this.#outage === undefined && this.#copy.lost === 0 && this.#copy.head?.isBehind === false)
        await this.#data.waitForChange(this.#state.version()).catch(() => pause(FOLLOW_RETRY_MS))
      else await pause(FOLLOW_RETRY_MS)
      try {
        await this.#catchUp(performance.now() + this.#timeoutMs)
        this.#setOutage(undefined)
        this.#setRefusal(this.#copy.head?.refusal)
      } catch (error) {
        if (!(error instanceof RedisFailure)) throw error
        this.#setOutage(error)
      }
    }
  }

  #setOutage(outage: RedisFailure | undefined): void {
    const isNews = outage?.message !== this.#outage?.message
    this.#outage = outage
    if (!isNews || this.#closed.signal.aborted) return
    const { log, target } = this.#options
    const redis = describeTarget(target)
    if (outage === undefined) log.info({ redis }, 'Redis is available again')
    else log.error({ redis, cause: outage.message }, 'Redis is unavailable; requests use the last known tokens')
  }

  #setRefusal(cause: string | undefined): void {
    if (cause?.startsWith('READONLY') && performance.now() >= this.#findPrimaryAtMs) {
      this.#findPrimaryAtMs = performance.now() + FIND_PRIMARY_MS
      this.#data.reconnect()
    }
    if (this.#wasWritable === (cause === undefined)) return
    this.#wasWritable = cause === undefined
    const { log, target } = this.#options
    const redis = describeTarget(target)
    if (cause === undefined) log.info({ redis }, 'Redis accepts writes again')
    else log.warn({ redis, cause }, 'Redis refuses writes; tokens can be read but not changed')
  }

  #checkAvailable(): void {
    this.#checkOpen()
    if (this.#outage !== undefined) throw unavailable(this.#outage)
  }

  #checkOpen(): void {
    if (this.#closed.signal.aborted) throw storeUnavailable('The store is closed.')
  }
}

function tokensLost(): Error {
  return storeUnavailable(
    'Redis has lost tokens, so none can be changed; requests are served as before. An administrator can write them back ' +
      'with `waiter cluster recover` (docs/operations/redis.md).',
  )
}

function unavailable(failure: RedisFailure, more = ''): Error {
  return storeUnavailable(
    `Redis is unavailable: ${failure.message} Tokens cannot be changed now; requests are served as before.${more}`,
  )
}
