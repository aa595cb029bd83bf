import type { HardState, Ready } from '../index.ts'
import type { RaftNodeEvent, RaftNodeMetrics } from './events.ts'
import type { LogStorage } from './log-storage.ts'

export interface LogWriterOptions {
  readonly storage: LogStorage
  readonly metrics: RaftNodeMetrics
  readonly tickMs: number
  /** A write that is pending for this many ticks is reported as stalled. */
  readonly stallTicks: number
  readonly tell: (event: RaftNodeEvent) => void
}

/** Performs one disk write at a time, and reports writes that stall. */
export class LogWriter {
  readonly #options: LogWriterOptions
  /** The tick at which the pending write began, or undefined if there is none. */
  #sinceTick: number | undefined
  #isStallTold = false
  /**
   * A hard state whose write has been deferred, because it differs from the last written one only in its commit index.
   */
  #unwritten: HardState | undefined
  #isNoted = false

  constructor(options: LogWriterOptions) {
    this.#options = options
  }

  /** True while a write is pending that does not count as stalled yet. */
  get isWritingInTime(): boolean {
    return this.#sinceTick !== undefined && !this.#isStallTold
  }

  /** Writes the state of a Ready, and resolves when it is durable. */
  async write(ready: Ready): Promise<void> {
    const { storage, metrics, tickMs, tell } = this.#options
    const { snapshot, entries } = ready
    // Include a deferred commit index, because entries that follow a membership change must not be durable without the
    // commit index of the change (rule D6).
    const hardState = ready.hardState ?? this.#unwritten
    this.#unwritten = undefined
    this.#sinceTick = metrics.ticks
    metrics.writes++
    metrics.entriesWritten += entries.length
    await storage.write({ hardState, snapshot, entries })
    const ticks = metrics.ticks - this.#sinceTick
    this.#sinceTick = undefined
    if (!this.#isStallTold) return
    this.#isStallTold = false
    tell({ kind: 'storageRecovered', afterMs: ticks * tickMs })
  }

  /** Defers a change of only the commit index until the next tick or write. */
  noteLater(hardState: HardState): void {
    this.#unwritten = hardState
    this.#isNoted = false
  }

  note(): void {
    if (this.#unwritten !== undefined && !this.#isNoted) this.#options.storage.noteCommit(this.#unwritten.commit)
    this.#isNoted = true
  }

  tick(): void {
    this.note()
    const { metrics, tickMs, stallTicks, tell } = this.#options
    const stalledTicks = metrics.ticks - (this.#sinceTick ?? metrics.ticks)
    if (stalledTicks < stallTicks || this.#isStallTold) return
    this.#isStallTold = true
    metrics.storageStalls++
    tell({ kind: 'storageStalled', sinceMs: stalledTicks * tickMs })
  }
}
