import type { ReleaseId } from '@waiter/releases'

const GIB = 1024 ** 3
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
  readonly usedAtMs: number
  readonly bytes: number
  /** Whether the last build has failed. */
  readonly hasFailed: boolean
  /** The result of the last build that has succeeded. */
  readonly release?: ReleaseId | undefined
}

/** Chooses the caches to keep: those used last, as far as they fit. */
export function selectKeptCaches(
  caches: ReadonlyMap<string, Pick<CacheMarker, 'bytes' | 'usedAtMs'>>,
  { freeBytes, wallMs }: { readonly freeBytes: number; readonly wallMs: number },
): ReadonlySet<string> {
  const usedBytes = [...caches.values()].reduce((sum, { bytes }) => sum + bytes, 0)
  let room = Math.min(BUILD_CACHES_BYTES_MAX, FREE_SHARE_MAX * (freeBytes + usedBytes))
  const kept = new Set<string>()
  for (const [name, { bytes, usedAtMs }] of [...caches].sort(([, a], [, b]) => b.usedAtMs - a.usedAtMs)) {
    if (bytes > room || wallMs - usedAtMs > UNUSED_CACHE_KEPT_MS || kept.size === BUILD_CACHES_MAX) continue
    kept.add(name)
    room -= bytes
  }
  return kept
}
