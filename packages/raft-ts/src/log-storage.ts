import type { Term } from '@waiter/base'
import type { ConfState, Entry, HardState, LogIndex, Snapshot } from './types.ts'

/**
 * The core's synchronous view of the durable log. A driver keeps the tail since the last compaction in memory, and
 * writes it to disk itself. The core sees only the entries that the driver has reported as durable.
 */
export interface LogReader {
  /** The state of a starting node: its hard state and the configuration as of its last applied entry or snapshot. */
  initialState(): { readonly hardState: HardState; readonly conf: ConfState }
  /** Index of the first entry that can still be read: one after the last compacted. */
  firstIndex(): LogIndex
  /** The index of the last entry, or `firstIndex() - 1` if the log is empty. */
  lastIndex(): LogIndex
  /** Returns the term at an index in `[firstIndex - 1, lastIndex]`, or undefined for other indexes. */
  term(index: LogIndex): Term | undefined
  /**
   * Returns the entries in `[from, to)`, up to `maxBytes` but at least one. Returns undefined if `from` is compacted.
   */
  entries(from: LogIndex, to: LogIndex, maxBytes: number): readonly Entry[] | undefined
  /**
   * Returns the newest snapshot, or undefined if none is available yet. In that case, a leader that needs one for a
   * follower asks again later.
   */
  snapshot(): Snapshot | undefined
}
