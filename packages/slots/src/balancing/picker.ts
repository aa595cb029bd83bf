import type { InstanceEntry } from './instance-entry.ts'

/**
 * Chooses the instance for a request among those that have a free slot. The router's `ReservationMachine` reports which
 * those are, and the picker never scans the others, so a choice costs the same with three instances as with three
 * thousand.
 */
export interface Picker {
  /** Clears the picker. Only `entries` may be added afterwards; each has a distinct `rank` below their count. */
  reset(entries: readonly InstanceEntry[]): void
  /** Adds an instance that has gained a free slot. */
  add(entry: InstanceEntry): void
  /** Removes an instance that has no free slot left. */
  remove(entry: InstanceEntry): void
  /** Updates an instance whose number of used slots has changed and that still has a free slot. */
  touch(entry: InstanceEntry): void
  /** @param keepsTurn if true, a picker that takes instances in turn does not move on to the next one */
  pick(keepsTurn?: boolean): InstanceEntry | undefined
  /** Records a response's latency; `Infinity` means a failure. Pickers that ignore latency omit this method. */
  observe?(entry: InstanceEntry, latencyMs: number, isListed: boolean): void
}
