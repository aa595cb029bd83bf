import { type CancelTimer, type Clock, type Logger, type Millis, updateRecord } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { PullNews, PullReport } from '@waiter/services/images'
import type { ImageStore } from './image-store.ts'

/** The least time between two writes. A shorter pull is never reported. */
const WRITE_EVERY_MS = 1_000
/** The progress of a host that has died disappears soon. Failures last longer, so that they need few writes. */
const PROGRESS_VALID_MS = 60_000
const FAILURE_VALID_MS = 900_000
const RETRY_MS = 5_000
const PULLS_SHOWN_MAX = 100

export interface PullReporterOptions {
  readonly hostId: string
  readonly store: ImageStore
  readonly listNews: () => readonly PullNews[]
  readonly signal: AbortSignal
  readonly clock: Clock
  readonly log: Logger
}

/** Writes this host's running and failed pulls to the store, where `waiter status` and `--wait` find them. */
export class PullReporter {
  readonly #options: PullReporterOptions
  #isDue = false
  #cancelTimer: CancelTimer | undefined
  #writes = Promise.resolve()
  #written: { readonly text: string; readonly renewAtMs: Millis } | undefined

  constructor(options: PullReporterOptions) {
    this.#options = options
    options.signal.addEventListener('abort', () => this.#cancelTimer?.(), { once: true })
  }

  /** Writes the report soon, if it has changed. */
  noteChange(): void {
    if (this.#isDue) return
    this.#isDue = true
    this.#writes = this.#writes.then(() => this.#writeIn(WRITE_EVERY_MS))
  }

  #writeIn(delayMs: number): void {
    const { clock, signal, log } = this.#options
    this.#cancelTimer?.()
    if (signal.aborted) return
    this.#cancelTimer = clock.schedule(delayMs, () => {
      this.#isDue = false
      this.#writes = this.#write().catch(error => {
        log.debug({ err: error }, 'cannot report the pulls of this host; retrying')
        this.#writeIn(RETRY_MS)
      })
    })
  }

  async #write(): Promise<void> {
    const { hostId, store, listNews, clock } = this.#options
    const pulls = listNews()
      .toSorted((a, b) => Number(a.failed) - Number(b.failed))
      .slice(0, PULLS_SHOWN_MAX)
    const text = JSON.stringify(pulls)
    if (this.#written?.text !== text || (pulls.length > 0 && clock.nowMs() >= this.#written.renewAtMs)) {
      const validMs = pulls.every(({ failed }) => failed) ? FAILURE_VALID_MS : PROGRESS_VALID_MS
      const report: PullReport = { until: Math.floor(clock.wallMs() + validMs), pulls }
      const key = STORE_PREFIXES.imagePulls + hostId
      // A conflict comes from another control process of this host, which reports the same pulls.
      await updateRecord({ store, key, update: () => JSON.stringify(report), attemptsMax: 1, busy: 'give-up' })
      this.#written = { text, renewAtMs: clock.nowMs() + validMs / 2 }
    }
    if (pulls.length > 0) this.#writeIn(Math.max(WRITE_EVERY_MS, this.#written.renewAtMs - clock.nowMs()))
  }
}
