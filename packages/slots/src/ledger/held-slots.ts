import { type InstanceId, NO_ENTRIES, NO_MEMBERS, withEntry, withMember, withoutEntry } from '@waiter/base'
import type { Shares } from './shares.ts'

/** Counts the slots of each instance that routers may still consider theirs or are using, summed over all leases. */
export class HeldSlots {
  #sums: ReadonlyMap<InstanceId, number> = NO_ENTRIES
  #freed: ReadonlySet<InstanceId> = NO_MEMBERS

  /** Instances with newly released slots, which other routers may get now. */
  get freed(): ReadonlySet<InstanceId> {
    return this.#freed
  }

  clearFreed(): void {
    this.#freed = NO_MEMBERS
  }

  of(instanceId: InstanceId): number {
    return this.#sums.get(instanceId) ?? 0
  }

  /** Updates the counts after the slots held by one lease have changed. */
  recount(before: Shares, after: Shares): void {
    if (after === before) return
    for (const [instanceId, slots] of after) this.#add(instanceId, slots - (before.get(instanceId) ?? 0))
    for (const [instanceId, slots] of before) if (!after.has(instanceId)) this.#add(instanceId, -slots)
  }

  #add(instanceId: InstanceId, slots: number): void {
    if (slots === 0) return
    const sum = this.of(instanceId) + slots
    this.#sums = sum === 0 ? withoutEntry(this.#sums, instanceId) : withEntry(this.#sums, instanceId, sum)
    if (slots < 0) this.#freed = withMember(this.#freed, instanceId)
  }
}
