import { type Claim, type Member, supersedes } from './member.ts'
import type { RowPosition } from './rows/row-types.ts'

/**
 * The correctness rules of gossip, each as a small pure function. They are separate from the state machine so that each
 * can be read and tested alone, and so that the simulator can replace it with a planted bug.
 */
export interface Rules {
  /** M1: whether a claim supersedes the known state of a member. */
  isNews(claim: Claim, known: Member): boolean
  /** M3: a member refutes false claims about itself. */
  refutes(): boolean
  /**
   * M5: if a peer's full member list reports a member as dead, that member is only marked as suspect here, so that it
   * can still refute the claim.
   */
  stateBySync(claim: Claim): Claim['state']
  /** P2: whether indirect probes are tried before a member is suspected. */
  asksOthers(): boolean
  /** H3: time in which this process was paused does not count toward other members' timeouts. */
  forgivesOwnAbsence(): boolean
  /**
   * S2: whether seed addresses and members that were declared dead are contacted periodically, to recover from a
   * network partition.
   */
  heals(): boolean
  /** R4: a delta applies only if it leaves no gap in the versions. */
  connects(delta: { readonly base: number }, known: RowPosition): boolean
  /**
   * R2: whether row position `a` is later than `b`. A higher generation is later even if its version number is lower.
   */
  isLater(a: RowPosition, b: RowPosition): boolean
  /**
   * R3: whether a restarted member gives its published state (row) a higher generation number than its peers have seen,
   * so that it replaces their old copies.
   */
  goesAboveEarlierLife(): boolean
  /** B1: an update is sent only a limited number of times. */
  sendsLimited(): boolean
}

/** The correct rules, which production uses. */
export const RULES: Rules = {
  isNews: supersedes,
  refutes: () => true,
  stateBySync: claim => (claim.state === 'dead' ? 'suspect' : claim.state),
  asksOthers: () => true,
  forgivesOwnAbsence: () => true,
  heals: () => true,
  connects: (delta, known) => delta.base <= known.version,
  isLater: (a, b) => a.generation > b.generation || (a.generation === b.generation && a.version > b.version),
  goesAboveEarlierLife: () => true,
  sendsLimited: () => true,
}
