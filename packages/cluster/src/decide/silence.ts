import type { Millis } from '@waiter/base'
import type { NodeId, ProgressStatus } from 'raft-ts'

/** Tracks how long each member has been unreachable, counting from this leader's election at the earliest. */
export class Silence {
  readonly #activeAtMs = new Map<NodeId, Millis>()
  #sinceMs: Millis = 0

  /** Starts counting when this node becomes the leader. */
  begin(nowMs: Millis): void {
    this.#activeAtMs.clear()
    this.#sinceMs = nowMs
  }

  /**
   * Records which members have recently responded to the leader. Call it often, because Raft clears its
   * `isRecentlyActive` flags every half second.
   */
  note(nowMs: Millis, progress: readonly Pick<ProgressStatus, 'id' | 'isRecentlyActive'>[]): void {
    const ids = new Set(progress.map(({ id }) => id))
    for (const id of this.#activeAtMs.keys()) if (!ids.has(id)) this.#activeAtMs.delete(id)
    for (const { id, isRecentlyActive } of progress)
      if (isRecentlyActive || !this.#activeAtMs.has(id)) this.#activeAtMs.set(id, nowMs)
  }

  /** Returns how long a member has been unreachable, or 0 for an unknown member. */
  ofMember(id: NodeId, nowMs: Millis): number {
    const activeAtMs = this.#activeAtMs.get(id)
    return activeAtMs === undefined ? 0 : Math.max(0, nowMs - Math.max(activeAtMs, this.#sinceMs))
  }
}
