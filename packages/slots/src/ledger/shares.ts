import { type InstanceId, NO_ENTRIES } from '@waiter/base'

/** A router's number of slots per instance, without zeros. Shares are immutable, so they can be shared. */
export type Shares = ReadonlyMap<InstanceId, number>

export const NOTHING: Shares = NO_ENTRIES

/** Returns true if `a` has at least as many slots of each instance as `b`. */
export function covers(a: Shares, b: Shares): boolean {
  if (a === b || b === NOTHING) return true
  for (const [instanceId, slots] of b) if ((a.get(instanceId) ?? 0) < slots) return false
  return true
}

export function isEqual(a: Shares, b: Shares): boolean {
  return a.size === b.size && covers(a, b) && covers(b, a)
}

/** Returns the larger share for each instance. */
export function mostOf(a: Shares, b: Shares): Shares {
  if (covers(a, b)) return a
  if (covers(b, a)) return b
  const most = copyOf(a)
  for (const [instanceId, slots] of b) if (slots > (a.get(instanceId) ?? 0)) most.set(instanceId, slots)
  return most
}

/** Returns the smaller share for each instance. */
export function leastOf(a: Shares, b: Shares): Shares {
  return positive(new Map([...a].map(([instanceId, slots]) => [instanceId, Math.min(slots, b.get(instanceId) ?? 0)])))
}

/** Filters shares by instance. Returns the same object if nothing is removed. */
export function only(shares: Shares, isKept: (instanceId: InstanceId) => boolean): Shares {
  for (const instanceId of shares.keys())
    if (!isKept(instanceId)) return positive(new Map([...shares].filter(([id]) => isKept(id))))
  return shares
}

/** Returns a copy without the zero entries. */
export function positive(shares: Shares): Shares {
  return shares.size === 0 ? NOTHING : new Map([...shares].filter(([, count]) => count > 0))
}

/** Copies shares. For a few entries, this loop is faster than `new Map(shares)`. */
export function copyOf(shares: Shares): Map<InstanceId, number> {
  const copy = new Map<InstanceId, number>()
  for (const [instanceId, slots] of shares) copy.set(instanceId, slots)
  return copy
}
