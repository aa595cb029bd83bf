import type { Prng } from '@waiter/base'
import type { LoadBalancing } from '@waiter/services'
import type { InstanceEntry } from '../reservation/instance-entry.ts'
import { LeastLoadedPicker } from './least-loaded-picker.ts'
import { RandomPicker } from './random-picker.ts'
import { RankPicker } from './rank-picker.ts'
import { RoundRobinPicker } from './round-robin-picker.ts'
import { SpreadPicker } from './spread-picker.ts'

/** A value of the key `load-balancing`, or `spread`, which only the leader can order. */
export type Balancing = LoadBalancing | 'spread'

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
  pick(): InstanceEntry | undefined
  /** Records a response's latency; `Infinity` means a failure. Pickers that ignore latency omit this method. */
  observe?(entry: InstanceEntry, latencyMs: number, isListed: boolean): void
}

const PICKERS: Readonly<Record<Balancing, (prng: Prng) => Picker>> = {
  oldest: () => new RankPicker(),
  youngest: () => new RankPicker(),
  random: prng => new RandomPicker(prng),
  'least-loaded': prng => new LeastLoadedPicker(prng),
  'round-robin': () => new RoundRobinPicker(),
  spread: prng => new SpreadPicker(prng),
}

/** Creates the picker for a load-balancing policy. */
export function createPicker(loadBalancing: Balancing, prng: Prng): Picker {
  return PICKERS[loadBalancing](prng)
}

/**
 * Orders instances by preference: unexpired ones by age, then expired ones, youngest first. Ties are broken by id, so
 * that all routers agree.
 */
export function compareByPreference(loadBalancing: Balancing, a: InstanceEntry, b: InstanceEntry): number {
  if (a.isExpired !== b.isExpired) return a.isExpired ? 1 : -1
  const isYoungestFirst = a.isExpired || loadBalancing === 'youngest'
  const byAge = isYoungestFirst ? b.startedAtMs - a.startedAtMs : a.startedAtMs - b.startedAtMs
  if (byAge !== 0) return byAge
  if (a.instanceId === b.instanceId) return 0
  return a.instanceId < b.instanceId ? -1 : 1
}
