import { createDurations, type Durations, recordDuration } from '@waiter/base'
import type { FileSystem } from 'raft-ts/node'

const SYNC_SECONDS = [0.001, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 5]

/** Measures how long the Raft log waits for the disk. */
export class TimedDisk {
  readonly fileSystem: FileSystem
  readonly syncs: Durations = createDurations(SYNC_SECONDS)
  readonly #pending = new Set<{ readonly sinceMs: number }>()

  constructor(inner: FileSystem) {
    this.fileSystem = {
      ...inner,
      open: async (path, mode) => {
        const file = await inner.open(path, mode)
        return { ...file, sync: () => this.#time(file.sync()) }
      },
    }
  }

  /**
   * How long the oldest unfinished fsync has been running. This reveals a hung disk, which the latency histogram cannot
   * show because it only counts finished syncs.
   */
  get waitMs(): number {
    const [oldest] = this.#pending
    return oldest === undefined ? 0 : performance.now() - oldest.sinceMs
  }

  async #time(sync: Promise<void>): Promise<void> {
    const entry = { sinceMs: performance.now() }
    this.#pending.add(entry)
    try {
      await sync
    } finally {
      this.#pending.delete(entry)
      recordDuration(this.syncs, performance.now() - entry.sinceMs)
    }
  }
}
