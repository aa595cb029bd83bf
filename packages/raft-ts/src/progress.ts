import { Inflights } from './inflights.ts'
import type { LogIndex } from './types.ts'

/**
 * How the leader replicates to a follower: `probe` finds where the logs match, `replicate` streams, `snapshot` waits.
 */
export type ProgressState = 'probe' | 'replicate' | 'snapshot'

/** The initial values of a Progress. */
export interface ProgressOptions {
  readonly match: LogIndex
  readonly next: LogIndex
  readonly isLearner: boolean
  readonly isRecentlyActive: boolean
  readonly maxInflightMessages: number
  readonly maxInflightBytes: number
}

/**
 * The leader's view of one follower's log. `match` is the highest index known to be replicated, and `next` is the next
 * index to send. `match < next` always holds (rule P1).
 *
 * ```
 *            ack                    log compacted
 *   probe ─────────▶ replicate ──────────────────▶ snapshot
 *     ▲  ◀─────────    │   reject, unreachable        │
 *     └──────────────────────────────────────────────-┘  snapshot delivered or failed
 * ```
 */
export class Progress {
  match: LogIndex
  next: LogIndex
  state: ProgressState = 'probe'
  pendingSnapshot: LogIndex = 0
  /** Whether the follower has sent a message since the last quorum check. */
  isRecentlyActive: boolean
  isLearner: boolean
  readonly inflights: Inflights
  /** The highest commit index sent to this follower, to avoid sending it twice. */
  #sentCommit: LogIndex = 0
  #isFlowPaused = false

  constructor(options: ProgressOptions) {
    this.match = options.match
    this.next = options.next
    this.isLearner = options.isLearner
    this.isRecentlyActive = options.isRecentlyActive
    this.inflights = new Inflights(options.maxInflightMessages, options.maxInflightBytes)
  }

  /** True when no further entries may be sent until the follower responds. */
  get isPaused(): boolean {
    return this.state === 'snapshot' || this.#isFlowPaused
  }

  becomeProbe(): void {
    const pending = this.state === 'snapshot' ? this.pendingSnapshot : 0
    this.#reset('probe')
    this.next = Math.max(this.match, pending) + 1
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1)
  }

  becomeReplicate(): void {
    this.#reset('replicate')
    this.next = this.match + 1
  }

  becomeSnapshot(index: LogIndex): void {
    this.#reset('snapshot')
    this.pendingSnapshot = index
    this.next = index + 1
    this.#sentCommit = index
  }

  /**
   * Records that entries were sent to the follower. In the `replicate` state, `next` advances immediately. In the
   * `probe` state, sending pauses until the follower responds (rule P2).
   */
  sentEntries(count: number, bytes: number): void {
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next += count
        this.inflights.add(this.next - 1, bytes)
      }
      this.#isFlowPaused = this.inflights.isFull
    } else if (count > 0) this.#isFlowPaused = true
  }

  sentCommit(index: LogIndex): void {
    this.#sentCommit = index
  }

  /** True if sending `index` lets the follower commit more than before. */
  canBumpCommit(index: LogIndex): boolean {
    return index > this.#sentCommit && this.#sentCommit < this.next - 1
  }

  /** @returns false for a stale response */
  maybeUpdate(index: LogIndex): boolean {
    if (index <= this.match) return false
    this.match = index
    this.next = Math.max(this.next, index + 1)
    this.#isFlowPaused = false
    return true
  }

  /**
   * Handles the rejection of the entries after `rejected`. `hint` is where the logs could match (rule P3).
   *
   * @returns false for a stale response, which changes nothing
   */
  maybeDecrease(rejected: LogIndex, hint: LogIndex): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false
      this.next = this.match + 1
    } else {
      if (this.next - 1 !== rejected) return false
      this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1)
      this.#isFlowPaused = false
    }
    this.#sentCommit = Math.min(this.#sentCommit, this.next - 1)
    return true
  }

  pauseFlow(): void {
    this.#isFlowPaused = true
  }

  resumeFlow(): void {
    this.#isFlowPaused = false
  }

  #reset(state: ProgressState): void {
    this.#isFlowPaused = false
    this.pendingSnapshot = 0
    this.state = state
    this.inflights.reset()
  }
}
