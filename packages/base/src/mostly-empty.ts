/**
 * Helpers for per-service maps and sets that are usually empty. An empty collection takes about 200 bytes, so all empty
 * ones share one instance. Non-empty ones are modified in place. Always use the result: `map = withEntry(map, key,
 * value)`.
 */

export const NO_ENTRIES: ReadonlyMap<never, never> = new Map<never, never>()
export const NO_MEMBERS: ReadonlySet<never> = new Set<never>()

export function withEntry<Key, Value>(map: ReadonlyMap<Key, Value>, key: Key, value: Value): ReadonlyMap<Key, Value> {
  return (map === NO_ENTRIES ? new Map<Key, Value>() : (map as Map<Key, Value>)).set(key, value)
}

export function withoutEntry<Key, Value>(map: ReadonlyMap<Key, Value>, key: Key): ReadonlyMap<Key, Value> {
  return (map as Map<Key, Value>).delete(key) && map.size === 0 ? NO_ENTRIES : map
}

export function withMember<Member>(set: ReadonlySet<Member>, member: Member): ReadonlySet<Member> {
  return (set === NO_MEMBERS ? new Set<Member>() : (set as Set<Member>)).add(member)
}

export function withoutMember<Member>(set: ReadonlySet<Member>, member: Member): ReadonlySet<Member> {
  return (set as Set<Member>).delete(member) && set.size === 0 ? NO_MEMBERS : set
}
