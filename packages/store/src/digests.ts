/**
 * Digests let a watcher that reconnects skip the entries that it has already. Keys fall into buckets by their hash, and
 * a digest stands for the keys, versions and values of one bucket. Only the buckets that differ are sent again.
 * Processes of different releases compare digests, so the formulas must not change.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import type { Key, Version, Versioned } from './key-value-store.ts'
import { checksumOf } from './packed-entries.ts'

const ENTRIES_PER_BUCKET = 64
const BUCKETS_MAX = 2_048
/** A loop over all entries of a prefix yields to the event loop after this many. */
export const ENTRIES_PER_TURN = 1_000

export class Digests {
  readonly sums: number[]

  constructor(buckets: number) {
    this.sums = new Array<number>(Math.min(BUCKETS_MAX, buckets)).fill(0)
  }

  static forEntries(count: number): Digests {
    return new Digests(Math.ceil(count / ENTRIES_PER_BUCKET))
  }

  /**
   * @param checksum the CRC-32 of the value
   * @returns the key's bucket
   */
  add(key: Key, version: Version, checksum: number): number {
    const hash = crc32(key)
    const bucket = hash % this.sums.length
    this.sums[bucket] = (this.sums[bucket]! + scramble(scramble(hash + version) ^ checksum)) >>> 0
    return bucket
  }
}

/** Compares entries with a watcher's digests. Returns which buckets are equal, and the entries of the others. */
export async function findDifferences(
  entries: readonly Versioned[],
  known: readonly number[],
): Promise<{ readonly unchanged: readonly boolean[]; readonly entries: readonly Versioned[] }> {
  if (known.length === 0 || known.length > BUCKETS_MAX) return { unchanged: [], entries }
  const digests = new Digests(known.length)
  const buckets: number[] = []
  for (const entry of entries)
    if (buckets.push(digests.add(entry.key, entry.version, checksumOf(entry))) % ENTRIES_PER_TURN === 0)
      await nextTurn()
  const unchanged = digests.sums.map((sum, bucket) => sum === known[bucket])
  return { unchanged, entries: entries.filter((_, index) => !unchanged[buckets[index]!]) }
}

/** Spreads each bit over the whole number. Otherwise two changes in a bucket could easily cancel each other out. */
function scramble(value: number): number {
  const mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  return mixed ^ (mixed >>> 13)
}
