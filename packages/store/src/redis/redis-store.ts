import { randomUUID } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import { storeUnavailable } from '../errors.ts'
import type { Change, Key, Outcome, SharedStore, Version, Versioned, Write } from '../key-value-store.ts'
import { bytesOf, checkWrites, VALUE_BYTES_MAX } from '../limits.ts'
import { WriteGate } from '../raft/write-gate.ts'
import { createStoreState, type StoreState } from '../store-state.ts'
import type { WatchLimits } from '../watch-hub.ts'
import { describeTarget, type RedisTarget } from './client-options.ts'
import { LocalCopy } from './local-copy.ts'
import { RedisData } from './redis-data.ts'
import { RedisFailure } from './redis-failure.ts'
import { retryUntil } from './retry-until.ts'

/** A call waits this long for Redis: enough to reconnect, and less than a router waits for a control node. */
export const TIMEOUT_MS = 3_000
/** For the first load, while Redis may be starting too, and for writes of several megabytes. */
export const LONG_TIMEOUT_MS = 30_000
/** The pause after a failed attempt to follow the changes. */
const FOLLOW_RETRY_MS = 200

export interface RedisStoreOptions {
  readonly target: RedisTarget
  /** Stores with the same prefix in the same database share their data. */
  readonly keyPrefix: string
  readonly watchLimits?: Partial<WatchLimits>
  readonly timeoutMs?: number
  readonly openTimeoutMs?: number
  readonly log: Logger
}

/**
 * Connects to Redis and loads the store. A write is as durable as Redis makes it. Without Redis, reads and writes fail with
 * `WTR_STORE_UNAVAILABLE`, and watches deliver the last known state.
 *
 * @throws {WaiterError} `WTR_STORE_UNAVAILABLE` with the address and the reason
 */
export async function openRedisStore(options: RedisStoreOptions): Promise<SharedStore> {
  const store = new RedisStore(options)
  try {
    await store.start(options.openTimeoutMs ?? LONG_TIMEOUT_MS)
    return store
  } catch (error) {
    await store.close()
    if (!(error instanceof RedisFailure)) throw error
    throw storeUnavailable(`cannot use ${describeTarget(options.target)}: ${error.message}`)
  }
}

class RedisStore implements SharedStore {
  readonly #options: RedisStoreOptions
  readonly #timeoutMs: number
  readonly #data: RedisData
  readonly #state: StoreState
  readonly #copy: LocalCopy
  readonly #gate = new WriteGate()
  readonly #closed = new AbortController()
  /** Set while Redis has failed for longer than a call would wait. Calls then fail at once, and do not pile up. */
  #outage: RedisFailure | undefined

  constructor(options: RedisStoreOptions) {
    this.#options = options
    this.#timeoutMs = options.timeoutMs ?? TIMEOUT_MS
    this.#data = new RedisData(options.target, options.keyPrefix)
    this.#state = createStoreState({ watchLimits: options.watchLimits ?? {} })
    this.#copy = new LocalCopy(this.#data, this.#state, options.log)
  }

  async start(timeoutMs: number): Promise<void> {
    await this.#catchUp(performance.now() + timeoutMs)
    void this.#follow()
  }

  async get(key: Key): Promise<Versioned | undefined> {
    await this.#barrier()
    return this.#state.get(key)
  }

  async *list(prefix: Key): AsyncIterable<Versioned> {
    await this.#barrier()
    yield* this.#state.list(prefix)
  }

  async *watch(prefix: Key, signal: AbortSignal): AsyncIterable<Change> {
    // A router that starts during an outage gets the last known state.
    await this.#barrier().catch(() => this.#checkOpen())
    yield* this.#state.watch(prefix, signal)
  }

  async compareAndSet(key: Key, expected: Version, value: string | undefined): Promise<Outcome> {
    return await this.compareAndSetAll([{ key, expected, value }])
  }

  async compareAndSetAll(writes: readonly Write[], name: string = randomUUID()): Promise<Outcome> {
    checkWrites(writes)
    const deadlineMs = performance.now() + (bytesOf(writes) > VALUE_BYTES_MAX ? LONG_TIMEOUT_MS : this.#timeoutMs)
    const sequence = await this.#gate.enter()
    try {
      this.#checkAvailable()
      const write = (): Promise<Outcome> => this.#data.write(this.#copy.seen, writes, name)
      const outcome = await retryUntil(deadlineMs, this.#closed.signal, write)
      // Watchers learn of the write before the writer does. If that fails, the outcome still holds.
      await this.#catchUp(deadlineMs).catch(() => undefined)
      return outcome
    } catch (error) {
      throw error instanceof RedisFailure ? unavailable(error, ' This write may still take effect.') : error
    } finally {
      this.#gate.leave(sequence)
    }
  }

  async close(): Promise<void> {
    this.#closed.abort()
    this.#state.endWatches()
    this.#data.close()
  }

  /** Resolves when the copy has every write that was acknowledged before the call. */
  async #barrier(): Promise<void> {
    this.#checkAvailable()
    try {
      await this.#catchUp(performance.now() + this.#timeoutMs)
    } catch (error) {
      throw error instanceof RedisFailure ? unavailable(error) : error
    }
  }

  #catchUp(deadlineMs: number): Promise<void> {
    return retryUntil(deadlineMs, this.#closed.signal, () => this.#copy.catchUp())
  }

  /** Copies the writes of others until the store is closed, and notices when an outage begins and ends. */
  async #follow(): Promise<void> {
    while (!this.#closed.signal.aborted) {
      // If only this connection fails, the loop polls.
      if (this.#outage === undefined)
        await this.#data.waitForChange(this.#state.version()).catch(() => pause(FOLLOW_RETRY_MS))
      else await pause(FOLLOW_RETRY_MS)
      try {
        await this.#catchUp(performance.now() + this.#timeoutMs)
        this.#setOutage(undefined)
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

  #checkAvailable(): void {
    this.#checkOpen()
    if (this.#outage !== undefined) throw unavailable(this.#outage)
  }

  #checkOpen(): void {
    if (this.#closed.signal.aborted) throw storeUnavailable('The store is closed.')
  }
}

function unavailable(failure: RedisFailure, more = ''): Error {
  return storeUnavailable(
    `Redis is unavailable: ${failure.message} Tokens cannot be read or changed now; requests are served as before.${more}`,
  )
}
