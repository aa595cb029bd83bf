import type { Brand } from '@waiter/base'

/** A key: 1–512 bytes of UTF-8. Prefixes are literal. */
export type Key = Brand<string, 'Key'>
/** Counts every change of the whole store: grows by one with each write, never reused. 0 means "does not exist". */
export type Version = Brand<number, 'Version'>

/** A value with the version of the write that made it. Values are opaque text, at most 1 MiB. */
export interface Versioned {
  readonly key: Key
  readonly value: string
  readonly version: Version
}

export type Outcome =
  | { readonly kind: 'written'; readonly version: Version }
  /** Another write came first, and nothing was changed. `current` is the current value. */
  | { readonly kind: 'conflict'; readonly current: Versioned | undefined }

export type Change =
  | { readonly kind: 'put'; readonly entry: Versioned }
  | { readonly kind: 'delete'; readonly key: Key; readonly version: Version }
  /** All entries up to `version` have been delivered, so the watcher is up to date. It is sent once. */
  | { readonly kind: 'synced'; readonly version: Version }

/**
 * A small, strongly consistent store for tokens and their history, service definitions and overrides.
 *
 * Failures are `WaiterError`s: `WTR_STORE_UNAVAILABLE` (retryable, the outcome of a write is unknown) and
 * `WTR_STORE_LIMIT` (key or value too large).
 */
export interface KeyValueStore {
  /** Linearizable read. */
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
   * All present entries below `prefix`, then `synced`, then every later change in version order. A watcher that reads
   * too slowly is ended with `WTR_WATCH_LAGGED` and starts again. Ends when `signal` aborts.
   */
  watch(prefix: Key, signal: AbortSignal): AsyncIterable<Change>
  /** The state of the shared store behind this one. Absent or undefined if there is none. */
  describeShared?(): Promise<SharedHealth | undefined>
  /** Ends a loss of data in that store. Returns how many lost tokens it has written back or dropped. */
  recoverShared?(how: Recovery): Promise<number>
  /** Releases files and ends watches. Later calls fail with `WTR_STORE_UNAVAILABLE`. */
  close(): Promise<void>
}

/** What a control node knows about a shared store. */
export interface SharedHealth {
  readonly isUp: boolean
  readonly isWritable: boolean
  /** Tokens that the store has lost. Reads use the cluster's copy meanwhile, and writes fail. */
  readonly lost: number
}

/**
 * - `write-back` copies the lost entries into the shared store.
 * - `accept-loss` makes all clusters follow the shared store as it is.
 * - `confirm` does the same, but only if this cluster misses nothing there. It ends a forced restore.
 */
export type Recovery = 'write-back' | 'accept-loss' | 'confirm'

/** Identifies a write permanently, so that it can be retried. */
export interface WriteId {
  readonly session: number
  /** Unique in its session; a retry repeats it. */
  readonly sequence: number
  /** No write of this session with a lower sequence number will be retried. */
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
  /** The session has expired. This attempt changed nothing, but an earlier attempt may have taken effect. */
  | { readonly kind: 'refused'; readonly mayHaveHappened: boolean }

/** A store outside the cluster, which several clusters may use at once. */
export interface SharedStore extends KeyValueStore {
  /**
   * @param name unique among all writers; a write with the same name is applied once, even if another caller repeats it
   */
  compareAndSetAll(writes: readonly Write[], name?: string): Promise<Outcome>
  describeShared(): Promise<SharedHealth>
  recoverShared(how: Recovery): Promise<number>
}
