import type { Clock, Millis } from '@waiter/base'
import type { TaskStatus } from '../api/messages.ts'
import type { Subscription } from '../api/subscription.ts'

/**
 * A repeated status update is not acknowledged again within this time. An agent whose acknowledgement was lost resends
 * only after 10 s, so an earlier copy is just a duplicate.
 */
const DUPLICATE_MS = 8_000

/** Acknowledges each status update once. An agent withholds a task's next update until the last one is acknowledged. */
export class Acknowledger {
  /** When each acknowledgement was sent, by uuid, oldest first. */
  readonly #sentAtMs = new Map<string, Millis>()
  readonly #subscription: Pick<Subscription, 'send'>
  readonly #clock: Pick<Clock, 'nowMs'>

  constructor(subscription: Pick<Subscription, 'send'>, clock: Pick<Clock, 'nowMs'>) {
    this.#subscription = subscription
    this.#clock = clock
  }

  acknowledge({ uuid, task_id, agent_id }: TaskStatus): void {
    if (!uuid || agent_id === undefined) return
    const nowMs = this.#clock.nowMs()
    for (const [oldest, sentAtMs] of this.#sentAtMs) {
      if (nowMs - sentAtMs < DUPLICATE_MS) break
      this.#sentAtMs.delete(oldest)
    }
    if (this.#sentAtMs.has(uuid)) return
    this.#sentAtMs.set(uuid, nowMs)
    void this.#subscription.send({ type: 'ACKNOWLEDGE', acknowledge: { agent_id, task_id, uuid } })
  }
}
