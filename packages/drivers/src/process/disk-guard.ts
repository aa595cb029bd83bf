import { statfs } from 'node:fs/promises'
import { findDiskShortage, type MeasureDisk } from '@waiter/base'

/** A fast disk takes about a quarter of a second to fill the reserve. */
const CHECK_EVERY_MS = 100

/** Thrown when work on a release would use up the disk's reserve. Its message says what is free and what is needed. */
export class DiskShortage extends Error {}

/** Keeps unpacking and builds from filling the disk, which the Raft log and all instances of the host need too. */
export class DiskGuard {
  readonly #path: string
  readonly #measure: MeasureDisk

  constructor(path: string, measure: MeasureDisk = statfs) {
    this.#path = path
    this.#measure = measure
  }

  /** @throws DiskShortage if these files do not fit. Each is assumed to waste half a block. */
  async requireRoom({ unpackedBytes, entries }: Record<'unpackedBytes' | 'entries', number>): Promise<void> {
    const disk = await this.#measure(this.#path)
    const shortage = findDiskShortage(disk, unpackedBytes + Math.ceil((entries * disk.bsize) / 2))
    if (shortage !== undefined) throw new DiskShortage(shortage)
  }

  async measureFree(): Promise<number> {
    const { bavail, bsize } = await this.#measure(this.#path)
    return bavail * bsize
  }

  /** Runs `work` with a signal that also aborts, with a `DiskShortage`, as soon as the reserve is touched. */
  async watch<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const full = new AbortController()
    const check = (): Promise<void> =>
      this.requireRoom({ unpackedBytes: 0, entries: 0 }).catch(cause => {
        if (cause instanceof DiskShortage) full.abort(cause)
      })
    // Use a real timer, because the processes that write do not follow the injected clock.
    using _timer = setInterval(check, CHECK_EVERY_MS)
    return await work(AbortSignal.any([signal, full.signal]))
  }
}
