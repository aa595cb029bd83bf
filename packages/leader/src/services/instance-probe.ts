import type { Millis } from '@waiter/base'
import { PROBE_PAUSE_SECONDS } from '@waiter/scaling'

/** The state of the health check that the leader sends to a service under pressure. There is only one at a time. */
export class InstanceProbe {
  #isOpen = false
  #connectedAtMs: Millis | undefined
  #dueAtMs = Number.NEGATIVE_INFINITY

  /** Returns for how long the instance has had the open probe, or 0. A leader that cannot connect learns nothing. */
  waitedSeconds(nowMs: Millis): number {
    return Math.max(0, nowMs - (this.#connectedAtMs ?? nowMs)) / 1_000
  }

  /** Returns false if a probe is open, or if the last one has only just ended. */
  begin(nowMs: Millis): boolean {
    if (this.#isOpen || nowMs < this.#dueAtMs) return false
    this.#isOpen = true
    return true
  }

  noteConnected(nowMs: Millis): void {
    this.#connectedAtMs = nowMs
  }

  end(nowMs: Millis): void {
    this.#isOpen = false
    this.#connectedAtMs = undefined
    this.#dueAtMs = nowMs + PROBE_PAUSE_SECONDS * 1_000
  }
}
