import {
  assert,
  type InstanceId,
  NO_ENTRIES,
  NO_MEMBERS,
  type RouterId,
  withEntry,
  withMember,
  withoutEntry,
  withoutMember,
} from '@waiter/base'
import type { AssignedInstance } from '../slot.ts'
import { AbsentRouters } from './absent-routers.ts'
import { EVERYBODY_MAX } from './choose-homes.ts'
import { dealOut } from './deal-out.ts'
import { distribute, followDemand } from './distribute.ts'
import type { ExpectedRouters } from './expected-routers.ts'
import { HeldSlots } from './held-slots.ts'
import { isMoveDue, LARGE_CROWD } from './is-move-due.ts'
import type { LedgerInstance, ReportedSlots, RouterAssignment } from './ledger-types.ts'
import { RouterLease } from './router-lease.ts'
import { areSameInstances, isSameInstance } from './same-instances.ts'
import { covers, NOTHING, only, type Shares } from './shares.ts'

/**
 * A router that has demand but starts no request for this many rebalancing turns (about a second each) evidently cannot
 * borrow, so it gets its own slot.
 */
const TURNS_PER_ROUND = 10

const NO_INSTANCES: readonly LedgerInstance[] = []
const NOBODY: readonly RouterId[] = []
const NO_ASSIGNMENTS: readonly RouterAssignment[] = []

/** Up to this many new slots are assigned one by one. More slots, or the first instances, cause a full distribution. */
const DEALT_SLOTS_MAX = 64
/**
 * With many routers, up to this fraction of a service's instances may be removed without redistributing the slots of
 * the remaining ones.
 */
const FEW_GONE_SHARE = 0.1

/** A router with this many unacknowledged versions gets the next one only after an acknowledgement. */
const UNACKED_VERSIONS_MAX = 8

/**
 * Leases the slots of one service's instances to routers, inside the leader (rules L1 to L13). Only routers that have
 * joined (`routerJoined`) are tracked and get slots.
 *
 * An instance is never oversubscribed: whatever messages are in flight, the slots that live routers may consider
 * theirs, and the requests that they run there, never exceed its slots. A slot moves in two steps. It is removed from
 * the old router's assignment, and added to the new router's only after the old router has acknowledged *and* uses no
 * more slots than it has left.
 *
 * Events only update the state. `rebalance` decides, and returns the assignments to send. Call it after a batch of
 * events.
 */
export class SlotLedger {
  readonly #leases: Map<RouterId, RouterLease> = new Map()
  readonly #held = new HeldSlots()
  #instances: ReadonlyMap<InstanceId, LedgerInstance> = NO_ENTRIES
  #slots = 0
  #version = 0
  #turn = 0
  #round = 0
  #isTargetStale = true
  /** Instances that were added without any other change. Their slots go to the neediest routers, and no others move. */
  #added: readonly LedgerInstance[] = NO_INSTANCES
  /** True if the targets match the demand, so that another rebalance would change nothing. */
  #isAtRest = false
  /**
   * The routers that are due for a new slot assignment. They may have to wait until another router has released slots.
   */
  #lacking: ReadonlySet<RouterLease> = NO_MEMBERS
  /** True if routers that are short of slots may be able to get them now. */
  #isSendDue = true
  /** True if a router was newly added to those with a pending assignment (`#lacking`). */
  #isAnyNew = false
  #holdersRevision = 0
  /** The leases sorted by router id. Undefined after the set of routers has changed. */
  #sorted: readonly RouterLease[] | undefined
  #isAnybodyLeaving = false
  readonly #absent: AbsentRouters

  /** @param expected the routers that have not attached yet; omit it if none of them can know this service */
  constructor(expected?: ExpectedRouters) {
    this.#absent = new AbsentRouters(expected)
  }

  /** The only instance, if it has only one slot. */
  get sole(): LedgerInstance | undefined {
    return this.#slots === 1 && this.#instances.size === 1 ? this.#instances.values().next().value : undefined
  }

  /**
   * Sets the list of instances whose slots are distributed to routers. Routers lose their slots on all other instances.
   */
  setInstances(instances: readonly LedgerInstance[]): void {
    const countBefore = this.#instances.size
    this.#slots = instances.reduce((sum, { slots }) => sum + slots, 0)
    const added: LedgerInstance[] = []
    const others: LedgerInstance[] = []
    let addedSlots = 0
    for (const instance of instances) {
      const former = this.#instances.get(instance.instanceId)
      if (former === instance) continue
      this.#instances = withEntry(this.#instances, instance.instanceId, instance)
      if (former === undefined) {
        this.#absent.noteInstance(instance)
        added.push(instance)
        addedSlots += instance.slots
      } else if (!isSameInstance(former, instance)) others.push(instance)
    }
    const gone = this.#instances.size > instances.length ? this.#keepOnly(new Set(instances)) : []
    const isFewGone =
      gone.length === 0 || (this.#leases.size > LARGE_CROWD && gone.length <= countBefore * FEW_GONE_SHARE)
    if (others.length === 0 && isFewGone && countBefore > 0 && addedSlots <= DEALT_SLOTS_MAX) this.#adjust(added, gone)
    else this.#isTargetStale = true
    this.#isTargetStale ||= !this.#absent.isEmpty
    if (others.length === 0) return
    for (const lease of this.#leases.values())
      if (others.some(({ instanceId }) => lease.target.has(instanceId))) this.#want(lease)
  }

  /** Drops all instances except `kept`. @returns the ids of the dropped instances */
  #keepOnly(kept: ReadonlySet<LedgerInstance>): readonly InstanceId[] {
    const gone = [...this.#instances.values()].filter(one => !kept.has(one)).map(({ instanceId }) => instanceId)
    for (const instanceId of gone) this.#instances = withoutEntry(this.#instances, instanceId)
    return gone
  }

  /** Applies a few added or removed instances without moving any other slots (rules D8 and D9). */
  #adjust(added: readonly LedgerInstance[], gone: readonly InstanceId[]): void {
    this.#added = this.#added.filter(({ instanceId }) => this.#instances.has(instanceId)).concat(added)
    if (gone.length === 0) return
    const isKept = (instanceId: InstanceId): boolean => this.#instances.has(instanceId)
    for (const lease of this.#sortedLeases()) this.#aim(lease, only(lease.target, isKept))
  }

  /** Returns the ledger's current object for an instance. Passing the same object to `setInstances` costs nothing. */
  find(instanceId: InstanceId): LedgerInstance | undefined {
    return this.#instances.get(instanceId)
  }

  /**
   * Records a router's outstanding requests, and how many have ever begun there on its own or borrowed slots. An
   * unknown router is ignored, because it may have died since.
   */
  setDemand(routerId: RouterId, demand: number, begun = 0): void {
    this.#leases.get(routerId)?.noteDemand(demand, begun)
  }

  /**
   * Counts one request for a router that has asked for the service, so that it gets a slot even if an instance is ready
   * before the router's first load report arrives.
   */
  expectDemand(routerId: RouterId): void {
    this.#leases.get(routerId)?.expectDemand()
  }

  /**
   * Adds a router that has joined or reattached, with the slots that it reports. Its next assignment is a full one,
   * even if it is empty. A router that returns after it was declared dead keeps only the slots that no other router has
   * received since.
   */
  routerJoined(routerId: RouterId, reported?: ReportedSlots): void {
    const known = this.#leases.get(routerId)
    const lease = known ?? new RouterLease(routerId)
    const isTrusted = this.#absent.isMissing(routerId)
    this.#leases.set(routerId, lease)
    const { held } = lease
    lease.applyReportedSlots(reported, isTrusted)
    if (isTrusted && reported !== undefined) this.#absent.noteReport(routerId, lease.lastShares)
    this.#absent.setSilent(lease, false)
    this.#held.recount(held, lease.held)
    this.#want(lease)
    this.#sorted = undefined
    this.#holdersRevision += 1
    // With many routers, a new router without slots can wait for the next regular rebalance.
    if (known === undefined && reported === undefined && this.#leases.size > EVERYBODY_MAX) this.#isAtRest = false
    else this.#isTargetStale = true
  }

  /** Returns true while a router takes part, including one that is leaving and has not released its slots. */
  has(routerId: RouterId): boolean {
    return this.#leases.has(routerId)
  }

  /**
   * Starts removing a router from this service (rule L12). The router gets an empty assignment. Once it has
   * acknowledged that assignment and uses no slot, `takeUnsubscribed` returns its id.
   */
  routerLeaving(routerId: RouterId): void {
    const lease = this.#leases.get(routerId)
    if (lease === undefined || lease.isLeaving) return
    lease.isLeaving = true
    this.#isAnybodyLeaving = true
    this.#isTargetStale = true
  }

  /** Cancels `routerLeaving`. */
  routerStays(routerId: RouterId): void {
    if (!this.#isAnybodyLeaving) return
    const lease = this.#leases.get(routerId)
    if (!lease?.isLeaving) return
    lease.isLeaving = false
    this.#isTargetStale = true
  }

  /** Removes and returns the leaving routers that have released all their slots. */
  takeUnsubscribed(): readonly RouterId[] {
    if (!this.#isAnybodyLeaving) return NOBODY
    this.#isAnybodyLeaving = false
    const left: RouterId[] = []
    for (const lease of this.#leases.values()) {
      if (lease.hasLetGo) left.push(lease.routerId)
      else this.#isAnybodyLeaving ||= lease.isLeaving
    }
    for (const routerId of left) this.#forget(routerId)
    return left
  }

  /** Drains a router: its slots move to others as its requests end. If all routers are draining, nothing changes. */
  routerDraining(routerId: RouterId): void {
    const lease = this.#leases.get(routerId)
    if (lease === undefined || lease.isDraining) return
    lease.isDraining = true
    this.#isTargetStale = true
  }

  /** Cancels `routerDraining`. */
  routerServing(routerId: RouterId): void {
    const lease = this.#leases.get(routerId)
    if (lease === undefined || !lease.isDraining) return
    lease.isDraining = false
    this.#isTargetStale = true
  }

  /** Notes that a router has no connection to the leader. Until it joins again, its slots do not change (rule L17). */
  routerSilent(routerId: RouterId): void {
    const lease = this.#leases.get(routerId)
    if (lease === undefined || this.#absent.isSilent(lease)) return
    this.#absent.setSilent(lease, true)
    this.#isTargetStale = true
    this.#isSendDue = true
  }

  /** Removes a dead router and frees its slots. */
  routerDead(routerId: RouterId): void {
    if (this.#forget(routerId)) this.#isTargetStale = true
  }

  /**
   * Records that a router uses this assignment version. A router that uses more than its share acknowledges the same
   * version again whenever its use of an instance falls.
   *
   * @param inUseByInstance its in-flight requests, counted when or after it applied the version
   * @returns false if the results of `rebalance`, `takeUnsubscribed` and `isReleased` are unchanged
   */
  ack(routerId: RouterId, version: number, inUseByInstance: Shares): boolean {
    const lease = this.#leases.get(routerId)
    if (lease === undefined) return false
    const { held, unackedCount } = lease
    if (!lease.acknowledge(version, inUseByInstance)) return false
    this.#held.recount(held, lease.held)
    if (unackedCount >= UNACKED_VERSIONS_MAX) this.#isSendDue = true
    // An acknowledgement can lead to new assignments only if the router has released slots that others want, or if its
    // own assignments were held back for lack of acknowledgements.
    return this.#isSendDue || lease.isLeaving || (!covers(lease.held, held) && this.#isFreedWanted())
  }

  /** Returns true if a router is waiting for slots, or if slots were released on an instance that is being removed. */
  #isFreedWanted(): boolean {
    if (this.#lacking.size > 0) return true
    for (const instanceId of this.#held.freed) if (!this.#instances.has(instanceId)) return true
    return false
  }

  /**
   * Records requests that a router runs without an assignment, on slots borrowed from a router that is gone (rule L13).
   * The router takes part from now on.
   */
  noteUse(routerId: RouterId, inUseByInstance: Shares): void {
    if (inUseByInstance.size === 0 && !this.#leases.has(routerId)) return
    if (!this.#leases.has(routerId)) this.routerJoined(routerId)
    const lease = this.#leases.get(routerId)!
    const { held } = lease
    lease.noteUse(inUseByInstance)
    this.#held.recount(held, lease.held)
    this.#isSendDue = true
  }

  /**
   * Adjusts the routers' shares to their demand.
   *
   * @param turn a counter that advances about once a second; demand moves slots only when it advances
   * @returns the assignments that changed, to be sent in this order
   */
  rebalance(turn: number): readonly RouterAssignment[] {
    const isAnyShort = turn !== this.#turn && this.#endTurn(turn)
    if (this.#absent.endWait()) {
      this.#isTargetStale = true
      this.#isSendDue = true
    }
    if (this.#isTargetStale || isAnyShort) this.#computeTargets()
    else if (this.#added.length > 0) this.#dealOutAdded()
    if (!this.#isSendDue && !this.#isAnyNew && this.#held.freed.size === 0) return NO_ASSIGNMENTS
    return this.#assignLacking()
  }

  #assignLacking(): readonly RouterAssignment[] {
    const changed: RouterAssignment[] = []
    const lacking = this.#lacking
    this.#lacking = NO_MEMBERS
    for (const lease of lacking) {
      const isDue =
        lease.unackedCount < UNACKED_VERSIONS_MAX && (this.#isSendDue || lease.waitsForAnyOf(this.#held.freed))
      const assignment = isDue ? this.#assign(lease) : undefined
      if (assignment !== undefined) changed.push(assignment)
      if (!isDue || lease.waitsFor !== undefined) this.#lacking = withMember(this.#lacking, lease)
    }
    this.#isSendDue = false
    this.#isAnyNew = false
    this.#held.clearFreed()
    return changed
  }

  /** False if periodic calls of `rebalance` would move no slot until something else changes (rule L15). */
  get needsTurns(): boolean {
    if (this.#isTargetStale || this.#added.length > 0) return true
    let isAnyFull = false
    let isAtRest = this.#isAtRest
    for (const { demand, lastingDemand, sharedByDemand, targetTotal, isStarved } of this.#leases.values()) {
      if (isStarved || lastingDemand !== demand || (demand > 0 && targetTotal === 0)) return true
      isAnyFull ||= demand >= targetTotal
      isAtRest &&= demand === sharedByDemand
    }
    return isAnyFull && !isAtRest
  }

  /** Changes whenever `holderIds` may have changed. */
  get holdersRevision(): number {
    return this.#holdersRevision
  }

  /** The possible lenders, sorted: routers that have slots, are about to, or have yet to report theirs. */
  get holderIds(): readonly RouterId[] {
    const holders: RouterId[] = []
    for (const lease of this.#sortedLeases())
      if (lease.isHolder || this.#absent.isMissing(lease.routerId)) holders.push(lease.routerId)
    return holders.length === 0 ? NOBODY : holders.slice()
  }

  /** Returns the routers that have slots of one instance or are about to, sorted. */
  holdersOf(instanceId: InstanceId): readonly RouterId[] {
    return this.#sortedLeases().flatMap(({ routerId, target }) => (target.has(instanceId) ? [routerId] : []))
  }

  /** Returns the last assignment sent to a router, or undefined if none was sent since it joined. */
  assignmentOf(routerId: RouterId): RouterAssignment | undefined {
    const lease = this.#leases.get(routerId)
    return lease?.sentInstances && { routerId, version: lease.sentVersion, instances: lease.sentInstances }
  }

  /** Returns true if the instance may be stopped: it is no longer assigned, and no live router can still send to it. */
  isReleased(instanceId: InstanceId): boolean {
    return !this.#instances.has(instanceId) && !this.#absent.isAnyMissing && this.heldSlots(instanceId) === 0
  }

  /** True if every router has acknowledged its latest assignment. */
  get isAcknowledged(): boolean {
    return !this.#absent.isAnyMissing && [...this.#leases.values()].every(({ unackedCount }) => unackedCount === 0)
  }

  /** Returns the slots of an instance that live routers may still consider theirs or are using. */
  heldSlots(instanceId: InstanceId): number {
    return this.#held.of(instanceId)
  }

  /** Returns the in-flight requests on an instance, as last reported by the routers. */
  inUse(instanceId: InstanceId): number {
    let inUse = 0
    for (const lease of this.#leases.values()) inUse += lease.inUse.get(instanceId) ?? 0
    return inUse
  }

  /** Returns the lease of each router, for inspection only. */
  leases(): readonly Readonly<RouterLease>[] {
    return [...this.#leases.values()]
  }

  /** Ends a rebalancing turn. @returns true if slots may now be moved to follow demand */
  #endTurn(turn: number): boolean {
    const lastTurn = this.#turn
    this.#turn = turn
    const round = Math.floor(turn / TURNS_PER_ROUND)
    const isRoundOver = round !== this.#round
    this.#round = round
    for (const lease of this.#sortedLeases()) {
      const wasStarved = lease.isStarved
      lease.endTurn()
      if (isRoundOver) lease.endRound()
      // Starved routers get slots in rotation, so rebalance even if nothing else has changed.
      if (lease.isStarved || wasStarved || lease.lastingDemand !== lease.sharedByDemand) this.#isAtRest = false
    }
    return !this.#isAtRest && isMoveDue(this.#sortedLeases(), lastTurn, turn)
  }

  #computeTargets(): void {
    const staying = this.#staying()
    const isAllShared =
      !this.#isTargetStale && staying.reduce((sum, lease) => sum + lease.targetTotal, 0) === this.#slots
    // Slots may have become available without being freed, for example by a higher level.
    this.#isSendDue ||= !this.#absent.isEmpty
    const targets = isAllShared ? followDemand(staying, this.#round) : this.#distribute(staying)
    this.#isTargetStale = false
    this.#added = NO_INSTANCES
    this.#isAtRest = true
    let at = 0
    for (const lease of this.#sortedLeases()) {
      lease.sharedByDemand = lease.lastingDemand
      this.#aim(lease, lease === staying[at] ? targets[at++]! : this.#keptBy(lease))
    }
  }

  /** Returns the slots of a router that takes no part in the distribution. Only a silent one has any. */
  #keptBy(lease: RouterLease): Shares {
    if (!this.#absent.isSilent(lease) || lease.isLeaving) return NOTHING
    return only(lease.lastShares, instanceId => this.#instances.has(instanceId))
  }

  #distribute(staying: readonly RouterLease[]): readonly Shares[] {
    if (this.#instances.size === 0) return staying.map(() => NOTHING)
    const all = [...this.#instances.values()]
    const targets = distribute({
      instances: this.#absent.isEmpty ? all : all.map(one => ({ ...one, slots: this.#absent.leftOf(one) })),
      routers: staying,
      turn: this.#round,
    })
    return [...targets.values()]
  }

  #sortedLeases(): readonly RouterLease[] {
    this.#sorted ??= [...this.#leases.values()].sort((a, b) => (a.routerId < b.routerId ? -1 : 1))
    return this.#sorted
  }

  /** Returns the routers among which slots are distributed. */
  #staying(): readonly RouterLease[] {
    const all = this.#sortedLeases()
    if (this.#absent.isEmpty && !all.some(lease => lease.isLeaving || lease.isDraining)) return all
    const present = all.filter(lease => !lease.isLeaving && !this.#absent.isSilent(lease))
    const serving = present.filter(lease => !lease.isDraining)
    return serving.length > 0 ? serving : present
  }

  #dealOutAdded(): void {
    // Only the new slots are assigned here, so let the next rebalancing turn check for routers that are far from their
    // share.
    this.#isAtRest = false
    for (const [lease, target] of dealOut(this.#added, this.#staying())) this.#aim(lease, target)
    this.#added = NO_INSTANCES
  }

  #aim(lease: RouterLease, target: Shares): void {
    if (target === lease.target) return
    this.#isAtRest = false
    const wasHolder = lease.isHolder
    lease.aim(target)
    if (lease.isHolder !== wasHolder) this.#holdersRevision += 1
    this.#want(lease)
  }

  /** Marks the router as due for a new assignment, which will give it as many of its target slots as are available. */
  #want(lease: RouterLease): void {
    lease.waitsFor = undefined
    this.#lacking = withMember(this.#lacking, lease)
    this.#isAnyNew = true
  }

  #forget(routerId: RouterId): boolean {
    const lease = this.#leases.get(routerId)
    if (lease === undefined) return false
    this.#lacking = withoutMember(this.#lacking, lease)
    this.#absent.setSilent(lease, false)
    this.#sorted = undefined
    this.#held.recount(lease.held, NOTHING)
    this.#holdersRevision += 1
    return this.#leases.delete(routerId)
  }

  /** Returns the slots of an instance that no router may consider its own. */
  #spareOf(instance: LedgerInstance): number {
    const { instanceId } = instance
    return this.#absent.leftOf(instance) - (this.heldSlots(instanceId) - this.#absent.heldOf(instanceId))
  }

  /** Sends the router its next assignment, if it differs from the last. */
  #assign(lease: RouterLease): RouterAssignment | undefined {
    const instances: AssignedInstance[] = []
    const missing: InstanceId[] = []
    for (const [instanceId, wanted] of lease.target) {
      const instance = this.#instances.get(instanceId)
      assert(instance !== undefined, 'only instances of the ledger are shared out')
      const held = lease.held.get(instanceId) ?? 0
      // `#spareOf` is negative while a lending router and its borrower both count the same request. That double count
      // must neither give this router more slots nor take away those that it was already assigned.
      const leased = lease.lastShares.get(instanceId) ?? 0
      const slots = Math.min(wanted, Math.max(leased, held + this.#spareOf(instance)))
      if (slots > 0) instances.push(slots === instance.slots ? instance : { ...instance, slots })
      if (slots < wanted) missing.push(instanceId)
    }
    // Copying drops the array's spare capacity, which matters because there are very many of these lists.
    lease.waitsFor = missing.length === 0 ? undefined : missing.slice()
    if (lease.sentInstances !== undefined && areSameInstances(lease.sentInstances, instances)) return undefined
    const { routerId, held, isHolder: wasHolder } = lease
    const sent = instances.length === 0 ? NO_INSTANCES : instances.slice()
    const assignment = { routerId, version: ++this.#version, instances: sent }
    lease.send(assignment, missing.length === 0 ? lease.target : undefined)
    this.#held.recount(held, lease.held)
    if (lease.isHolder !== wasHolder) this.#holdersRevision += 1
    return assignment
  }
}
