import type { Clock } from '@waiter/base'

const NEVER = Number.POSITIVE_INFINITY

/** A timer that may fire too early. Setting it again then is cheaper than moving it on every change to a queue. */
export class WakeTimer {
  readonly #clock: Clock
  readonly #wake: () => void
  #cancel: (() => void) | undefined
  #atMs = NEVER

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Makes the timer fire at `atMs` at the latest. */
  wakeBy(atMs: number): void {
    if (atMs >= this.#atMs) return
    this.#cancel?.()
    this.#atMs = atMs
    this.#cancel = this.#clock.schedule(Math.max(0, Math.ceil(atMs - this.#clock.nowMs())), () => {
      this.#cancel = undefined
      this.#atMs = NEVER
      this.#wake()
    })
  }

  dispose(): void {
    this.#cancel?.()
  }
}
