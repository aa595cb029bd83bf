import {
  type InstanceId,
  NO_ENTRIES,
  NO_MEMBERS,
  type Prng,
  withEntry,
  withMember,
  withoutEntry,
  withoutMember,
} from '@waiter/base'
import { type EjectionKind, InstanceEntry } from '../balancing/instance-entry.ts'
import type { Picker } from '../balancing/picker.ts'
import { type Balancing, compareByPreference, createPicker } from '../balancing/policies.ts'
import type { AssignedInstance, EjectionConfig } from '../slot.ts'
import { Advice, type EjectionReport } from './advice.ts'
import type { BorrowedInstance } from './borrowed-instance.ts'

export interface InstancePoolOptions {
  readonly loadBalancing: Balancing
  /** The limit on concurrent requests from this router to one instance, regardless of the assignment. */
  readonly concurrencyLevel: number
  readonly ejection: EjectionConfig
  readonly prng: Prng
  /** True if requests may be pinned to the instance that has their session (rules S1 to S6). */
  readonly hasSessions?: boolean
}

/**
 * Tracks the instances that a router may use, which of them have a free slot, and which are ejected.
 *
 * Invariant: the pickers list exactly the entries with `freeSlots > 0`, and `slotsAvailable` is their sum.
 */
export class InstancePool {
  #entries: ReadonlyMap<InstanceId, InstanceEntry> = NO_ENTRIES
  #ejected: ReadonlySet<InstanceEntry> = NO_MEMBERS
  #suspects: ReadonlySet<InstanceEntry> = NO_MEMBERS
  readonly #ejection: EjectionConfig
  #concurrencyLevel: number
  readonly #prng: Prng
  readonly #hasSessions: boolean
  #loadBalancing: Balancing
  #picker: Picker
  /** Chooses among the instances that are used last (rules E10 and V1). It is created on first use. */
  #lastChoice: Picker | undefined
  readonly #advice: Advice
  /** The assigned instances, in order of preference. */
  #assigned: readonly InstanceEntry[] = []
  /** The number of instances that are assigned and not ejected. */
  #soundCount = 0
  /** The ejected instance that stays usable because no other one is (rule E3). */
  #floor: InstanceEntry | undefined
  /** The instance that the leader tests (rule E9). */
  #tested: InstanceEntry | undefined
  /** A counter that changes whenever this router's ejections of assigned instances may have changed. */
  suspicionVersion = 0
  slotsAssigned = 0
  slotsInUse = 0
  slotsAvailable = 0
  /** When the next ejection or ejection report expires, or `Infinity` if there is none. */
  nextReadmitMs: number = Number.POSITIVE_INFINITY

  constructor(options: InstancePoolOptions) {
    this.#ejection = options.ejection
    this.#concurrencyLevel = options.concurrencyLevel
    this.#prng = options.prng
    this.#hasSessions = options.hasSessions === true
    this.#loadBalancing = options.loadBalancing
    this.#picker = createPicker(options.loadBalancing, options.prng, this.#hasSessions)
    this.#advice = new Advice(options.ejection.maxMs)
  }

  /** All tracked instances, in the order in which they were added. */
  get entries(): ReadonlyMap<InstanceId, InstanceEntry> {
    return this.#entries
  }

  get ejected(): ReadonlySet<InstanceEntry> {
    return this.#ejected
  }

  get suspects(): ReadonlySet<InstanceEntry> {
    return this.#suspects
  }

  setLoadBalancing(loadBalancing: Balancing): void {
    if (loadBalancing === this.#loadBalancing) return
    this.#loadBalancing = loadBalancing
    this.#picker = createPicker(loadBalancing, this.#prng, this.#hasSessions)
    this.#lastChoice = undefined
    this.#rebuild()
  }

  /** Sets the concurrency level for the next assignment. Until then, instances keep their slots. */
  setConcurrencyLevel(concurrencyLevel: number): void {
    this.#concurrencyLevel = concurrencyLevel
  }

  /** Applies a new assignment. */
  assign(assignment: readonly AssignedInstance[], nowMs: number): void {
    const assigned = new Set<InstanceId>()
    this.#tested = undefined
    for (const instance of assignment) {
      assigned.add(instance.instanceId)
      this.#assignOne(instance, nowMs)
    }
    for (const entry of this.#entries.values()) {
      if (assigned.has(entry.instanceId)) continue
      entry.retire()
      this.#suspects = withoutMember(this.#suspects, entry)
      this.#forgetIfDone(entry)
    }
    if (this.#ejected.size > 0) this.suspicionVersion++
    this.#clearDueEjections(nowMs)
    this.#rebuild()
  }

  /**
   * Takes back the slots that the leader withdrew from this router while requests were running on them, up to the
   * number that are still in use.
   */
  keepInUse(): void {
    let isChanged = false
    for (const entry of this.#entries.values()) {
      const slots = entry.isRetired ? 0 : entry.slots
      if (entry.inUse <= slots || entry.hasAdopted) continue
      entry.open(entry.inUse, this.#hasSessions)
      isChanged = true
    }
    if (isChanged) this.#rebuild()
  }

  endTest(): void {
    this.#tested = undefined
  }

  /** Takes a slot of the best instance that has one. */
  take(keepsTurn = false): InstanceEntry | undefined {
    const tested = this.#tested
    const entry =
      tested !== undefined && tested.freeSlots > 0 ? tested : (this.#picker.pick(keepsTurn) ?? this.#lastChoice?.pick())
    if (entry !== undefined) this.#use(entry)
    return entry
  }

  /** Takes a slot of this instance. Returns false if it has no usable free slot. */
  takeFrom(entry: InstanceEntry): boolean {
    if (entry.freeSlots === 0) return false
    this.#use(entry)
    return true
  }

  /** Takes a slot for a request that is pinned to this instance, which must have one (`hasPinnedSlot`). */
  takePinned(entry: InstanceEntry): void {
    if (this.takeFrom(entry)) return
    entry.inUse++
    this.slotsInUse++
  }

  #use(entry: InstanceEntry): void {
    entry.inUse++
    this.slotsInUse++
    this.slotsAvailable--
    const picker = this.#pickerOf(entry)
    if (entry.inUse < entry.openSlots) picker.touch(entry)
    else picker.remove(entry)
  }

  #pickerOf(entry: InstanceEntry): Picker {
    return entry.isDoubted ? this.#pickerOfDoubted() : this.#picker
  }

  #pickerOfDoubted(): Picker {
    if (this.#lastChoice === undefined) {
      this.#lastChoice = createPicker(this.#loadBalancing, this.#prng, this.#hasSessions)
      this.#lastChoice.reset(this.#assigned)
    }
    return this.#lastChoice
  }

  /** Whether `observe` has an effect. If not, callers can skip it. */
  get wantsLatency(): boolean {
    return this.#picker.observe !== undefined
  }

  /** Records a response's latency. `Infinity` means a failure. */
  observe(entry: InstanceEntry, latencyMs: number): void {
    const picker = this.#pickerOf(entry)
    if (picker.observe !== undefined && latencyMs >= 0) picker.observe(entry, latencyMs, entry.freeSlots > 0)
  }

  giveBack(entry: InstanceEntry): void {
    entry.inUse--
    this.slotsInUse--
    if (entry.inUse === 0) entry.hasAdopted = false
    if (entry.isUsable) {
      if (entry.inUse >= entry.openSlots) return
      this.slotsAvailable++
      if (entry.inUse === entry.openSlots - 1) this.#pickerOf(entry).add(entry)
      else this.#pickerOf(entry).touch(entry)
    } else if (entry.isRetired) {
      this.#forgetIfDone(entry)
    }
  }

  /** Counts a request on a borrowed slot as if the slot were local. `giveBack` ends it. */
  adopt(instance: BorrowedInstance): InstanceEntry {
    let entry = this.#entries.get(instance.instanceId)
    if (entry === undefined) {
      entry = new InstanceEntry(instance.instanceId)
      entry.assign({ ...instance, slots: 0 })
      entry.retire()
      this.#entries = withEntry(this.#entries, instance.instanceId, entry)
    }
    const before = entry.freeSlots
    entry.hasAdopted = true
    entry.inUse++
    this.slotsInUse++
    if (before === 0) return entry
    this.slotsAvailable--
    if (entry.freeSlots > 0) this.#pickerOf(entry).touch(entry)
    else this.#pickerOf(entry).remove(entry)
    return entry
  }

  /** Clears the failure history after a success. A definite ejection still lasts until it expires (rule E4). */
  clearFailures(entry: InstanceEntry, nowMs: number): void {
    if (entry.isDoubted) {
      entry.acquit(nowMs)
      this.#reweigh(entry, nowMs)
    }
    if (entry.consecutiveFailures === 0 && entry.suspectedUntilMs === 0) return
    if (entry.suspectedUntilMs > 0) this.suspicionVersion++
    entry.clearFailures()
    this.#suspects = withoutMember(this.#suspects, entry)
    this.#settle(entry)
  }

  /** Counts a failure and ejects the instance, unless the failure is part of the incident that already ejected it. */
  recordFailure(entry: InstanceEntry, kind: EjectionKind, nowMs: number): void {
    this.#countFailure(entry)
    if (entry.isDoubted) this.#reweigh(entry, nowMs)
    const isSpared =
      kind === 'definite' ? entry.definiteUntilMs > 0 : entry === this.#tested || (entry.isEjected && !entry.isUsable)
    if (!isSpared) this.eject(entry, kind, nowMs + entry.countEjection(kind, this.#ejection))
  }

  /** Counts an answer that says "busy", and makes the instance the last choice (rule E10). */
  recordBusy(entry: InstanceEntry, nowMs: number): void {
    this.#countFailure(entry)
    entry.noteBusy(nowMs, this.#ejection)
    this.#reweigh(entry, nowMs)
  }

  #countFailure(entry: InstanceEntry): void {
    entry.countFailure()
    if (entry.consecutiveFailures >= this.#ejection.suspectAfterFailures && !entry.isRetired)
      this.#suspects = withMember(this.#suspects, entry)
  }

  /** Replaces the ejection reports of other routers about these instances (rules V1–V5). */
  advise(reports: readonly EjectionReport[], nowMs: number): void {
    this.#advice.replace(reports)
    for (const entry of this.#entries.values())
      if (entry.isDoubted || this.#advice.concerns(entry.instanceId)) this.#reweigh(entry, nowMs)
  }

  #reweigh(entry: InstanceEntry, nowMs: number): void {
    // Remove and add the instance again, because ejection reports determine which picker lists it.
    if (entry.freeSlots > 0) this.#pickerOf(entry).remove(entry)
    this.#advice.weigh(entry, nowMs)
    if (entry.freeSlots > 0) this.#pickerOf(entry).add(entry)
    if (entry.isSound) this.#setUsable(entry, true)
    this.#settleAdvice()
    this.#settleNextReadmit()
  }

  /** Applies other routers' ejections only if they exclude at most half of the usable instances (rule V3). */
  #settleAdvice(): void {
    const { doubted } = this.#advice
    if (doubted.size === 0) return
    let advisedCount = 0
    for (const entry of doubted) if (entry.isSound && entry.advisedUntilMs > 0) advisedCount++
    const isHeeded = advisedCount * 2 <= this.#soundCount
    for (const entry of doubted) if (entry.isSound) this.#setUsable(entry, !(isHeeded && entry.advisedUntilMs > 0))
  }

  /** Ejects an instance until the given time. An existing ejection is never shortened. */
  eject(entry: InstanceEntry, kind: EjectionKind, untilMs: number): void {
    entry.eject(kind, untilMs)
    if (kind === 'suspected') this.suspicionVersion++
    this.#settle(entry)
  }

  /** Readmits the instances whose ejections have expired. */
  readmitDue(nowMs: number): void {
    if (nowMs < this.nextReadmitMs) return
    for (const entry of this.#clearDueEjections(nowMs)) this.#settle(entry)
    if (nowMs >= this.#advice.nextEndMs) for (const entry of [...this.#advice.doubted]) this.#reweigh(entry, nowMs)
  }

  #assignOne(instance: AssignedInstance, nowMs: number): void {
    let entry = this.#entries.get(instance.instanceId)
    if (entry === undefined) {
      entry = new InstanceEntry(instance.instanceId)
      this.#entries = withEntry(this.#entries, instance.instanceId, entry)
    }
    entry.assign(instance)
    if (instance.isTested === true) {
      this.#tested = entry
      entry.beginTest()
    }
    entry.open(Math.min(entry.slots, this.#concurrencyLevel), this.#hasSessions)
    if (entry.consecutiveFailures >= this.#ejection.suspectAfterFailures)
      this.#suspects = withMember(this.#suspects, entry)
    // There is no need to update the pickers, because the caller rebuilds them.
    if (this.#advice.concerns(entry.instanceId)) this.#advice.weigh(entry, nowMs)
  }

  /** Drops a retired instance once it has no requests and is not ejected. */
  #forgetIfDone(entry: InstanceEntry): void {
    if (!entry.isRetired || entry.inUse > 0 || entry.isEjected) return
    this.#entries = withoutEntry(this.#entries, entry.instanceId)
    this.#advice.forget(entry)
  }

  #clearDueEjections(nowMs: number): readonly InstanceEntry[] {
    const changed: InstanceEntry[] = []
    for (const entry of this.#ejected) {
      if (entry.nextReadmitMs > nowMs) continue
      entry.endDueEjections(nowMs)
      changed.push(entry)
    }
    if (changed.length > 0) this.suspicionVersion++
    return changed
  }

  /** Updates all derived state after this entry's ejections have changed. */
  #settle(entry: InstanceEntry): void {
    const wasSound = entry.isAssigned && !this.#ejected.has(entry)
    if (entry.isEjected) this.#ejected = withMember(this.#ejected, entry)
    else this.#ejected = withoutMember(this.#ejected, entry)
    const { isSound } = entry
    this.#soundCount += Number(isSound) - Number(wasSound)
    this.#setUsable(entry, isSound || (entry === this.#floor && entry.definiteUntilMs === 0))
    this.#settleFloor()
    this.#settleAdvice()
    this.#settleNextReadmit()
    this.#forgetIfDone(entry)
  }

  #settleNextReadmit(): void {
    let next = this.#advice.nextEndMs
    for (const entry of this.#ejected) next = Math.min(next, entry.nextReadmitMs)
    this.nextReadmitMs = next
  }

  /** Keeps one ejected instance usable if all are ejected. That is rare, so a linear scan is acceptable. */
  #settleFloor(): void {
    const floor = this.#soundCount > 0 ? undefined : this.#chooseFloor()
    const previous = this.#floor
    if (floor === previous) return
    this.#floor = floor
    if (previous?.isEjected) this.#setUsable(previous, false)
    if (floor !== undefined) this.#setUsable(floor, true)
  }

  #chooseFloor(): InstanceEntry | undefined {
    let floor: InstanceEntry | undefined
    for (const entry of this.#ejected) {
      if (!entry.isAssigned || entry.definiteUntilMs > 0) continue
      const difference = floor === undefined ? -1 : entry.suspectedUntilMs - floor.suspectedUntilMs
      if (difference < 0 || (difference === 0 && entry.rank < floor!.rank)) floor = entry
    }
    return floor
  }

  #setUsable(entry: InstanceEntry, isUsable: boolean): void {
    const before = entry.freeSlots
    entry.isUsable = isUsable
    const after = entry.freeSlots
    if (before === after) return
    this.slotsAvailable += after - before
    if (after > 0) this.#pickerOf(entry).add(entry)
    else this.#pickerOf(entry).remove(entry)
  }

  /** Recomputes the ranks and refills the pickers. This costs O(n log n), and runs only on a new assignment. */
  #rebuild(): void {
    const assigned = [...this.#entries.values()].filter(entry => entry.isAssigned)
    assigned.sort((a, b) => compareByPreference(this.#loadBalancing, a, b))
    assigned.forEach((entry, rank) => {
      entry.rank = rank
    })
    this.#assigned = assigned
    this.#picker.reset(assigned)
    this.#lastChoice?.reset(assigned)
    this.#floor = undefined
    this.#soundCount = 0
    this.slotsAssigned = 0
    this.slotsAvailable = 0
    for (const entry of this.#entries.values()) {
      entry.isUsable = false
      if (entry.isEjected) this.#ejected = withMember(this.#ejected, entry)
      else this.#ejected = withoutMember(this.#ejected, entry)
      this.#forgetIfDone(entry)
    }
    for (const entry of assigned) {
      this.slotsAssigned += entry.slots
      if (entry.isEjected) continue
      this.#soundCount++
      this.#setUsable(entry, true)
    }
    this.#settleFloor()
    this.#settleAdvice()
    this.#settleNextReadmit()
  }
}
