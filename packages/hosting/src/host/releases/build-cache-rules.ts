import { GIB, orderByShare } from '@waiter/base'
import type { ReleaseId } from '@waiter/releases'

/** The limits on one cache, and on all caches of a host. */
export const BUILD_CACHE_BYTES_MAX: number = 4 * GIB
export const BUILD_CACHES_BYTES_MAX: number = 20 * GIB
export const BUILD_CACHES_MAX: number = 256
export const UNUSED_CACHE_KEPT_MS: number = 14 * 24 * 3_600_000
/** The caches take at most this share of the space that would be free without them. */
const FREE_SHARE_MAX = 0.25

/** The file that marks a cache as complete. */
export interface CacheMarker {
  /** The files are not fsynced, so they are trusted only until the machine restarts. */
  readonly bootId: string
  /** The owner of the files. Null for Waiter's own user. */
  readonly uid: number | null
  /** The user who has asked for the builds. */
  readonly owner: string
  readonly usedAtMs: number
  readonly bytes: number
  /** Whether the last build has failed. */
  readonly hasFailed: boolean
  /** The result of the last build that has succeeded. */
  readonly release?: ReleaseId | undefined
}

/** Chooses the caches to keep: those that each owner has used last, as far as they fit. */
export function selectKeptCaches(
  caches: ReadonlyMap<string, Pick<CacheMarker, 'owner' | 'bytes' | 'usedAtMs'>>,
  { freeBytes, wallMs }: { readonly freeBytes: number; readonly wallMs: number },
): ReadonlySet<string> {
  const usedBytes = [...caches.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  let room = Math.min(BUILD_CACHES_BYTES_MAX, FREE_SHARE_MAX * (freeBytes + usedBytes))
  const kept = new Set<string>()
  const fresh = [...caches]
    .filter(([, { usedAtMs }]) => wallMs - usedAtMs <= UNUSED_CACHE_KEPT_MS)
    .sort(([, a], [, b]) => b.usedAtMs - a.usedAtMs)
  // A small cache still takes one of the places, so it weighs as much as its part of the room.
  const weigh = ([, { bytes }]: (typeof fresh)[number]): number => Math.max(bytes, room / BUILD_CACHES_MAX, 1)
  for (const [name, { bytes }] of orderByShare(fresh, ([, { owner }]) => owner, weigh)) {
    if (bytes > room || kept.size === BUILD_CACHES_MAX) continue
    kept.add(name)
    room -= bytes
  }
  return kept
}
