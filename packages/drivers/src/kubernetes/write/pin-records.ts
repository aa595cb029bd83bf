import { type LeaderStore, LeaderWriter, type ServiceId } from '@waiter/base'
import { listObsoletePins, needsRenewal, type PinRecord, type Pins, pinPrefixOf } from '../../images/pins.ts'
import type { LeaderContext } from '../context.ts'

export interface PinRecordsOptions extends LeaderContext {
  readonly store: LeaderStore
  readonly platform: string
  readonly recordsMax?: number
}

/**
 * Keeps the digests of each service's images in the cluster's store, because they must outlive its ReplicaSet. Only the
 * leader changes them, and a restore only adds some, so the leader reads each of them once.
 */
export class PinRecords {
  readonly #options: PinRecordsOptions
  readonly #prefix: string
  readonly #writer: LeaderWriter
  /** The records, starting with the one that has been unused for longest. */
  readonly #records = new Map<ServiceId, PinRecord>()

  constructor(options: PinRecordsOptions) {
    this.#options = options
    this.#prefix = pinPrefixOf(options.platform)
    this.#writer = new LeaderWriter({ ...options, prefix: this.#prefix })
  }

  async load(): Promise<void> {
    const entries = await Array.fromAsync(this.#options.store.list(this.#prefix))
    const records = entries.map(({ key, value }) => ({ ...(JSON.parse(value) as PinRecord), key }))
    for (const { key, ...record } of records.sort((a, b) => a['used-at'] - b['used-at']))
      this.#records.set(key.slice(this.#prefix.length), record)
  }

  get(id: ServiceId): Pins {
    return this.#records.get(id)?.images ?? {}
  }

  /** Returns a service's pins, including those that a restore has added since the load. */
  async read(id: ServiceId): Promise<Pins> {
    const entry = this.#records.has(id) ? undefined : await this.#options.store.get(this.#prefix + id)
    if (entry !== undefined && !this.#records.has(id)) this.#records.set(id, JSON.parse(entry.value))
    return this.get(id)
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
    await this.#writer.put(id, record && JSON.stringify(record))
    this.#records.delete(id)
    if (record !== undefined) this.#records.set(id, record)
  }
}
