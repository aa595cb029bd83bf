import { BoundedMap, type Millis, type WaiterError } from '@waiter/base'
import type { PendingStart } from '@waiter/drivers/process-parts'
import { describeHostTrouble, type ReleaseHost } from './release-host.ts'

/** How long one attempt to download a release, and to unpack or load it, may take. */
export const FETCH_MS_MAX: number = 15 * 60_000
/** After a failure the next attempt waits this many times as long as the failed one took, up to the maximum. */
const PAUSE_FACTOR = 4
const PAUSE_MS_MAX = 60_000
const FAILURES_MAX = 1_000

/** Limits the time of the attempts to provide a service's release, and pauses between them. */
export class FetchAttempts {
  readonly #host: ReleaseHost
  /** The latest failure of each service. The scheduler retries every second, too often to fill a disk each time. */
  readonly #failures = new BoundedMap<string, { readonly error: WaiterError; readonly untilMs: Millis }>(FAILURES_MAX)

  constructor(host: ReleaseHost) {
    this.#host = host
  }

  /** A release step runs again only when its owner asks for that, so it must not fail for the attempt before. */
  endPauseFor({ definition, isReleaseStep }: PendingStart): void {
    if (!isReleaseStep) return
    for (const key of [...this.#failures.keys()]) if (key.startsWith(definition.id)) this.#failures.delete(key)
  }

  /**
   * @param key begins with the id of the service, and names any input whose change ends the pause
   * @param action completes the sentence "The host … cannot"
   */
  async run<T>(key: string, action: string, attempt: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { clock } = this.#host
    const beganMs = clock.nowMs()
    const failure = this.#failures.get(key)
    if (failure !== undefined && beganMs < failure.untilMs) throw failure.error
    this.#failures.delete(key)
    const late = new AbortController()
    const cancelTimer = clock.schedule(FETCH_MS_MAX, () => late.abort(new Error('it takes too long')))
    try {
      return await attempt(AbortSignal.any([this.#host.signal, late.signal]))
    } catch (cause) {
      const error = describeHostTrouble(this.#host, action, cause)
      const pauseMs = Math.min(PAUSE_MS_MAX, (clock.nowMs() - beganMs) * PAUSE_FACTOR)
      this.#failures.set(key, { error, untilMs: clock.nowMs() + pauseMs })
      throw error
    } finally {
      cancelTimer()
    }
  }
}
