import { setTimeout as pause } from 'node:timers/promises'
import type { Logger } from '@waiter/base'
import type { Key, KeyValueStore, Version, Versioned, Write } from '../key-value-store.ts'
import { divideWrites, KEY_BYTES_MAX, VALUE_BYTES_MAX } from '../limits.ts'
import { StoreMirror } from '../store-mirror.ts'
import type { StoreState } from '../store-state.ts'
import type { LocalCopy, Origin } from './local-copy.ts'

const ENTRIES = 'entries/'
/**
 * The key of the saved copy's metadata. Every save includes a compare-and-set on this key, so that two nodes cannot mix
 * their copies.
 */
const HEAD = 'head'
/** The minimum interval between saves. Changes within it are batched into one write. */
const SAVE_GAP_MS = 20
/**
 * How long a Raft follower leaves it to the leader to save the copy of Redis. The follower then saves what is still
 * unsaved, because a leader of release 0.2.0 saves nothing.
 */
const FOLLOWER_WAIT_MS = 1_000
const RETRY_MS = 1_000

export interface SavedCopyOptions {
  /** The store of this cluster. */
  readonly own: KeyValueStore
  /** The key prefix of the copy in that store. */
  readonly prefix: Key
  /** Whether this node is the leader. */
  readonly leads: () => boolean
}

interface Parts extends SavedCopyOptions {
  readonly copy: LocalCopy
  readonly state: StoreState
  /** Identifies the Redis database and key prefix. A copy that was saved for a different pair is not comparable. */
  readonly place: string
  readonly signal: AbortSignal
  readonly log: Logger
}

interface Stored {
  readonly value: string
  readonly version: Version
}

/**
 * Saves the local copy in the store of the cluster, so that a loss in Redis can be noticed and repaired after a restart.
 * Writes to Redis do not wait for it.
 */
export class SavedCopy {
  /** Resolves when the saved copy has been compared with Redis once. */
  readonly ready: Promise<void>
  readonly #parts: Parts
  readonly #mirror: StoreMirror<Stored>
  /**
   * Maps an in-memory entry to the entry in the Raft store that is known to have the same value. This avoids comparing
   * all values again after each change.
   */
  readonly #equals = new WeakMap<Versioned, Stored>()
  #origin: Origin | undefined
  #isBusy = true
  #isFailing = false

  constructor(parts: Parts) {
    const { own, prefix, signal, log } = parts
    this.#parts = parts
    this.#mirror = new StoreMirror<Stored>({
      store: own,
      prefix,
      parse: (value, version) => ({ value, version }),
      onChange: (name, _before, after) => {
        if (name !== HEAD) return
        this.#origin = after && parseHead(after.value, parts.place)
        this.review()
      },
      log,
    })
    const closed = new Promise<void>(resolve => signal.addEventListener('abort', () => resolve(), { once: true }))
    void closed.then(() => this.#mirror.stop())
    void this.#mirror.run()
    this.ready = Promise.race([this.#mirror.ready.then(() => this.#offer()), closed]).then(() => {
      this.#isBusy = false
      this.review()
    })
  }

  /** Reconciles the in-memory copy and the saved copy in the background. Does nothing if they already agree. */
  review(): void {
    const { copy, signal } = this.#parts
    if (this.#isBusy || signal.aborted) return
    const isUnknown = this.#origin !== undefined && !copy.descendsFrom(this.#origin)
    if (!isUnknown && !this.#isUnsaved()) return
    this.#isBusy = true
    void this.#reconcile().then(() => {
      this.#isBusy = false
      this.review()
    })
  }

  async #reconcile(): Promise<void> {
    const { leads, signal, log } = this.#parts
    const wait = (ms: number): Promise<void> => pause(ms, undefined, { signal }).catch(() => undefined)
    try {
      await this.#offer()
      if (!leads() || !this.#isUnsaved()) await wait(FOLLOWER_WAIT_MS)
      if (this.#isUnsaved()) await this.#save()
      this.#isFailing = false
      await wait(SAVE_GAP_MS)
    } catch (error) {
      if (!this.#isFailing && !signal.aborted)
        log.warn({ err: error }, 'could not save the copy of the tokens in the Raft store; retrying')
      this.#isFailing = true
      await wait(RETRY_MS)
    }
  }

  async #offer(): Promise<void> {
    const { copy } = this.#parts
    if (this.#origin === undefined || copy.descendsFrom(this.#origin)) return
    await copy.offer(this.#origin, new Map([...this.#entries()].map(([key, { value }]) => [key, value])))
  }

  #isUnsaved(): boolean {
    const { copy } = this.#parts
    const { id, version } = copy.origin
    const saved = this.#origin
    if (saved === undefined) return id !== ''
    return copy.descendsFrom(saved) && (version !== saved.version || id !== saved.id)
  }

  async #save(): Promise<void> {
    const { own, prefix, copy, place } = this.#parts
    const { origin } = copy
    // The copy's metadata keeps the old store id and version until the last batch is written, so that a partial save is
    // not mistaken for a complete one.
    const unfinished = this.#origin ?? { id: origin.id, version: 1 }
    const pieces = divideWrites(this.#findDifferences(), VALUE_BYTES_MAX)
    let expected = this.#mirror.find(HEAD)?.version ?? 0
    for (let at = 0; at < Math.max(1, pieces.length); at++) {
      const value = JSON.stringify({ place, ...(at < pieces.length - 1 ? unfinished : origin) })
      const outcome = await own.compareAndSetAll?.([...(pieces[at] ?? []), { key: prefix + HEAD, expected, value }])
      // Stop on a conflict: another node has saved its copy, and the watch on the Raft store will deliver that write.
      if (outcome?.kind !== 'written') return
      expected = outcome.version
    }
  }

  #findDifferences(): readonly Write[] {
    const { state, prefix } = this.#parts
    const writes: Write[] = []
    for (const entry of state.list('')) {
      const stored = this.#mirror.find(ENTRIES + entry.key)
      if (stored !== undefined && (this.#equals.get(entry) === stored || entry.value === stored.value)) {
        this.#equals.set(entry, stored)
        continue
      }
      const key = prefix + ENTRIES + entry.key
      // Skip a key that is too long to save, so that it does not block the others. No valid token has such a long name.
      if (Buffer.byteLength(key) <= KEY_BYTES_MAX)
        writes.push({ key, expected: stored?.version ?? 0, value: entry.value })
    }
    for (const [key, { version }] of this.#entries())
      if (state.get(key) === undefined)
        writes.push({ key: prefix + ENTRIES + key, expected: version, value: undefined })
    return writes
  }

  *#entries(): Generator<[Key, Stored]> {
    for (const [name, stored] of this.#mirror.entries())
      if (name.startsWith(ENTRIES)) yield [name.slice(ENTRIES.length), stored]
  }
}

function parseHead(text: string, place: string): Origin | undefined {
  const head = JSON.parse(text) as Origin & { readonly place: string }
  return head.place === place ? { id: head.id, version: head.version } : undefined
}
