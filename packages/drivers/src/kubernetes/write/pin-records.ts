import type { Clock, Millis, ServiceId } from '@waiter/base'
import type { LeaderStore } from '@waiter/schedulers/driver'
import type { Pins } from '../spec/pinned-images.ts'

/** Above this number of records for one platform, those that have been unused for longest are deleted. */
export const PIN_RECORDS_MAX = 10_000
const DAY_MS = 86_400_000
/** A record is deleted when its service has not existed for this long. */
export const PIN_UNUSED_MS_MAX: number = 365 * DAY_MS

interface PinRecord {
  readonly images: Pins
  /** When the service last existed, by the wall clock. It is renewed once a day. */
  readonly 'used-at': Millis
}

export interface PinRecordsOptions {
  readonly store: LeaderStore
  readonly platform: string
  readonly clock: Clock
  readonly recordsMax?: number
}

/**
 * Keeps the digests of each service's images in the cluster's store, because they must outlive its ReplicaSet. Only the
 * leader writes them, so it reads them once.
 */
export class PinRecords {
  readonly #options: PinRecordsOptions
  readonly #prefix: string
  /** The records, starting with the one that has been unused for longest. */
  readonly #records = new Map<ServiceId, PinRecord & { readonly version: number }>()

  constructor(options: PinRecordsOptions) {
    this.#options = options
    this.#prefix = `image-pins/${options.platform}/`
  }

  async load(): Promise<void> {
    const entries = await Array.fromAsync(this.#options.store.list(this.#prefix))
    const records = entries.map(({ key, value, version }) => ({ ...(JSON.parse(value) as PinRecord), key, version }))
    for (const { key, ...record } of records.sort((a, b) => a['used-at'] - b['used-at']))
      this.#records.set(key.slice(this.#prefix.length), record)
  }

  get(id: ServiceId): Pins {
    return this.#records.get(id)?.images ?? {}
  }

  needsRenewal(id: ServiceId): boolean {
    const record = this.#records.get(id)
    return record !== undefined && record['used-at'] < this.#options.clock.wallMs() - DAY_MS
  }

  /** Adds pins to a service's record, and notes that the service exists. */
  async save(id: ServiceId, added: Pins): Promise<void> {
    await this.#write(id, {
      images: { ...this.get(id), ...added },
      'used-at': Math.floor(this.#options.clock.wallMs()),
    })
  }

  /** Returns up to `count` services whose records are to be deleted. Those that exist now keep theirs. */
  listObsolete(count: number, exists: (id: ServiceId) => boolean): readonly ServiceId[] {
    const { clock, recordsMax = PIN_RECORDS_MAX } = this.#options
    const found: ServiceId[] = []
    for (const [id, record] of this.#records) {
      const isKept =
        this.#records.size - found.length <= recordsMax && record['used-at'] >= clock.wallMs() - PIN_UNUSED_MS_MAX
      if (isKept || found.length === count) break
      if (!exists(id)) found.push(id)
    }
    return found
  }

  async delete(id: ServiceId): Promise<void> {
    await this.#write(id, undefined)
  }

  async #write(id: ServiceId, record: PinRecord | undefined): Promise<void> {
    const expected = this.#records.get(id)?.version ?? 0
    const outcome = await this.#options.store.compareAndSet(
      this.#prefix + id,
      expected,
      record && JSON.stringify(record),
    )
    this.#records.delete(id)
    // A conflict comes from an earlier write whose answer was lost. The stored record counts.
    const current = outcome.kind === 'conflict' ? outcome.current : undefined
    if (current !== undefined) this.#records.set(id, { ...JSON.parse(current.value), version: current.version })
    if (outcome.kind === 'written' && record !== undefined)
      this.#records.set(id, { ...record, version: outcome.version })
  }
}
