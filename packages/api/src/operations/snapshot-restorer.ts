import { hash } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { WaiterError } from '@waiter/base'
import { SHARED_PREFIXES } from '@waiter/services'
import {
  bytesOf,
  divideWrites,
  type KeyValueStore,
  type Outcome,
  type SnapshotEntry,
  type Version,
  WRITES_BYTES_MAX,
  type Write,
} from '@waiter/store/port'

/** A write that fails for now is tried again this often: control nodes elect a leader within a second or so. */
const ATTEMPTS_MAX = 5
const RETRY_MS = 1_000

/**
 * What cannot be one change anyway goes in pieces that delay no other write: control nodes work on one of them for some
 * milliseconds, and elect no other leader meanwhile.
 */
const PIECE_BYTES = 2 ** 20

/** What a restoration did. */
export interface Restored {
  readonly written: number
  /** Entries that the snapshot does not have. */
  readonly removed: number
  /** Each took effect as a whole. */
  readonly pieces: number
}

export interface SnapshotRestorerOptions {
  readonly store: KeyValueStore
  /** Which keys of the store belong to snapshots. */
  readonly isKept: (key: string) => boolean
  readonly force: boolean
}

/** What the store has, without the value. */
interface Present {
  readonly version: Version
  readonly digest: string
}

/**
 * Puts a snapshot into a cluster that is empty; `force`: in place of what it has. All at once: whatever breaks off in
 * between, the cluster has what it had, or all of the snapshot. Where that is too much for the store
 * ({@link WRITES_BYTES_MAX} of changes), or it writes one key at a time, in small pieces: first what is new or different, then
 * what is to go. The last of them may be missing when it breaks off.
 */
export class SnapshotRestorer {
  readonly #options: SnapshotRestorerOptions
  /** Not written yet: everything, as long as that may become one change; then one piece. */
  #waiting: Write[] = []
  #waitingBytes = 0
  #waitingBytesMax: number
  #pieces = 0

  constructor(options: SnapshotRestorerOptions) {
    this.#options = options
    this.#waitingBytesMax = options.store.compareAndSetAll === undefined ? 0 : WRITES_BYTES_MAX
  }

  /**
   * @param keys of all entries
   * @param entries may be iterated twice
   * @throws WaiterError WTR_NOT_EMPTY, WTR_CONTENDED, or what the store says
   */
  async restore(keys: ReadonlySet<string>, entries: AsyncIterable<SnapshotEntry>): Promise<Restored> {
    const { store, force } = this.#options
    const shared = await store.describeShared?.()
    const isLost = (shared?.lost ?? 0) > 0
    let present = await this.#readPresent()
    // After a loss in Redis, the cluster's copy stands in for its tokens. Force is needed only to change that copy.
    if (present.size > 0 && !force && !(isLost && (await containsAll(entries, present))))
      throw notEmpty(present.size, isLost)
    if (isLost) {
      // The tokens go back first and are replaced afterwards, so that no request finds its token missing in between.
      await store.recoverShared?.('write-back')
      present = await this.#readPresent()
    }
    for await (const { key, value } of entries) {
      const there = present.get(key)
      const isWanted = there === undefined || (force && there.digest !== digestOf(value))
      if (isWanted) await this.#change({ key, value, expected: there?.version ?? 0 })
    }
    let removed = 0
    for (const [key, { version }] of force ? present : []) {
      if (keys.has(key)) continue
      removed += 1
      await this.#change({ key, value: undefined, expected: version })
    }
    await this.#flush()
    // A confirmation makes other clusters drop the tokens that only their copies have, so it needs force.
    if (force && shared?.isWritable === true) await store.recoverShared?.('confirm')
    return { written: keys.size, removed, pieces: this.#pieces }
  }

  async #readPresent(): Promise<Map<string, Present>> {
    const { store, isKept } = this.#options
    const present = new Map<string, Present>()
    for await (const { key, value, version } of store.list(''))
      if (isKept(key)) present.set(key, { version, digest: digestOf(value) })
    return present
  }

  async #change(write: Write): Promise<void> {
    const bytes = bytesOf([write])
    if (this.#waiting.length > 0 && this.#waitingBytes + bytes > this.#waitingBytesMax) {
      this.#waitingBytesMax = Math.min(PIECE_BYTES, this.#waitingBytesMax)
      await this.#flush()
    }
    this.#waiting.push(write)
    this.#waitingBytes += bytes
  }

  async #flush(): Promise<void> {
    const pieces = divideWrites(this.#waiting, this.#waitingBytesMax)
    this.#waiting = []
    this.#waitingBytes = 0
    for (const piece of pieces) await this.#apply(piece)
  }

  async #apply(piece: readonly Write[]): Promise<void> {
    try {
      const outcome = await this.#write(piece)
      if (outcome.kind === 'conflict') throw disturbed(outcome.current?.key ?? piece[0]?.key ?? '', this.#pieces > 0)
      this.#pieces += 1
    } catch (error) {
      if (!(error instanceof WaiterError && error.code === 'WTR_STORE_SPLIT')) throw error
      // The tokens are in Redis. They go first, because the other entries refer to them.
      const isShared = ({ key }: Write): boolean => SHARED_PREFIXES.some(prefix => key.startsWith(prefix))
      const parts = [piece.filter(isShared), piece.filter(write => !isShared(write))]
      if (parts.some(part => part.length === 0)) throw error
      for (const part of parts) await this.#apply(part)
    }
  }

  /** Whatever an attempt that failed has done after all, it did all of it: the first key tells. */
  async #write(piece: readonly Write[]): Promise<Outcome> {
    const { store } = this.#options
    const [first] = piece as readonly [Write, ...Write[]]
    for (let attempt = 1; ; attempt++) {
      try {
        const outcome = await (store.compareAndSetAll?.(piece) ??
          store.compareAndSet(first.key, first.expected, first.value))
        if (outcome.kind === 'written' || attempt === 1) return outcome
        const current = await store.get(first.key)
        const isDone = current?.value === first.value
        return isDone ? { kind: 'written', version: current?.version ?? 0 } : outcome
      } catch (error) {
        const mayWorkLater = error instanceof WaiterError && error.retryable
        if (!mayWorkLater || attempt === ATTEMPTS_MAX) throw error
        await pause(RETRY_MS)
      }
    }
  }
}

/** Two values with the same digest are one. */
function digestOf(value: string): string {
  return hash('sha256', value, 'base64')
}

async function containsAll(
  entries: AsyncIterable<SnapshotEntry>,
  present: ReadonlyMap<string, Present>,
): Promise<boolean> {
  let equal = 0
  for await (const { key, value } of entries) if (present.get(key)?.digest === digestOf(value)) equal += 1
  return equal === present.size
}

function notEmpty(count: number, isLost: boolean): WaiterError {
  const advice = isLost
    ? ' To keep the tokens that Redis has lost as they were last, run `waiter cluster recover` instead.'
    : ''
  return new WaiterError(
    `The cluster is not empty: it has ${count} entries. With --force (force=true) the snapshot takes their place, and what it ` +
      `does not have is deleted. Tokens in Redis are replaced for all clusters that share them.${advice}`,
    { code: 'WTR_NOT_EMPTY', status: 409 },
  )
}

function disturbed(key: string, isPartial: boolean): WaiterError {
  const state = isPartial ? 'a part of the snapshot is restored' : 'nothing was changed'
  return new WaiterError(
    `Somebody else has written ${key} meanwhile; ${state}. Keep others away, and do it again with --force (force=true).`,
    { code: 'WTR_CONTENDED', status: 409 },
  )
}
