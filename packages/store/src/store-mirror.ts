import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'
import { Backoff, type BackoffLimits, type Logger } from '@waiter/base'
import { bucketOf, Digests, ENTRIES_PER_TURN, findChanged, forEachPaced } from './digests.ts'
import type { Key, KeyValueStore, Version, Versioned } from './key-value-store.ts'
import { checksumOf, keyHashOf } from './packed-entries.ts'
import type { StoredText } from './record-pool.ts'
import { SortedEntries } from './sorted-entries.ts'

/** The delays before a lost watch is reopened. */
const RETRY: BackoffLimits = { firstMs: 50, maxMs: 2_000 }
/** Retries are logged as warnings once the watch has been lost for this long. */
const WARN_AFTER_MS = 1_500

export interface StoreMirrorOptions<T> {
  readonly store: KeyValueStore
  /** The prefix of the mirrored keys. A name is a key without this prefix. */
  readonly prefix: Key
  /**
   * Parses a stored value. If it throws, the entry is logged and ignored. To read the text again later, keep `stored`,
   * which a store in this process holds anyway.
   */
  readonly parse: (text: string, version: Version, stored: StoredText) => T
  /** Lets the first listing leave entries unread until somebody asks for them, if the store delivers it in bulk. */
  readonly lazy?: {
    /** Returns true if the entry can stay unread. It then gets no call of `parse` or `onChange`. */
    readonly skim: (entry: Versioned) => boolean
    /** Takes the place of `parse` for such an entry. It must not throw. */
    readonly read: (entry: Versioned) => T
  }
  /** Called after each change, in order. It is not called for entries that cannot be parsed. */
  readonly onChange?: (name: string, before: T | undefined, after: T | undefined) => void
  /** Called when the mirror is complete up to `version`: after each listing, and after each later change. */
  readonly onProgress?: (version: Version) => void
  readonly log: Logger
}

interface Mirrored<T> {
  readonly value: T
  readonly version: Version
  /** The checksum of the stored text. A restored store may reuse a version for different text. */
  readonly checksum: number
  readonly keyHash: number
  /** False if the entry was added after the last digests. */
  isDigested: boolean
}

/**
 * An in-memory cache of the parsed entries below one prefix, a few milliseconds behind the store. It is empty until
 * `ready` resolves, and keeps its data while the store is unavailable.
 *
 * Higher versions win. If a new watch contradicts the cache, either the serving node lags or the store was restored to
 * a lower version. A linearizable list then resolves the conflict.
 */
export class StoreMirror<T> {
  readonly #options: StoreMirrorOptions<T>
  readonly #entries = new Map<string, Mirrored<T>>()
  /** The entries of the first listing that nobody has asked for. None of them is in `#entries`. */
  #unread = new SortedEntries()
  /** Whether an entry has come from outside the watch, so that a listing has to be compared with it. */
  #hasLearned = false
  readonly #stopped = new AbortController()
  /**
   * The store's watch has delivered all changes up to this version. So if an entry with this or a lower version is not
   * in the cache, it has since been deleted.
   */
  #watchedVersion: Version = 0
  /** The highest version seen so far. */
  #highestVersion: Version = 0
  /**
   * The version at which this process deleted each entry, so that earlier writes that the watch still delivers can be
   * ignored.
   */
  readonly #deleted = new Map<string, Version>()
  #isSynced = false
  readonly #firstListing = Promise.withResolvers<void>()
  /** Resolves when the initial listing is complete. */
  readonly ready: Promise<void> = this.#firstListing.promise

  constructor(options: StoreMirrorOptions<T>) {
    this.#options = options
  }

  /** Starts to watch the store. The promise resolves after `stop`. */
  async run(): Promise<void> {
    const { log, prefix } = this.#options
    const { signal } = this.#stopped
    const backoff = new Backoff(RETRY, Math.random)
    let waitedMs = 0
    while (!signal.aborted) {
      let cause: string | undefined
      try {
        await this.#follow(() => {
          backoff.reset()
          waitedMs = 0
        })
      } catch (error) {
        cause = error instanceof Error ? error.message : String(error)
      }
      const retryMs = backoff.nextMs()
      // A change of leader interrupts every watch for a few hundred milliseconds. That needs no warning.
      const level = waitedMs < WARN_AFTER_MS ? 'info' : 'warn'
      if (cause !== undefined)
        log[level]({ cause, prefix, retryMs }, 'lost the watch on the store; serving cached data and retrying')
      await delay(retryMs, undefined, { signal }).catch(() => undefined)
      waitedMs += retryMs
    }
  }

  stop(): void {
    this.#stopped.abort()
  }

  get isSynced(): boolean {
    return this.#isSynced
  }

  get size(): number {
    return this.#entries.size + this.#unread.size
  }

  find(name: string): T | undefined {
    return this.#get(name)?.value
  }

  /** Checks for an entry without reading it. */
  has(name: string): boolean {
    return this.#entries.has(name) || this.isUnread(name)
  }

  isUnread(name: string): boolean {
    return this.#unread.get(this.#options.prefix + name) !== undefined
  }

  entries(): Generator<[name: string, value: T]> {
    this.#readAll()
    return this.entriesRead()
  }

  /** Returns the names of the entries that are still unread, in order. */
  unreadNames(): string[] {
    return this.#unread.list('').map(entry => this.#nameOf(entry))
  }

  /** Yields all entries except the unread ones. */
  *entriesRead(): Generator<[name: string, value: T]> {
    for (const [name, { value }] of this.#entries) yield [name, value]
  }

  /** Caches an entry that this process has just read or written, without waiting for the watch to deliver it. */
  learn(name: string, text: string | undefined, version: Version): T | undefined {
    this.#hasLearned = true
    const isOutdated = version <= this.#watchedVersion && this.#get(name) === undefined
    if (isOutdated) return undefined
    if (text === undefined && version > this.#watchedVersion) this.#deleted.set(name, version)
    return this.#take(name, text === undefined ? undefined : { value: text }, version)
  }

  #nameOf({ key }: Versioned): string {
    return key.slice(this.#options.prefix.length)
  }

  #get(name: string): Mirrored<T> | undefined {
    const known = this.#entries.get(name)
    if (known !== undefined || this.#options.lazy === undefined) return known
    const entry = this.#unread.get(this.#options.prefix + name)
    if (entry === undefined) return undefined
    this.#unread.delete(entry.key)
    return this.#readLate(entry)
  }

  #readAll(): void {
    for (const entry of this.#unread.list('')) this.#readLate(entry)
    this.#unread = new SortedEntries()
  }

  #readLate(entry: Versioned): Mirrored<T> {
    const value = this.#options.lazy!.read(entry)
    const { version } = entry
    const mirrored = { value, version, checksum: checksumOf(entry), keyHash: keyHashOf(entry), isDigested: true }
    this.#entries.set(this.#nameOf(entry), mirrored)
    return mirrored
  }

  #take(name: string, stored: StoredText | undefined, version: Version): T | undefined {
    const known = this.#get(name)
    if (known !== undefined && known.version >= version) return known.value
    if ((this.#deleted.get(name) ?? 0) > version) return undefined
    return this.#set(name, stored, version)
  }

  #set(name: string, stored: StoredText | undefined, version: Version): T | undefined {
    const known = this.#get(name)
    this.#highestVersion = Math.max(this.#highestVersion, version)
    const { prefix, parse, onChange } = this.#options
    if (stored === undefined) {
      this.#entries.delete(name)
      if (known !== undefined) onChange?.(name, known.value, undefined)
      return undefined
    }
    const value = parse(stored.value, version, stored)
    const { keyHash, isDigested } = known ?? { keyHash: keyHashOf({ key: prefix + name }), isDigested: false }
    this.#entries.set(name, { value, version, checksum: checksumOf(stored), keyHash, isDigested })
    onChange?.(name, known?.value, value)
    return value
  }

  async #follow(onSynced: () => void): Promise<void> {
    const { store, prefix, lazy } = this.#options
    const seen = new Set<string>()
    const sums = await this.#digest()
    const wasEmpty = sums.length === 0
    const takesBulk = lazy !== undefined && wasEmpty && !this.#isSynced
    const highestBefore = this.#highestVersion
    let isListing = true
    let isContradicted = false
    for await (const change of store.watch(prefix, this.#stopped.signal, sums, takesBulk)) {
      switch (change.kind) {
        case 'bulk':
          await forEachPaced(change.entries, entry => this.#skim(entry, seen))
          break
        case 'put': {
          const name = this.#nameOf(change.entry)
          if (isListing) seen.add(name)
          else this.#watched(change.entry.version)
          const isRead = this.#read(change.entry, () => this.#take(name, change.entry, change.entry.version))
          isContradicted ||= this.#isSynced && isListing && isRead && !this.#has(name, change.entry)
          if (isListing && seen.size % ENTRIES_PER_TURN === 0) await nextTurn()
          break
        }
        case 'delete':
          this.#take(change.key.slice(prefix.length), undefined, change.version)
          this.#watched(change.version)
          break
        case 'synced':
          isListing = false
          // A mirror that was empty has nothing to forget, except what it has learned meanwhile.
          this.#forgetUnseen(seen, change.version, wasEmpty ? [true] : change.unchanged)
          if (this.#isSynced && (isContradicted || change.version < highestBefore)) await this.#relist(change.version)
          this.#watched(change.version)
          seen.clear()
          this.#isSynced = true
          this.#firstListing.resolve()
          onSynced()
          break
      }
      if (!isListing) this.#options.onProgress?.(this.#watchedVersion)
    }
  }

  #skim(entry: Versioned, seen: Set<string>): void {
    if (this.#stopped.signal.aborted) return
    if (!this.#hasLearned && this.#options.lazy?.skim(entry)) this.#unread.append(entry)
    else {
      const name = this.#nameOf(entry)
      seen.add(name)
      this.#read(entry, () => this.#take(name, entry, entry.version))
    }
  }

  /** Describes the cached entries, so that a new watch need not send them again. */
  async #digest(): Promise<readonly number[]> {
    const digests = Digests.forEntries(this.size)
    const [unread, read] = [this.#unread.list(''), [...this.#entries.values()]]
    for (const entry of read) entry.isDigested = true
    await forEachPaced(read, ({ keyHash, version, checksum }) => digests.add(keyHash, version, checksum))
    await digests.addAll(unread)
    return digests.sums
  }

  /** Removes the entries that are missing from a fresh listing, because they have been deleted. */
  #forgetUnseen(seen: ReadonlySet<string>, version: Version, unchanged: readonly boolean[] = []): void {
    for (const entry of findChanged(this.#unread.list(''), unchanged)) this.#get(this.#nameOf(entry))
    for (const [name, entry] of this.#entries) {
      const isPresent = (entry.isDigested && unchanged[bucketOf(entry.keyHash, unchanged)]) || seen.has(name)
      if (!isPresent && entry.version <= version) this.#set(name, undefined, version)
    }
  }

  #has(name: string, entry: Versioned): boolean {
    const known = this.#entries.get(name)
    return known?.version === entry.version && known.checksum === checksumOf(entry)
  }

  /**
   * Reloads the cache from a linearizable list, which replaces all entries cached before the call, whatever their
   * versions. Without a quorum, the call fails and changes nothing.
   */
  async #relist(watchedVersion: Version): Promise<void> {
    const { store, prefix } = this.#options
    this.#readAll()
    const [before, deletedBefore] = [new Map(this.#entries), new Map(this.#deleted)]
    const listed = new Map<string, Versioned>()
    for await (const entry of store.list(prefix)) listed.set(this.#nameOf(entry), entry)
    for (const [name, version] of deletedBefore) if (this.#deleted.get(name) === version) this.#deleted.delete(name)
    this.#highestVersion = watchedVersion
    for (const name of new Set([...before.keys(), ...listed.keys()])) {
      const entry = listed.get(name)
      const isLearnedSince = this.#entries.get(name) !== before.get(name) || this.#deleted.has(name)
      if (isLearnedSince) continue
      if (entry === undefined) this.#set(name, undefined, watchedVersion)
      else if (!this.#has(name, entry)) this.#read(entry, () => this.#set(name, entry, entry.version))
    }
    for (const { version } of this.#entries.values()) this.#highestVersion = Math.max(this.#highestVersion, version)
  }

  /** Logs and skips an unreadable value, so that it does not block the others. Returns whether `take` succeeded. */
  #read({ key, version }: Versioned, take: () => void): boolean {
    try {
      take()
      return true
    } catch (error) {
      this.#options.log.error({ err: error, key, version }, 'could not parse a stored value; ignoring it')
      return false
    }
  }

  #watched(version: Version): void {
    this.#watchedVersion = version
    this.#highestVersion = Math.max(this.#highestVersion, version)
    for (const [name, deletedAt] of this.#deleted) if (deletedAt <= version) this.#deleted.delete(name)
  }
}
