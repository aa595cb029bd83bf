import { hash32 } from '../hash.ts'
import type { MemberId } from '../member.ts'
import type { RowDelta, RowEntry, RowPosition, WireEntry } from './row-types.ts'

interface Entry {
  value: string | undefined
  readonly version: number
  readonly expiresAtMs: number
  /** The local time at which the entry was deleted. */
  readonly absentSinceMs: number | undefined
}

/** The bytes counted for an entry in addition to its key and value. */
const ENTRY_OVERHEAD_BYTES = 24

/** The local replica of one member's row. It always equals what the owner had written at `version`. */
export class Row {
  readonly owner: MemberId
  generation: number
  version = 0
  /**
   * The oldest version from which a delta can be computed. Records of earlier deletions (tombstones) have been purged,
   * so a peer with an older version needs the whole row.
   */
  #floor = 0
  #entries = new Map<string, Entry>()
  #bytes = 0

  constructor(owner: MemberId, generation: number) {
    this.owner = owner
    this.generation = generation
  }

  get bytes(): number {
    return this.#bytes
  }

  get size(): number {
    return this.#entries.size
  }

  get position(): RowPosition {
    return { generation: this.generation, version: this.version }
  }

  /** Writes one entry with the next version. Only the row's owner may call it. */
  write(key: string, value: string | undefined, when: { readonly nowMs: number; readonly ttlMs?: number }): void {
    this.version++
    const expiresAtMs = when.ttlMs === undefined ? Number.POSITIVE_INFINITY : when.nowMs + when.ttlMs
    this.#put(key, {
      value,
      version: this.version,
      expiresAtMs,
      absentSinceMs: value === undefined ? when.nowMs : undefined,
    })
  }

  /** Returns the value, unless it is deleted or expired. */
  get(key: string, nowMs: number): string | undefined {
    const entry = this.#entries.get(key)
    return entry === undefined || entry.expiresAtMs <= nowMs ? undefined : entry.value
  }

  /** Whether the key has a value. An expired value counts, because a member with a slow clock may still read it. */
  has(key: string): boolean {
    return this.#entries.get(key)?.value !== undefined
  }

  /** Returns all values that are neither deleted nor expired. */
  values(nowMs: number): Map<string, string> {
    return new Map(this.entries('', nowMs).map(({ key, value }) => [key, value]))
  }

  /** The current entries whose keys start with `prefix`. */
  entries(prefix: string, nowMs: number): RowEntry[] {
    const found: RowEntry[] = []
    for (const [key, { value, expiresAtMs }] of this.#entries) {
      if (value === undefined || expiresAtMs <= nowMs || !key.startsWith(prefix)) continue
      found.push({ key, value, ttlMs: expiresAtMs - nowMs })
    }
    return found
  }

  /** R4: returns the changes that a peer with position `known` lacks. */
  deltaSince(known: RowPosition | undefined, nowMs: number): RowDelta | undefined {
    const isSame = known?.generation === this.generation
    if (known !== undefined && known.generation > this.generation) return undefined
    if (isSame && known.version >= this.version) return undefined
    const base = isSame && known.version >= this.#floor ? known.version : 0
    const entries: WireEntry[] = []
    for (const [key, { value, version, expiresAtMs }] of this.#entries) {
      if (version <= base) continue
      const ttlMs = expiresAtMs === Number.POSITIVE_INFINITY ? undefined : Math.max(0, Math.ceil(expiresAtMs - nowMs))
      entries.push({ key, value: ttlMs === 0 ? undefined : value, version, ttlMs: ttlMs === 0 ? undefined : ttlMs })
    }
    const { owner, generation, version } = this
    return { owner, generation, base, version, floor: this.#floor, entries }
  }

  /** Applies a delta that has no gap (R4). A whole row replaces this one. */
  merge(delta: RowDelta, nowMs: number): void {
    const previous = this.#entries
    const isSame = delta.generation === this.generation
    if (delta.base === 0) {
      this.#entries = new Map()
      this.#bytes = 0
      this.#floor = delta.floor
    }
    for (const { key, value, version, ttlMs } of delta.entries) {
      const known = isSame ? previous.get(key) : undefined
      const heardMs = ttlMs === undefined ? Number.POSITIVE_INFINITY : nowMs + ttlMs
      // R7: if this version of the entry is already known, keep the earlier expiry time, so that receiving it again
      // never extends its TTL.
      const expiresAtMs = known?.version === version ? Math.min(known.expiresAtMs, heardMs) : heardMs
      const absentSinceMs = value === undefined ? nowMs : undefined
      this.#put(key, { value, version, expiresAtMs, absentSinceMs })
    }
    this.generation = delta.generation
    this.version = delta.version
  }

  /** R6: the owner turns expired entries into tombstones, and every member purges old tombstones. */
  sweep(nowMs: number, terms: { readonly isOwn: boolean; readonly tombstoneMs: number }): void {
    for (const [key, entry] of this.#entries) {
      if (entry.value !== undefined && entry.expiresAtMs <= nowMs) {
        if (terms.isOwn) this.write(key, undefined, { nowMs })
        else this.#bytes -= entry.value.length
        // Drop only the value and keep its expiry time, so that a peer with a slow clock cannot resurrect the entry
        // (R7).
        if (!terms.isOwn) entry.value = undefined
      } else if (entry.absentSinceMs !== undefined && entry.absentSinceMs + terms.tombstoneMs <= nowMs) {
        this.#floor = Math.max(this.#floor, entry.version)
        this.#bytes -= sizeOf(key, entry)
        this.#entries.delete(key)
      }
    }
  }

  hash(): number {
    return hash32(`${this.owner} ${this.generation} ${this.version}`)
  }

  #put(key: string, entry: Entry): void {
    const known = this.#entries.get(key)
    if (known !== undefined) {
      this.#bytes -= sizeOf(key, known)
      // Reinserting the entry keeps the map in version order.
      this.#entries.delete(key)
    }
    this.#entries.set(key, entry)
    this.#bytes += sizeOf(key, entry)
  }
}

function sizeOf(key: string, { value }: Pick<Entry, 'value'>): number {
  return ENTRY_OVERHEAD_BYTES + key.length + (value?.length ?? 0)
}

/** The maximum number of bytes that a delta adds. */
export function deltaBytes(delta: RowDelta): number {
  return delta.entries.reduce((sum, entry) => sum + sizeOf(entry.key, entry), 0)
}
