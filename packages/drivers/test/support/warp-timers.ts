import type { Timer, Timers } from '../../../schedulers/src/timers.ts'

/**
 * Real time that a test can advance. Processes take their real time, but grace periods, back-off and quarantine can be
 * skipped.
 */
export class WarpTimers implements Timers {
  #skewMs = 0
  readonly #entries = new Set<{ dueMs: number; run: () => void; handle: NodeJS.Timeout | undefined }>()

  nowMs(): number {
    return performance.timeOrigin + performance.now() + this.#skewMs
  }

  wallMs(): number {
    return this.nowMs()
  }

  setTimer(delayMs: number, run: () => void): Timer {
    const entry = { dueMs: this.nowMs() + delayMs, run, handle: undefined as NodeJS.Timeout | undefined }
    this.#entries.add(entry)
    this.#arm(entry)
    return {
      cancel: () => {
        clearTimeout(entry.handle)
        this.#entries.delete(entry)
      },
    }
  }

  /** Jumps ahead; timers that are due then run soon. */
  advance(ms: number): void {
    this.#skewMs += ms
    for (const entry of this.#entries) {
      clearTimeout(entry.handle)
      this.#arm(entry)
    }
  }

  /** Jumps ahead again and again until the test is over, with time for what processes have to do in between. */
  fastForward(t: { teardown(run: () => unknown): void }, stepMs = 1000): () => void {
    const EVERY_MS = 20
    const jump = setInterval(() => this.advance(stepMs), EVERY_MS)
    const stop = (): void => clearInterval(jump)
    t.teardown(stop)
    return stop
  }

  #arm(entry: { dueMs: number; run: () => void; handle: NodeJS.Timeout | undefined }): void {
    entry.handle = setTimeout(
      () => {
        this.#entries.delete(entry)
        entry.run()
      },
      Math.max(0, entry.dueMs - this.nowMs()),
    )
  }
}
