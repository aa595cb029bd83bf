/** A member's id: a printable name of at most 128 characters, unique in its cluster. */
export type MemberId = string

/** A member's address for packets and streams: `host:port`, with IPv6 hosts in brackets. */
export type Address = string

/** The state of a member in the local view. */
export type MemberState = 'alive' | 'suspect' | 'dead' | 'left'

/** A membership update: one member's assertion about the state of another member, or of itself. */
export interface Claim {
  readonly id: MemberId
  readonly address: Address
  readonly incarnation: number
  readonly state: MemberState
  /**
   * The member that made the claim. If several different members suspect the same member, it is declared dead sooner
   * (F2).
   */
  readonly from: MemberId
}

/** The local view of another member. */
export interface Member extends Omit<Claim, 'from'> {
  readonly sinceMs: number
}

/** A member appeared, changed its state, or was forgotten (`reaped`). */
export interface MemberChange {
  readonly id: MemberId
  readonly state: MemberState | 'reaped'
  readonly previous: MemberState | undefined
}

/** The precedence of states. For the same incarnation, the higher rank wins (M1). */
const RANKS: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 }

/** M1: whether a claim supersedes the known state. */
export function supersedes(
  claim: Pick<Claim, 'incarnation' | 'state'>,
  known: Pick<Claim, 'incarnation' | 'state'>,
): boolean {
  if (claim.incarnation !== known.incarnation) return claim.incarnation > known.incarnation
  return RANKS[claim.state] > RANKS[known.state]
}

/** Whether a member still counts as part of the group. A suspect does until it is declared dead. */
export function isPresent(state: MemberState): boolean {
  return state === 'alive' || state === 'suspect'
}
