import type { CancelTimer, Clock } from '@waiter/base'
import type { TaskStatus } from '../messages.ts'

const RETRY_MS_FIRST = 10_000
const RETRY_MS_MAX = 600_000

/** The status updates of one task. The oldest is resent until it is acknowledged, and the others wait behind it. */
export class UpdateStream {
  readonly pending: TaskStatus[] = []
  readonly #clock: Clock
  readonly #forward: (status: TaskStatus) => void
  #cancelRetry: CancelTimer | undefined

  constructor(clock: Clock, forward: (status: TaskStatus) => void) {
    this.#clock = clock
    this.#forward = forward
  }

  push(status: TaskStatus): void {
    if (this.pending.push(status) === 1) this.send()
  }

  acknowledge(uuid: string): void {
    if (this.pending[0]?.uuid !== uuid) return
    this.pending.shift()
    this.send()
  }

  send(retryMs: number = RETRY_MS_FIRST): void {
    this.#cancelRetry?.()
    const [oldest] = this.pending
    if (oldest === undefined) return
    this.#cancelRetry = this.#clock.schedule(retryMs, () => this.send(Math.min(2 * retryMs, RETRY_MS_MAX)))
    this.#forward(oldest)
  }
}
