import type { StatsFs } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { findLack, type Logger } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { DiskReport, FullDiskRecord } from '@waiter/services/data'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'
import type { RouterStart } from '../process/messages.ts'
import { createDiskProbe } from '../telemetry/disk-probe.ts'

/** A host renews its record more often. One that has not done so is gone. */
const RECORD_MS_MAX = 30 * 60_000
/** Load balancers ask for `/status` all the time, so one reading serves many, and a slow disk delays none for long. */
const READING_MS_MAX = 1_000
const WAIT_MS_MAX = 100

/**
 * Knows the full disks of the cluster from their hosts' records. The router also measures its own disk, because a host
 * cannot store a record without a control process or a leader.
 */
export function watchFullDisks(
  { host: { hostId: host }, nodeId: node, measuredDirectories }: RouterStart,
  store: KeyValueStore,
  log: Logger,
): { list(): Promise<readonly DiskReport[]>; stop(): void } {
  const path = measuredDirectories['data'] ?? ''
  const parse = (text: string): FullDiskRecord => JSON.parse(text)
  const mirror = new StoreMirror({ store, prefix: STORE_PREFIXES.fullDisks, parse, onChange: () => undefined, log })
  void mirror.run()
  const probe = createDiskProbe({ data: path })
  let own: StatsFs | undefined
  let reading: { readonly atMs: number; readonly done: Promise<unknown> } | undefined
  const read = async (): Promise<void> => {
    own = (await probe())[0]?.[1]
  }
  return {
    list: async () => {
      if (reading === undefined || performance.now() - reading.atMs > READING_MS_MAX)
        reading = { atMs: performance.now(), done: Promise.race([read(), delay(WAIT_MS_MAX, 0, { ref: false })]) }
      await reading.done
      const stored = Array.from(mirror.entries(), ([, record]) => record)
      const recent = stored.filter(record => Date.now() - record['measured-at'] < RECORD_MS_MAX)
      if (own === undefined) return recent
      const others = recent.filter(record => record.host !== host)
      const lacks = findLack(own)
      if (lacks === null) return others
      const users = recent.find(record => record.host === host)?.users ?? []
      const sizes = { 'size-bytes': own.blocks * own.bsize, 'free-bytes': own.bavail * own.bsize }
      return [{ host, node, path, ...sizes, lacks, users }, ...others]
    },
    stop: () => mirror.stop(),
  }
}
