import type { MemberId } from '../member.ts'

/** A row entry on the wire. An entry without a value is a deletion. */
export interface WireEntry {
  readonly key: string
  readonly value: string | undefined
  readonly version: number
  /** The remaining TTL. Durations are sent instead of timestamps, because members share no clock. */
  readonly ttlMs: number | undefined
}

/** A row entry as returned to callers. */
export interface RowEntry {
  readonly key: string
  readonly value: string
  /** The remaining TTL, or `Infinity` if the entry does not expire. */
  readonly ttlMs: number
}

/**
 * R4: the changes of a member's published state (row) since version `base`. With `base` 0 the delta holds the whole
 * row, and replaces the receiver's copy.
 */
export interface RowDelta {
  readonly owner: MemberId
  readonly generation: number
  readonly base: number
  readonly version: number
  /**
   * If this delta carries the whole row: the oldest version from which the receiver can compute deltas for its own
   * peers.
   */
  readonly floor: number
  readonly entries: readonly WireEntry[]
}

/** The known generation and version of a row. */
export interface RowPosition {
  readonly generation: number
  readonly version: number
}

/** For each member, the generation and version of its published state (row) that the sender of the digest has. */
export type Digest = ReadonlyMap<MemberId, RowPosition>

/** The result of merging a delta. */
export type MergeOutcome = 'applied' | 'stale' | 'gap' | 'refused'
