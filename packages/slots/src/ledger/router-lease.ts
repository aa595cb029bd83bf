import type { InstanceId, RouterId } from '@waiter/base'
import type { AssignedInstance } from '../slot.ts'
import type { RouterAssignment, RouterBelief } from './ledger-types.ts'
import { isEqual, leastOf, mostOf, NOTHING, positive, type Shares } from './shares.ts'

interface SentShares {
  readonly version: number
  readonly shares: Shares
}

/** Most leases are acknowledged, and there are very many. */
const NONE_SENT: readonly SentShares[] = []

/**
 * What one router may believe it has. It may be working from any version between the last one it acknowledged and the
 * last one sent, so it *holds*, of each instance, the most that any of these gives, or more if more is in use.
 */
export class RouterLease {
  readonly routerId: RouterId
  /** It is to be assigned nothing, and to be forgotten once it has let go. */
  isLeaving = false
  /** It is to be left out, and gets nothing any more. */
  isDraining = false
  demand = 0
  /** The most that it demanded lately: what its share is measured by, so that shares do not follow every request. */
  lastingDemand = 0
  #peakDemand = 0
  /** All of the last round it waited, had no slot, and began nothing: its peers lend it none. */
  isStarved = false
  #begun = 0
  #begunBefore = 0
  #hasFared = true
  /** What it is to have in the end, and the sum of that. */
  target: Shares = NOTHING
  targetTotal = 0
  /** What it demanded lately when slots were shared out last. */
  sharedByDemand = -1
  /** The instances on which others must release slots before it reaches its target. Undefined if not computed yet. */
  waitsFor: readonly InstanceId[] | undefined
  inUse: Shares = NOTHING
  ackedVersion = 0
  /** The last assignment. Its instances are undefined if none was sent since the router joined. */
  sentVersion = 0
  sentInstances: readonly AssignedInstance[] | undefined
  #acked: Shares = NOTHING
  /** What it said it has, until it works from something newer. */
  #believed: Shares = NOTHING
  #unacked: readonly SentShares[] = NONE_SENT
  #held: Shares = NOTHING

  constructor(routerId: RouterId) {
    this.routerId = routerId
  }

  /** Requests in flight and waiting there, now; and how many have ever begun. */
  noteDemand(demand: number, begun: number): void {
    this.demand = demand
    this.#begun = begun
    if (demand === 0) this.#hasFared = true
    this.#peakDemand = Math.max(this.#peakDemand, demand)
    this.lastingDemand = Math.max(this.lastingDemand, demand)
  }

  /** A request is about to be reported. It counts until the end of the next turn. */
  expectDemand(): void {
    this.#peakDemand = Math.max(this.#peakDemand, 1)
    this.lastingDemand = Math.max(this.lastingDemand, 1)
  }

  /** A turn is over: what was demanded before it counts half. */
  endTurn(): void {
    this.lastingDemand = Math.max(this.#peakDemand, this.lastingDemand >> 1)
    this.#peakDemand = this.demand
  }

  /** Several turns are over. A router that was starved in all of them comes first in the next. */
  endRound(): void {
    this.isStarved = !this.#hasFared && this.targetTotal === 0 && this.#begun === this.#begunBefore
    this.#begunBefore = this.#begun
    this.#hasFared = this.demand === 0
  }

  get unackedCount(): number {
    return this.#unacked.length
  }

  get held(): Shares {
    return this.#held
  }

  /** What the last version sent (or believed) gives. */
  get lastShares(): Shares {
    return this.#unacked.at(-1)?.shares ?? this.#acked
  }

  /** It has slots, or is about to. */
  get isHolder(): boolean {
    return this.targetTotal > 0 || this.lastShares.size > 0
  }

  /** May it have more now that less is held of these? */
  waitsForAnyOf(freed: ReadonlySet<InstanceId>): boolean {
    return this.waitsFor === undefined || this.waitsFor.some(instanceId => freed.has(instanceId))
  }

  /** @param isTrusted no other router can hold the slots that it reports; otherwise it owns only what it was given */
  applyBelief(belief: RouterBelief | undefined, isTrusted: boolean): void {
    this.isLeaving = false
    const believed = positive(belief?.slotsByInstance ?? NOTHING)
    const given = isTrusted ? believed : this.#given()
    this.#acked = isTrusted ? believed : leastOf(believed, given)
    this.#believed = isEqual(this.#acked, believed) ? NOTHING : believed
    this.#unacked = NONE_SENT
    this.ackedVersion = 0
    this.sentVersion = 0
    this.sentInstances = undefined
    this.aim(this.#acked)
    this.inUse = positive(belief?.inUseByInstance ?? NOTHING)
    this.#settle()
  }

  aim(target: Shares): void {
    this.target = target
    this.targetTotal = 0
    for (const slots of target.values()) this.targetTotal += slots
  }

  /** @param known what the assignment gives, if the caller has that already */
  send(assignment: RouterAssignment, known?: Shares): void {
    const shares = known ?? sharesOf(assignment.instances)
    this.sentVersion = assignment.version
    this.sentInstances = assignment.instances
    const sent = { version: assignment.version, shares }
    this.#unacked = this.#unacked === NONE_SENT ? [sent] : [...this.#unacked, sent]
    this.#held = mostOf(shares, this.#held)
  }

  /** False when this version was never sent, is older than one acknowledged before, or nothing is new. */
  acknowledge(version: number, inUse: Shares): boolean {
    const isNews = version !== this.ackedVersion
    if (isNews) {
      const index = this.#unacked.findIndex(sent => sent.version === version)
      if (index < 0) return false
      this.#acked = this.#unacked[index]!.shares
      this.#believed = NOTHING
      this.ackedVersion = version
      this.#unacked = index + 1 === this.#unacked.length ? NONE_SENT : this.#unacked.slice(index + 1)
    } else if (isEqual(this.inUse, inUse)) return false
    this.noteUse(inUse)
    return true
  }

  /** Requests in flight there, whatever version it works from. */
  noteUse(inUse: Shares): void {
    this.inUse = positive(inUse)
    this.#settle()
  }

  /** It has acknowledged an empty assignment, and uses no slot. */
  get hasLetGo(): boolean {
    return this.isLeaving && this.#held.size === 0 && this.#unacked.length === 0
  }

  /** The most that the versions give from which it may be working. */
  #given(): Shares {
    let given = this.#acked
    for (const { shares } of this.#unacked) given = mostOf(given, shares)
    return given
  }

  #settle(): void {
    this.#held = mostOf(mostOf(this.#given(), this.#believed), this.inUse)
  }
}

function sharesOf(instances: readonly AssignedInstance[]): Shares {
  return instances.length === 0 ? NOTHING : new Map(instances.map(({ instanceId, slots }) => [instanceId, slots]))
}
