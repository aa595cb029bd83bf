const PAUSE_SECONDS_MIN = 5
const PAUSE_SECONDS_MAX = 160

/** The pause before an experiment is repeated. It doubles each time that the experiment finds nothing. */
export class Backoff {
  dueAt = 0
  /** The pauses since the last reset. */
  count = 0
  readonly #firstSeconds: number

  constructor(firstSeconds: number = PAUSE_SECONDS_MIN) {
    this.#firstSeconds = firstSeconds
  }

  postpone(now: number): this {
    this.dueAt = now + Math.min(PAUSE_SECONDS_MAX, this.#firstSeconds * 2 ** this.count)
    this.count += 1
    return this
  }

  reset(): void {
    this.dueAt = 0
    this.count = 0
  }
}
