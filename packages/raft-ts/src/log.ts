import { assert, type Term } from '@waiter/base'
import { entriesBytes } from './entry-size.ts'
import type { LogReader } from './log-storage.ts'
import type { Entry, EntryId, LogIndex, Snapshot } from './types.ts'
import { Unstable } from './unstable.ts'

/** The protocol's view of the log: the durable part, the part that is being written, and the commit index. */
export class RaftLog {
  readonly storage: LogReader
  readonly unstable: Unstable
  committed: LogIndex
  /** The last index that a Ready has given to the application to apply. `applied <= applying <= committed`. */
  applying: LogIndex
  applied: LogIndex
  readonly #maxApplyBytes: number
  /**
   * Whether committed entries that are not yet on this node's disk may be returned for applying. The application then
   * writes them before applying them, as part of the same Ready.
   */
  readonly #appliesUnstable: boolean
  /** The commit index that is on disk. Membership changes are not applied beyond it (rule D6). */
  #durableCommit: LogIndex = Number.POSITIVE_INFINITY
  /** The index of a membership change that is held back until its commit index is on disk. */
  #heldChange: LogIndex = Number.POSITIVE_INFINITY
  #applyingBytes = 0
  #isApplyPaused = false

  constructor(storage: LogReader, maxApplyBytes: number, appliesUnstable: boolean = true) {
    this.storage = storage
    this.#appliesUnstable = appliesUnstable
    this.#maxApplyBytes = maxApplyBytes
    const first = storage.firstIndex()
    this.unstable = new Unstable(storage.lastIndex() + 1)
    this.committed = first - 1
    this.applying = first - 1
    this.applied = first - 1
  }

  firstIndex(): LogIndex {
    return this.unstable.snapshot === undefined ? this.storage.firstIndex() : this.unstable.snapshot.index + 1
  }

  lastIndex(): LogIndex {
    return this.unstable.lastIndex() ?? this.storage.lastIndex()
  }

  lastId(): EntryId {
    const index = this.lastIndex()
    const term = this.term(index)
    assert(term !== undefined, `the last entry ${index} has no term`)
    return { index, term }
  }

  /** Returns the term at an index, or undefined if the entry is compacted or does not exist. */
  term(index: LogIndex): Term | undefined {
    const unstable = this.unstable.term(index)
    if (unstable !== undefined) return unstable
    if (index + 1 < this.firstIndex() || index >= this.unstable.offset) return undefined
    if (this.unstable.snapshot !== undefined) return undefined
    return this.storage.term(index)
  }

  /** The last entry known to be committed. */
  committedId(): EntryId {
    return { index: this.committed, term: this.term(this.committed) ?? 0 }
  }

  matches(id: EntryId): boolean {
    return this.term(id.index) === id.term
  }

  /** Whether a log that ends at `id` is at least as up to date as this one (rule V3). Terms are compared first. */
  isUpToDate(id: EntryId): boolean {
    const last = this.lastId()
    return id.term > last.term || (id.term === last.term && id.index >= last.index)
  }

  /**
   * Appends `entries` if the log contains `previous`. Matching entries are kept. The first conflicting entry and all
   * later ones are replaced.
   *
   * @returns the last index known to agree with the sender; undefined when `previous` does not match
   */
  maybeAppend(
    previous: EntryId,
    entries: readonly Entry[],
    options: { readonly commit: LogIndex; readonly conflict: LogIndex },
  ): LogIndex | undefined {
    if (!this.matches(previous)) return undefined
    const lastNew = previous.index + entries.length
    if (options.conflict !== 0) {
      assert(options.conflict > this.committed, `entry ${options.conflict} conflicts with committed ${this.committed}`)
      this.append(entries.slice(options.conflict - previous.index - 1))
    }
    this.commitTo(Math.min(options.commit, lastNew))
    return lastNew
  }

  append(entries: readonly Entry[]): LogIndex {
    const first = entries[0]
    if (first === undefined) return this.lastIndex()
    assert(first.index - 1 >= this.committed, `append at ${first.index} below committed ${this.committed}`)
    this.unstable.truncateAndAppend(entries)
    return this.lastIndex()
  }

  /** Returns the index of the first entry that is missing from this log or has a different term, or 0 if all match. */
  findConflict(entries: readonly Entry[]): LogIndex {
    for (const entry of entries) if (!this.matches(entry)) return entry.index
    return 0
  }

  /**
   * Finds the last index at or below `index` whose term is at most `term`, where the logs could still match. One round
   * trip thus skips a whole conflicting term. The term is 0 if the entry is compacted.
   */
  findConflictByTerm(index: LogIndex, term: Term): EntryId {
    for (let at = index; at > 0; at--) {
      const ours = this.term(at)
      if (ours === undefined) return { index: at, term: 0 }
      if (ours <= term) return { index: at, term: ours }
    }
    return { index: 0, term: 0 }
  }

  commitTo(index: LogIndex): void {
    if (index <= this.committed) return
    assert(index <= this.lastIndex(), `commit ${index} beyond the last entry ${this.lastIndex()}: was the log damaged?`)
    this.committed = index
  }

  appliedTo(index: LogIndex, bytes: number): void {
    assert(
      index <= this.committed && index >= this.applied,
      `applied ${index} not in ${this.applied}..${this.committed}`,
    )
    this.applied = index
    this.applying = Math.max(this.applying, index)
    this.#applyingBytes = Math.max(0, this.#applyingBytes - bytes)
    this.#isApplyPaused = this.#applyingBytes >= this.#maxApplyBytes
  }

  acceptApplying(index: LogIndex, bytes: number): void {
    assert(index <= this.committed, `applying ${index} beyond committed ${this.committed}`)
    this.applying = index
    this.#applyingBytes += bytes
    this.#isApplyPaused = this.#applyingBytes >= this.#maxApplyBytes || index < this.#appliableIndex
  }

  hasNextCommitted(): boolean {
    if (this.#isApplyPaused || this.unstable.snapshot !== undefined) return false
    return this.#appliableIndex > this.applying
  }

  get #appliableIndex(): LogIndex {
    return this.#appliesUnstable
      ? this.committed
      : Math.min(this.committed, this.unstable.offset - 1, this.#heldChange - 1)
  }

  /** Makes membership changes wait until their commit index is durable. */
  waitForDurableCommits(durable: LogIndex): void {
    this.#durableCommit = durable
  }

  /** Returns the position of the first membership change in `committed` that must wait, or -1. */
  findWaitingChange(committed: readonly Entry[]): number {
    return committed.findIndex(entry => entry.kind === 'confChange' && entry.index > this.#durableCommit)
  }

  /** Holds back the next waiting membership change and all later entries until `commitIsDurable` is called. */
  holdWaitingChange(): void {
    const committed = this.nextCommitted()
    this.#heldChange = committed[this.findWaitingChange(committed)]?.index ?? this.#heldChange
  }

  commitIsDurable(commit: LogIndex): void {
    this.#durableCommit = Math.max(this.#durableCommit, commit)
    if (this.#heldChange <= commit) this.#heldChange = Number.POSITIVE_INFINITY
  }

  /** Returns the next committed entries to apply, up to `maxApplyBytes`. A pending snapshot must be applied first. */
  nextCommitted(): readonly Entry[] {
    if (!this.hasNextCommitted()) return []
    const room = this.#maxApplyBytes - this.#applyingBytes
    const entries = this.slice(this.applying + 1, this.#appliableIndex + 1, room)
    assert(entries !== undefined, `committed entries after ${this.applying} are compacted`)
    return entries
  }

  /** Returns the entries starting at `from`, or undefined if they are compacted. */
  entriesFrom(from: LogIndex, maxBytes: number): readonly Entry[] | undefined {
    return from > this.lastIndex() ? [] : this.slice(from, this.lastIndex() + 1, maxBytes)
  }

  /**
   * Returns the entries in `[from, to)`, up to `maxBytes` but at least one. Returns undefined if they are compacted.
   */
  slice(from: LogIndex, to: LogIndex, maxBytes: number): readonly Entry[] | undefined {
    if (from < this.firstIndex()) return undefined
    assert(to <= this.lastIndex() + 1, `slice to ${to} beyond the last entry ${this.lastIndex()}`)
    if (from >= to) return []
    const offset = this.unstable.offset
    if (from >= offset) return this.unstable.slice(from, to, maxBytes)
    const until = Math.min(to, offset)
    const stable = this.storage.entries(from, until, maxBytes)
    if (stable === undefined || until === to || stable.length < until - from) return stable
    if (maxBytes === Number.POSITIVE_INFINITY) return stable.concat(this.unstable.slice(offset, to))
    const bytes = entriesBytes(stable)
    if (bytes >= maxBytes) return stable
    const rest = this.unstable.slice(offset, to, maxBytes - bytes)
    return bytes + entriesBytes(rest.slice(0, 1)) > maxBytes ? stable : [...stable, ...rest]
  }

  /** Whether there is a membership change in `(after, through]`, as far as the log can be read. */
  hasConfChange(after: LogIndex, through: LogIndex): boolean {
    for (let from = after + 1; from <= through;) {
      const page = this.slice(from, through + 1, this.#maxApplyBytes)
      if (page === undefined || page.length === 0) return false
      if (page.some(entry => entry.kind === 'confChange')) return true
      from += page.length
    }
    return false
  }

  snapshot(): Snapshot | undefined {
    return this.unstable.snapshot ?? this.storage.snapshot()
  }

  /** Replaces the log with a snapshot from the leader (rule S3). */
  restore(snapshot: Snapshot): void {
    this.committed = snapshot.index
    this.unstable.restore(snapshot)
  }
}
