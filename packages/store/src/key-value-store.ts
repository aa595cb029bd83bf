import type { Brand } from '@waiter/base'

/** A key: 1–512 bytes of UTF-8. Prefixes are literal. */
export type Key = Brand<string, 'Key'>
/**
 * The store-wide revision number. It increases with each write and is never reused. 0 means that a key does not exist.
 */
export type Version = Brand<number, 'Version'>

/** A key and its value, with the version of the last write. Values are opaque text of at most 1 MiB. */
export interface Versioned {
  readonly key: Key
  /** In a watch, this may be a getter that unpacks the value. Read it once, and do not spread the entry. */
  readonly value: string
  readonly version: Version
  /** In a watch, this may be what the store's `Summarize` has made of the value. */
  readonly summary?: unknown
}

/** Returns a small JSON value that spares watchers from parsing an entry, or undefined. It must not throw. */
export type Summarize = (entry: Versioned) => unknown

export type Outcome =
  | { readonly kind: 'written'; readonly version: Version }
  /**
   * The compare-and-set failed because the key's version was not the expected one, and nothing was changed. `current`
   * is the key's present entry.
   */
  | { readonly kind: 'conflict'; readonly current: Versioned | undefined }

export type Change =
  /** Many of the current entries at once, in key order. Only a watcher that has set `takesBulk` gets this. */
  | { readonly kind: 'bulk'; readonly entries: readonly Versioned[] }
  | { readonly kind: 'put'; readonly entry: Versioned }
  | { readonly kind: 'delete'; readonly key: Key; readonly version: Version }
  /**
   * All entries up to `version` have been delivered, so the watcher is up to date. It is sent once. `unchanged` is true
   * for each of the watcher's digests whose entries were left out, because it has them already.
   */
  | { readonly kind: 'synced'; readonly version: Version; readonly unchanged?: readonly boolean[] }

/**
 * A small, strongly consistent store for tokens and their history, service definitions and overrides.
 *
 * Failures are `WaiterError`s: `WTR_STORE_UNAVAILABLE` (retryable, the outcome of a write is unknown) and
 * `WTR_STORE_LIMIT` (key or value too large).
 */
export interface KeyValueStore {
  /** Reads a key. The read is linearizable. */
  get(key: Key): Promise<Versioned | undefined>
  /**
   * Writes `value` (or deletes, when undefined) if the key's version is still `expected` (0: must not exist).
   * Resolves only when the write is durable.
   */
  compareAndSet(key: Key, expected: Version, value: string | undefined): Promise<Outcome>
  /**
   * Like `compareAndSet` for several distinct keys, atomically: one conflict fails all. Absent if unsupported.
   *
   * @throws {WaiterError} `WTR_STORE_LIMIT` also when the writes together exceed `WRITES_BYTES_MAX`
   */
  compareAndSetAll?(writes: readonly Write[]): Promise<Outcome>
  /** Lists a consistent snapshot of all entries below a prefix, in key order. */
  list(prefix: Key): AsyncIterable<Versioned>
  /**
   * Yields all current entries under `prefix`, then `synced`, then every later change in version order. A watcher that
   * reads too slowly gets `WTR_WATCH_LAGGED` and must restart. The watch ends when `signal` aborts.
   *
   * @param known the `Digests` of the entries that the watcher has. The store may leave those out.
   * @param takesBulk allows the store to deliver the current entries as `bulk`, and to leave them compressed
   */
  watch(prefix: Key, signal: AbortSignal, known?: readonly number[], takesBulk?: boolean): AsyncIterable<Change>
  /** Returns the health of the shared store (Redis). Absent, or returns undefined, if there is none. */
  describeShared?(): Promise<SharedHealth | undefined>
  /** Resolves a data loss in the shared store. Returns the number of lost tokens that were written back or dropped. */
  recoverShared?(how: Recovery): Promise<number>
  /** Releases files and ends watches. Later calls fail with `WTR_STORE_UNAVAILABLE`. */
  close(): Promise<void>
}

/** The health of the shared store, as one control node sees it. */
export interface SharedHealth {
  readonly isUp: boolean
  readonly isWritable: boolean
  /**
   * The number of tokens that the shared store has lost. While it is above 0, reads use the cluster's copy and writes
   * fail.
   */
  readonly lost: number
}

/**
 * The ways to resolve a data loss in the shared store (Redis):
 * - `write-back` copies the lost entries into the shared store.
 * - `accept-loss` makes all clusters adopt the shared store's current content.
 * - `confirm` does the same, but only if none of this cluster's tokens is missing there. It completes a forced restore.
 */
export type Recovery = 'write-back' | 'accept-loss' | 'confirm'

/** Identifies a write across all of its retries, so that the store applies it only once. */
export interface WriteId {
  readonly session: number
  /** The write's sequence number, unique within its session. A retry uses the same number. */
  readonly sequence: number
  /**
   * The lowest sequence number that this session may still retry. The store may forget the results of earlier writes.
   */
  readonly firstPending: number
}

/** The content of one write. */
export interface Write {
  readonly key: Key
  readonly expected: Version
  readonly value: string | undefined
}

/** An extension for stores whose members all accept writes. It allows sending the same write to several members. */
export interface WriteSessions {
  openSession(): Promise<number>
  /** Like `compareAndSet`, but a repeated write with the same id returns the outcome of the first. */
  compareAndSetOnce(write: Write, id: WriteId): Promise<OnceOutcome>
}

export type OnceOutcome =
  | Outcome
  /**
   * The write was refused because its client session, which detects duplicate writes, has expired. This attempt changed
   * nothing, but an earlier attempt may have taken effect.
   */
  | { readonly kind: 'refused'; readonly mayHaveHappened: boolean }

/** A store outside the cluster, which several clusters may use at once. */
export interface SharedStore extends KeyValueStore {
  /** @param name an idempotency key, unique among all writers. A write with this name is applied only once. */
  compareAndSetAll(writes: readonly Write[], name?: string): Promise<Outcome>
  describeShared(): Promise<SharedHealth>
  recoverShared(how: Recovery): Promise<number>
}
