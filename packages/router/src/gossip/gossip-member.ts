import type { Member, MemberId, RowEntry } from '@waiter/gossip'
import type { GossipNodeStatus } from '@waiter/gossip/node'

/** This router's membership in the gossip group. */
export interface GossipMember {
  readonly id: MemberId
  readonly address: string
  /** All other members, including the recently dead. */
  members(): readonly Member[]
  /** Returns a member's entries whose keys begin with `prefix`. The member may be this router. */
  entries(id: MemberId, prefix: string): readonly RowEntry[]
  /** Publishes an entry. Returns false, and publishes nothing, if it exceeds a limit. */
  set(key: string, value: string, ttlMs?: number): boolean
  delete(key: string): void
  setSeeds(seeds: readonly string[]): void
  status(): GossipNodeStatus
}
