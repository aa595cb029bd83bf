import type { GossipStatus, Member, MemberId, MemberState, RowEntry } from '@waiter/gossip'

/** The gossip state machine's status, plus the counters of the code that connects it to the network and timers. */
export interface GossipMemberStatus extends GossipStatus {
  readonly packetsSent: number
  readonly packetsReceived: number
  readonly bytesSent: number
  readonly bytesReceived: number
  readonly packetsRefused: Readonly<Record<string, number>>
  readonly streams: number
  readonly streamFailures: number
  readonly strangers: number
  readonly loopDelayP99Ms: number
}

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
  status(): GossipMemberStatus
}

/** A change of a gossip member's state, such as joining, leaving or being suspected. */
export interface MemberChange {
  readonly id: MemberId
  readonly state: MemberState | 'reaped'
  readonly previous: MemberState | undefined
}
