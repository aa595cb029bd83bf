import type { Clock, Logger } from '@waiter/base'
import { TRANSFER_MS_MAX } from '@waiter/protocol/releases'
import type { ArchiveDirectory, HostReleases, ReleaseId, ReleaseRecord } from '@waiter/releases'
import { type Holders, listKeepingHosts } from '../decide/release-holders.ts'
import { BackgroundJob } from './background-job.ts'
import type { HostArchives } from './host-archives.ts'
import type { ReleaseRecords } from './release-records.ts'

type CollectListener = Parameters<HostReleases['onCollect']>[0]

export interface ReleaseUpkeepOptions {
  /** The member id of this process. */
  readonly memberId: number
  readonly holders: () => Holders
  readonly records: ReleaseRecords
  readonly directory: ArchiveDirectory
  readonly archives: HostArchives
  readonly keepUnusedMs: number
  readonly clock: Clock
  readonly log: Logger
}

/** Makes this host's archives match the records: downloads the missing ones, and removes those without a record. */
export class ReleaseUpkeep {
  readonly #options: ReleaseUpkeepOptions
  readonly #listeners = new Set<CollectListener>()
  readonly #startedMs: number
  readonly backfill: BackgroundJob
  readonly sweep: BackgroundJob

  constructor(options: ReleaseUpkeepOptions) {
    const { clock, log } = options
    this.#options = options
    this.#startedMs = clock.nowMs()
    const createJob = (failure: string, run: () => Promise<number | undefined>): BackgroundJob =>
      new BackgroundJob({ run, failure, clock, log })
    this.backfill = createJob('could not download a release; retrying', () => this.#backfill())
    this.sweep = createJob('could not remove unused releases; retrying', () => this.#sweep())
  }

  onCollect(listener: CollectListener): () => void {
    this.#listeners.add(listener)
    this.sweep.request()
    return () => this.#listeners.delete(listener)
  }

  stop(): void {
    this.backfill.stop()
    this.sweep.stop()
  }

  async #backfill(): Promise<undefined> {
    const { memberId, records, directory, archives } = this.#options
    const holders = this.#options.holders()
    const own = holders.all.find(({ id }) => id === memberId)
    // The control processes of a host share its archives, so only the first of them downloads.
    const isFirst = own !== undefined && own === holders.all.find(({ hostId }) => hostId === own.hostId)
    if (!isFirst || !listKeepingHosts(holders).includes(own.hostId)) return
    const held = await directory.list()
    const missing = [...(await records.list())].filter(([id]) => !held.has(id))
    // Go on after a failure, so that one lost archive does not keep the others away.
    let failure: unknown
    for (const [id, { bytes }] of missing)
      await archives.copy({ id, bytes }).catch(error => {
        failure ??= error
      })
    if (failure !== undefined) throw failure
  }

  async #sweep(): Promise<number | undefined> {
    const { directory, keepUnusedMs, clock } = this.#options
    const records: ReadonlyMap<ReleaseId, ReleaseRecord> = await this.#options.records.list()
    // An archive is written before its record, so it gets the grace period. All archives get it after a start, because
    // an operator may be about to restore the records of an empty store.
    const isNew = clock.nowMs() - this.#startedMs < keepUnusedMs
    const young = await directory.sweep(id => records.has(id), {
      archivesMs: isNew ? 0 : clock.wallMs() - keepUnusedMs,
      temporaryMs: clock.wallMs() - TRANSFER_MS_MAX,
    })
    for (const listener of [...this.#listeners]) listener(records)
    return young > 0 ? keepUnusedMs : undefined
  }
}
