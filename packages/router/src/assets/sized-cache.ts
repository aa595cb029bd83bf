/** The cache is emptied when nothing has been asked of it for this long. */
const UNUSED_MS = 3_600_000

/** A map that drops its least recently used values when their sizes exceed a limit. */
export class SizedCache<Value> {
  readonly #entries = new Map<string, { readonly value: Value; readonly size: number }>()
  readonly #sizeMax: number
  #size = 0
  #timer: NodeJS.Timeout | undefined

  constructor(sizeMax: number) {
    this.#sizeMax = sizeMax
  }

  get(key: string): Value | undefined {
    const entry = this.#entries.get(key)
    if (entry !== undefined) this.set(key, entry.value, entry.size)
    return entry?.value
  }

  set(key: string, value: Value, size: number): void {
    this.#delete(key)
    this.#entries.set(key, { value, size })
    this.#size += size
    this.#shrinkTo(this.#sizeMax)
    this.#timer = this.#timer?.refresh() ?? setTimeout(() => this.#shrinkTo(-1), UNUSED_MS).unref()
  }

  #shrinkTo(size: number): void {
    for (const key of this.#entries.keys()) {
      if (this.#size <= size) return
      this.#delete(key)
    }
  }

  #delete(key: string): void {
    this.#size -= this.#entries.get(key)?.size ?? 0
    this.#entries.delete(key)
  }
}
