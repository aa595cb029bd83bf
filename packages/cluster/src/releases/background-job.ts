import { Backoff, type CancelTimer, type Clock, type Logger } from '@waiter/base'

const RETRY = { firstMs: 1_000, maxMs: 600_000 }

export interface BackgroundJobOptions {
  /** Does the work once. It returns the delay before the next run, or undefined to wait for a request. */
  readonly run: () => Promise<number | undefined>
  /** The log message for a run that has thrown. Such a run is repeated with back-off. */
  readonly failure: string
  readonly clock: Clock
  readonly log: Logger
}

/** Runs a task on request, and never twice at once. It has no timer while there is nothing to do. */
export class BackgroundJob {
  readonly #options: BackgroundJobOptions
  readonly #backoff = new Backoff(RETRY, Math.random)
  #dueMs = Number.POSITIVE_INFINITY
  #cancelTimer: CancelTimer | undefined
  #isRunning = false
  #isStopped = false

  constructor(options: BackgroundJobOptions) {
    this.#options = options
  }

  /** Asks for a run that begins within `delayMs`, or after the current one if that takes longer. */
  request(delayMs = 0): void {
    this.#dueMs = Math.min(this.#dueMs, this.#options.clock.nowMs() + delayMs)
    this.#arm()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelTimer?.()
  }

  #arm(): void {
    if (this.#isRunning || this.#isStopped || this.#dueMs === Number.POSITIVE_INFINITY) return
    const { clock } = this.#options
    this.#cancelTimer?.()
    this.#cancelTimer = clock.schedule(Math.max(0, this.#dueMs - clock.nowMs()), () => void this.#run())
  }

  async #run(): Promise<void> {
    const { run, failure, log } = this.#options
    this.#dueMs = Number.POSITIVE_INFINITY
    this.#isRunning = true
    let delayMs: number | undefined
    try {
      delayMs = await run()
      this.#backoff.reset()
    } catch (error) {
      delayMs = this.#backoff.nextMs()
      // One failure needs no warning, because every election makes the store unavailable for a moment.
      const level = this.#backoff.retries === 1 ? 'info' : 'warn'
      if (!this.#isStopped) log[level]({ err: error, retryMs: delayMs }, failure)
    }
    this.#isRunning = false
    this.request(delayMs ?? Number.POSITIVE_INFINITY)
  }
}
