/** When a result is added, those that no request has used for this long are dropped, up to twice as late. */
const SWEEP_EVERY_MS = 120_000
/** A larger cache is swept even if nothing is added, because each entry keeps about 5 KB of a service that may be deleted. */
export const UNSWEPT_MAX = 200

/** An entry has a selection, the place where requests find it, and the tokens whose change drops it. */
export interface CacheEntry<Selection> {
  readonly selection: Selection
  /** The map and the name under which requests find the selection. */
  readonly place: Map<string, CacheEntry<Selection>>
  readonly name: string
  /** The tokens that were read to make it. */
  readonly tokens: Set<string>
  /** Ends the updates of each of its cached results. */
  readonly releases: (() => void)[]
  /** A dropped selection has results that are not updated any more, so it must not be added again. */
  state: 'new' | 'cached' | 'dropped'
  /** True if a request has found it since the last sweep. */
  isUsed: boolean
}

/** Keeps the cached selections, and drops those of a changed token and those that no request uses any more. */
export class CachedSelections<Selection> {
  readonly #entries = new Set<CacheEntry<Selection>>()
  readonly #byToken = new Map<string, Set<CacheEntry<Selection>>>()
  readonly #resultsMax: number
  readonly #nowMs: () => number
  #results = 0
  #sweptAtMs: number
  #isSweepPlanned = false

  constructor(resultsMax: number, nowMs: () => number) {
    this.#nowMs = nowMs
    this.#sweptAtMs = nowMs()
    this.#resultsMax = resultsMax
  }

  get size(): number {
    return this.#entries.size
  }

  /** Adds a result of a selection, and the selection itself if it is new. */
  add(entry: CacheEntry<Selection>, release: () => void): void {
    const other = entry.place.get(entry.name)
    if (other !== undefined && other !== entry) this.#drop(other)
    entry.place.set(entry.name, entry)
    entry.releases.push(release)
    entry.state = 'cached'
    entry.isUsed = true
    this.#entries.add(entry)
    for (const token of entry.tokens) this.#byToken.set(token, (this.#byToken.get(token) ?? new Set()).add(entry))
    if (++this.#results > this.#resultsMax) this.clear()
    else if (this.#nowMs() >= this.#sweptAtMs + SWEEP_EVERY_MS) this.#sweep()
    this.#planSweep()
  }

  dropToken(token: string): void {
    for (const entry of this.#byToken.get(token) ?? []) this.#drop(entry)
  }

  clear(): void {
    for (const entry of this.#entries) this.#drop(entry)
  }

  #planSweep(): void {
    if (this.#isSweepPlanned || this.size <= UNSWEPT_MAX) return
    this.#isSweepPlanned = true
    setTimeout(() => {
      this.#isSweepPlanned = false
      if (this.#nowMs() >= this.#sweptAtMs + SWEEP_EVERY_MS) this.#sweep()
      this.#planSweep()
    }, SWEEP_EVERY_MS).unref()
  }

  #sweep(): void {
    for (const entry of this.#entries) {
      if (!entry.isUsed) this.#drop(entry)
      entry.isUsed = false
    }
    this.#sweptAtMs = this.#nowMs()
  }

  #drop(entry: CacheEntry<Selection>): void {
    entry.state = 'dropped'
    this.#entries.delete(entry)
    entry.place.delete(entry.name)
    for (const token of entry.tokens) {
      const entries = this.#byToken.get(token)
      if (entries?.delete(entry) && entries.size === 0) this.#byToken.delete(token)
    }
    this.#results -= entry.releases.length
    for (const release of entry.releases.splice(0)) release()
  }
}
