import { type BackoffLimits, type Clock, computeRetryMs, type Logger, sleep } from '@waiter/base'
import { Lanes } from '../../process/lanes.ts'
import { PULLS_MAX } from './image-puller.ts'
import type { ImageUse } from './service-images.ts'

/** After so many failures, only a write of the token, a change of a login, or a request leads to another pull. */
const TRIES_MAX = 6
const RETRY: BackoffLimits = { firstMs: 10_000, maxMs: 300_000 }

export interface PrefetcherOptions {
  /** Returns the image of a token's latest version. */
  readonly findLatest: (token: string) => ImageUse | undefined
  readonly provide: (use: ImageUse) => Promise<unknown>
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Logger
}

/** Pulls images before they are needed. It pulls one at a time for each user, and leaves room for the pulls of starts. */
export class Prefetcher {
  readonly #options: PrefetcherOptions
  readonly #lanes = new Lanes(PULLS_MAX - 1)
  /** The waiting tokens of each user for whom a pull runs, with the number of their failed tries. */
  readonly #queues = new Map<string, Map<string, number>>()
  /** The tokens that will be tried again after a pause. */
  readonly #pausing = new Set<string>()

  constructor(options: PrefetcherOptions) {
    this.#options = options
  }

  add(token: string, failures = 0): void {
    const owner = this.#options.findLatest(token)?.owner
    if (owner === undefined) return
    const queue = this.#queues.get(owner)
    if (queue === undefined) void this.#work(owner, new Map([[token, failures]]))
    else queue.set(token, failures)
  }

  async #work(owner: string, queue: Map<string, number>): Promise<void> {
    const { findLatest, provide, signal, log } = this.#options
    this.#queues.set(owner, queue)
    for (const [token, failures] of queue) {
      queue.delete(token)
      try {
        await this.#lanes.run(owner, signal, async () => {
          const use = findLatest(token)
          if (use !== undefined) await provide(use)
        })
      } catch (error) {
        if (signal.aborted) break
        if (failures === 0) log.warn({ token, cause: String(error) }, 'cannot pull the image of a token')
        if (failures + 1 < TRIES_MAX) void this.#retry(token, failures)
      }
    }
    this.#queues.delete(owner)
  }

  async #retry(token: string, failures: number): Promise<void> {
    const { clock, signal } = this.#options
    if (this.#pausing.has(token)) return
    this.#pausing.add(token)
    await sleep(clock, computeRetryMs(RETRY, failures, Math.random), signal)
    this.#pausing.delete(token)
    this.add(token, failures + 1)
  }
}
