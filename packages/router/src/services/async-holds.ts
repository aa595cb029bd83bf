import type { InstanceId } from '@waiter/base'
import { ASYNC_SLOT_MS_MAX } from '@waiter/slots'

/**
 * How long an instance is kept after an asynchronous request ends, so that the client can still download the result.
 */
const RESULT_KEPT_MS = 300_000

/** Tracks the instances of one service that have asynchronous work or recent results, which a scale-down would lose. */
export class AsyncHolds {
  readonly #holds = new Map<InstanceId, { readonly running: number; readonly untilMs: number }>()

  /** Records that an asynchronous request has begun (1) or ended (-1). */
  count(instanceId: InstanceId, change: 1 | -1, nowMs: number): void {
    const running = (this.#holds.get(instanceId)?.running ?? 0) + change
    this.#holds.set(instanceId, { running, untilMs: nowMs + (running > 0 ? ASYNC_SLOT_MS_MAX : RESULT_KEPT_MS) })
  }

  /** Returns how much longer each instance is needed, and drops expired entries. */
  remainingMs(nowMs: number): ReadonlyMap<InstanceId, number> {
    const remaining = new Map<InstanceId, number>()
    for (const [instanceId, { running, untilMs }] of this.#holds)
      if (untilMs > nowMs) remaining.set(instanceId, Math.ceil(untilMs - nowMs))
      else if (running === 0) this.#holds.delete(instanceId)
    return remaining
  }
}
