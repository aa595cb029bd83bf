/** The gossip settings, which should be the same on all members of a cluster. Times are in milliseconds. */
export interface GossipSettings {
  /** The interval between probes. It is multiplied by the local health score plus one. */
  readonly probeIntervalMs: number
  /**
   * The timeout of a direct probe, after which indirect probes start. It is multiplied by the local health score plus
   * one.
   */
  readonly probeTimeoutMs: number
  readonly indirectProbes: number
  /** Each update is sent `retransmitMultiplier × ⌈log10(n + 1)⌉` times. */
  readonly retransmitMultiplier: number
  /** The minimum suspicion timeout is `suspicionMultiplier × max(1, log10 n) × probeIntervalMs`. */
  readonly suspicionMultiplier: number
  /**
   * The maximum suspicion timeout, as a multiple of the minimum. It applies if no other member confirms the suspicion.
   */
  readonly suspicionMaxFactor: number
  readonly gossipIntervalMs: number
  readonly gossipFanOut: number
  /**
   * For this long after a member is declared dead, gossip is still sent to it, so that it can object if it is in fact
   * alive.
   */
  readonly gossipToDeadMs: number
  /** The interval of full state exchanges with a random member. It is scaled up in groups of more than 32 members. */
  readonly pushPullIntervalMs: number
  /** The interval at which about three members of the group try to reach a seed or a dead member. */
  readonly healIntervalMs: number
  /** How long a dead member stays in the member list before it is removed. */
  readonly reapAfterMs: number
  readonly awarenessMax: number
  /** If an input arrives this long after `tick` was due, this process is considered to have been paused (H3). */
  readonly stallMs: number
  /** The event loop delay that adds one point to the local health score. Each doubling adds another. */
  readonly loopDelayStepMs: number
  /** The size limit of a packet's body, without the driver's envelope. */
  readonly packetBytesMax: number
  readonly membersMax: number
  readonly rowIntervalMs: number
  /**
   * In a group of up to this many members, each member sends its published state (row) directly to all others. Larger
   * groups relay rows through random peers.
   */
  readonly fullMeshMax: number
  readonly rowFanOut: number
  readonly rowEntriesMax: number
  readonly rowBytesMax: number
  readonly keyBytesMax: number
  readonly valueBytesMax: number
  /**
   * How long the marker of a deleted entry (tombstone) is kept. It outlasts two periodic full state exchanges, so that
   * peers have time to learn of the deletion.
   */
  readonly tombstoneMs: number
}

/** The defaults for routers in one data center. A crash is usually detected in 2 to 3 seconds, and in at most 9. */
export const DEFAULT_SETTINGS: GossipSettings = {
  probeIntervalMs: 500,
  probeTimeoutMs: 200,
  indirectProbes: 3,
  retransmitMultiplier: 4,
  suspicionMultiplier: 3,
  suspicionMaxFactor: 6,
  gossipIntervalMs: 100,
  gossipFanOut: 3,
  gossipToDeadMs: 30_000,
  pushPullIntervalMs: 15_000,
  healIntervalMs: 10_000,
  reapAfterMs: 600_000,
  awarenessMax: 8,
  stallMs: 200,
  loopDelayStepMs: 100,
  packetBytesMax: 1181,
  membersMax: 1024,
  rowIntervalMs: 250,
  fullMeshMax: 20,
  rowFanOut: 3,
  rowEntriesMax: 20_000,
  rowBytesMax: 262_144,
  keyBytesMax: 256,
  valueBytesMax: 4096,
  tombstoneMs: 60_000,
}

/** B1: returns how often an update is sent in a group of this size. */
export function retransmitLimit(settings: GossipSettings, members: number): number {
  return settings.retransmitMultiplier * Math.ceil(Math.log10(members + 1))
}

/** F1: returns the minimum and maximum suspicion timeout for a group of this size. */
export function suspicionBounds(settings: GossipSettings, members: number): { minMs: number; maxMs: number } {
  const minMs = settings.suspicionMultiplier * Math.max(1, Math.log10(Math.max(1, members))) * settings.probeIntervalMs
  return { minMs, maxMs: minMs * settings.suspicionMaxFactor }
}

/** Above this many members, the interval of full exchanges grows with the logarithm of the group's size. */
const PUSH_PULL_SCALE_FROM = 32

/** D6: returns the interval of full exchanges for a group of this size. */
export function pushPullInterval(settings: GossipSettings, members: number): number {
  if (members <= PUSH_PULL_SCALE_FROM) return settings.pushPullIntervalMs
  return settings.pushPullIntervalMs * (Math.ceil(Math.log2(members) - Math.log2(PUSH_PULL_SCALE_FROM)) + 1)
}
