import type { Clock, ServiceId } from '@waiter/base'
import type { LeaderStore } from '@waiter/schedulers/driver'
import { listObsoletePins, needsRenewal, type PinRecord, pinPrefixOf, type Pins } from '../../images/pins.ts'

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
    this.#prefix = pinPrefixOf(options.platform)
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
    return record !== undefined && needsRenewal(record, this.#options.clock.wallMs())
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
    const { clock, recordsMax } = this.#options
    return listObsoletePins(this.#records, { count, exists, wallMs: clock.wallMs(), recordsMax })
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
