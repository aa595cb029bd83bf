import type { ClusterTimers } from '../../kubernetes/cluster-timers.ts'
import type { TaskStatus } from '../messages.ts'

const RETRY_MS_FIRST = 10_000
const RETRY_MS_MAX = 600_000

/** The status updates of one task. The oldest is resent until it is acknowledged, and the others wait behind it. */
export class UpdateStream {
  readonly pending: TaskStatus[] = []
  readonly #timers: ClusterTimers
  readonly #forward: (status: TaskStatus) => void
  #retry: { cancel(): void } | undefined

  constructor(timers: ClusterTimers, forward: (status: TaskStatus) => void) {
    this.#timers = timers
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
    this.#retry?.cancel()
    const [oldest] = this.pending
    if (oldest === undefined) return
    this.#retry = this.#timers.setTimer(retryMs, () => this.send(Math.min(2 * retryMs, RETRY_MS_MAX)))
    this.#forward(oldest)
  }
}
