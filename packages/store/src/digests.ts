/**
 * Digests let a watcher that reconnects skip the entries that it has already. Keys fall into buckets by their hash, and
 * a digest stands for the keys, versions and values of one bucket. Only the buckets that differ are sent again.
 * Processes of different releases compare digests, so the formulas must not change.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import type { Version, Versioned } from './key-value-store.ts'
import { checksumOf, keyHashOf } from './packed-entries.ts'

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

  /** Adds an entry by the CRC-32 of its key and of its value. */
  add(keyHash: number, version: Version, checksum: number): void {
    const bucket = bucketOf(keyHash, this.sums)
    this.sums[bucket] = (this.sums[bucket]! + scramble(scramble(keyHash + version) ^ checksum)) >>> 0
  }

  addAll(entries: readonly Versioned[]): Promise<void> {
    return forEachPaced(entries, entry => this.add(keyHashOf(entry), entry.version, checksumOf(entry)))
  }
}

export function bucketOf(keyHash: number, buckets: readonly unknown[]): number {
  return (keyHash >>> 0) % buckets.length
}

/** Visits the items, and lets other work run in between. */
export async function forEachPaced<Item>(items: readonly Item[], visit: (item: Item) => void): Promise<void> {
  for (let at = 0; at < items.length; at += ENTRIES_PER_TURN) {
    if (at > 0) await nextTurn()
    items.slice(at, at + ENTRIES_PER_TURN).forEach(visit)
  }
}

/** Compares entries with a watcher's digests. Returns which buckets are equal, and the entries of the others. */
export async function findDifferences(
  entries: readonly Versioned[],
  known: readonly number[],
): Promise<{ readonly unchanged: readonly boolean[]; readonly entries: readonly Versioned[] }> {
  if (known.length === 0 || known.length > BUCKETS_MAX) return { unchanged: [], entries }
  const digests = new Digests(known.length)
  await digests.addAll(entries)
  const unchanged = digests.sums.map((sum, bucket) => sum === known[bucket])
  return { unchanged, entries: findChanged(entries, unchanged) }
}

/** Returns the entries whose buckets are not known to be unchanged. */
export function findChanged(entries: readonly Versioned[], unchanged: readonly boolean[]): readonly Versioned[] {
  if (unchanged.length === 0) return entries
  return unchanged.includes(false) ? entries.filter(entry => !unchanged[bucketOf(keyHashOf(entry), unchanged)]) : []
}

/** Spreads each bit over the whole number. Otherwise two changes in a bucket could easily cancel each other out. */
function scramble(value: number): number {
  const mixed = Math.imul(value ^ (value >>> 16), 0x85ebca6b)
  return mixed ^ (mixed >>> 13)
}
