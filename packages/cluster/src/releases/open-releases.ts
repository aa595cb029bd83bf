import type { Clock, Logger } from '@waiter/base'
import type { HeldReleases } from '@waiter/protocol/releases'
import type { ArchiveDirectory } from '@waiter/releases'
import { STORE_PREFIXES } from '@waiter/services'
import { StoreMirror } from '@waiter/store/port'
import type { HoldingMember } from '../decide/release-holders.ts'
import { BackgroundJob } from './background-job.ts'
import { HostArchives } from './host-archives.ts'
import { JUST_RENEWED_MS, ReleaseCollector } from './release-collector.ts'
import { ReleaseHandover } from './release-handover.ts'
import { ReleasePeers } from './release-peers.ts'
import { ReleaseRecords, type ReleaseSettings } from './release-records.ts'
import { ReleaseStore } from './release-store.ts'
import { ReleaseUpkeep } from './release-upkeep.ts'

export interface ReleasesOptions {
  readonly member: HoldingMember
  readonly directory: ArchiveDirectory
  readonly connect: (address: string) => HeldReleases
  readonly settings: ReleaseSettings
  readonly clock: Clock
  readonly log: Logger
}

/** The releases of a control process. */
export interface Releases {
  readonly store: ReleaseStore
  readonly held: HeldReleases
  /** Collects unused releases until the signal aborts, and says which leaving hosts have handed over their archives. */
  lead(signal: AbortSignal): Pick<ReleaseHandover, 'mayLeave'>
  /** Deletes the records of unused releases now, except `held`. @returns their ids */
  collectNow(held: readonly string[]): Promise<readonly string[]>
  /** Removes this host's archives of releases that have just been collected, unless they were uploaded again. */
  dropArchives(collected: readonly string[]): Promise<void>
  stop(): void
}

/** Connects the parts that store releases, and starts their background work. */
export function openReleases({ member, directory, connect, settings, clock, log }: ReleasesOptions): Releases {
  const { id: memberId, hostId, store, holders, revision } = member
  const { keepUnusedMs } = settings
  const records = new ReleaseRecords(store, settings, clock)
  const peers = new ReleasePeers({ hostId, holders, connect })
  const archives = new HostArchives({ directory, peers, connect, onWritten: () => upkeep.sweep.request(keepUnusedMs) })
  const upkeep: ReleaseUpkeep = new ReleaseUpkeep({
    memberId,
    holders,
    records,
    directory,
    archives,
    keepUnusedMs,
    clock,
    log,
  })
  const createCollector = () => new ReleaseCollector({ store, records, keepUnusedMs, revision, clock, log })
  let collection: BackgroundJob | undefined
  const mirror = new StoreMirror<true>({
    store,
    prefix: STORE_PREFIXES.releases,
    parse: () => true,
    onChange: (_id, _before, exists) => {
      const job = exists ? upkeep.backfill : upkeep.sweep
      job.request()
      collection?.request(keepUnusedMs)
    },
    log,
  })
  void mirror.run()
  upkeep.sweep.request(keepUnusedMs)
  const unsubscribe = member.onHoldersChange(() => {
    if (mirror.size > 0) upkeep.backfill.request()
  })
  return {
    store: new ReleaseStore({
      records,
      directory,
      archives,
      peers,
      address: () => holders().all.find(({ id }) => id === memberId)?.address ?? '',
      onCollect: listener => upkeep.onCollect(listener),
    }),
    held: archives,
    collectNow: held => createCollector().collectNow(held),
    dropArchives: async collected => {
      const [gone, recorded] = [new Set(collected), await records.list()]
      const before = { archivesMs: clock.wallMs() - JUST_RENEWED_MS, temporaryMs: 0 }
      await directory.sweep(id => !gone.has(id) || recorded.has(id), before)
    },
    lead: signal => {
      const collector = createCollector()
      const failure = 'could not collect unused releases; retrying'
      const job = new BackgroundJob({ run: () => collector.look(), failure, clock, log })
      const handover = new ReleaseHandover({ holders, records, peers, clock, log })
      const stop = (): void => {
        job.stop()
        handover.stop()
      }
      signal.addEventListener('abort', stop, { once: true })
      collection = job
      if (mirror.size > 0) job.request()
      return handover
    },
    stop: () => {
      unsubscribe()
      mirror.stop()
      upkeep.stop()
    },
  }
}
