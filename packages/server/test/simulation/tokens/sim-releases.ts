/** The records of releases and their collector, without archives. */
import { createHash } from 'node:crypto'
import type { Clock, Clocks, Logger } from '@waiter/base'
import type { ClusterReleases } from '@waiter/protocol/releases'
import type { ReleaseId } from '@waiter/releases'
import type { KeyValueStore } from '@waiter/store'
import { BackgroundJob } from '../../../../cluster/src/releases/background-job.ts'
import { ReleaseCollector } from '../../../../cluster/src/releases/release-collector.ts'
import { ReleaseRecords } from '../../../../cluster/src/releases/release-records.ts'

/** It is longer than any pause of a router between the renewal of a release and the write of its token. */
const KEEP_UNUSED_MS = 30_000
const SETTINGS = { ownerBytesMax: Number.POSITIVE_INFINITY, keepUnusedMs: KEEP_UNUSED_MS }

/** Stores the record of a new release, as an upload does. */
export async function upload(store: KeyValueStore, clock: Clocks, content: string, owner: string): Promise<ReleaseId> {
  const id = `sha256:${createHash('sha256').update(content).digest('hex')}`
  await new ReleaseRecords(store, SETTINGS, clock).add({ id, bytes: 1, entries: 1, unpackedBytes: 1 }, { owner })
  return id
}

/** Returns the releases as a router sees them. */
export function connectReleases(store: KeyValueStore, clock: Clock): ClusterReleases {
  const records = new ReleaseRecords(store, SETTINGS, clock)
  const unused = (): never => {
    throw new Error('the simulation has no archives')
  }
  return {
    add: unused,
    read: unused,
    renew: id => records.renew(id),
    find: async ids => new Map([...(await records.list())].filter(([id]) => ids.includes(id))),
  }
}

/** Collects unused releases, as a leader does. @returns a function that ends this */
export function collectReleases(store: KeyValueStore, clock: Clock, log: Logger): () => void {
  const records = new ReleaseRecords(store, SETTINGS, clock)
  const revision = (): number => clock.nowMs()
  const collector = new ReleaseCollector({ store, records, keepUnusedMs: KEEP_UNUSED_MS, revision, clock, log })
  const run = async (): Promise<number> => (await collector.look()) ?? KEEP_UNUSED_MS
  const job = new BackgroundJob({ run, failure: 'could not collect unused releases; retrying', clock, log })
  job.request()
  return () => job.stop()
}
