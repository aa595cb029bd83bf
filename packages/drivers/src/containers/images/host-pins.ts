import { type Clock, type ServiceId, type StoreEntry, updateRecord } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { isPinOf, listObsoletePins, needsRenewal, type PinRecord, pinPrefixOf } from '../../images/pins.ts'
import type { ImageStore } from './image-store.ts'

/** No configured platform can have this name. */
const PREFIX = pinPrefixOf('@hosts')
const CONTAINER = 'app'
/** The limit on the renewals, and on the deletions, of one `tidy`. */
const WRITES_MAX = 200
const CONFLICTS_MAX = 5

interface HostPinRecord extends PinRecord {
  /** Set until an instance has been healthy. Only such a pin can be replaced. */
  readonly tentative?: true | undefined
}

export interface Pin {
  /** The image with its digest. */
  readonly pinned: string
  readonly isTentative: boolean
}

/**
 * Keeps the digest of each service's image in the cluster's store. All hosts write by compare-and-set, so the first
 * digest counts, whichever node leads.
 */
export class HostPins {
  readonly #store: ImageStore
  readonly #clock: Clock

  constructor(store: ImageStore, clock: Clock) {
    this.#store = store
    this.#clock = clock
  }

  /** Returns a service's pin from this node's copy of the store. */
  peek(id: ServiceId, image: string): Pin | undefined {
    return readPin(this.#store.peek(PREFIX + id), image)
  }

  /** Returns the current pin. @throws WaiterError WTR_START_FAILED while the cluster has no leader */
  async read(id: ServiceId, image: string): Promise<Pin | undefined> {
    return readPin((await this.#store.get(PREFIX + id).catch(failWithoutLeader))?.value, image)
  }

  /**
   * Stores a pin, and returns the one that counts. A tentative pin gives way to a final one, and to the successor of
   * the pin that `replaces` names.
   */
  async offer(id: ServiceId, image: string, pin: Pin, replaces?: string): Promise<Pin> {
    const tentative = pin.isTentative || undefined
    const record: HostPinRecord = { images: { [CONTAINER]: pin.pinned }, 'used-at': this.#wallMs(), tentative }
    let counting = pin
    await updateRecord({
      store: {
        get: key => this.#store.get(key).catch(failWithoutLeader),
        compareAndSet: (...write) => this.#store.compareAndSet(...write).catch(failWithoutLeader),
      },
      key: PREFIX + id,
      update: text => {
        const stored = readPin(text, image)
        const givesWay =
          stored?.isTentative && (!pin.isTentative || (stored.pinned === replaces && pin.pinned !== replaces))
        counting = stored === undefined || givesWay ? pin : stored
        return counting === pin ? JSON.stringify(record) : text
      },
      attemptsMax: CONFLICTS_MAX,
      busy: () => schedulerError('WTR_START_FAILED', `Other hosts keep changing the digest of ${image}.`),
    })
    return counting
  }

  /** Renews the records of services that exist, and deletes obsolete ones. Returns the pins of all services. */
  async tidy(exists: (id: ServiceId) => boolean): Promise<ReadonlyMap<ServiceId, string>> {
    const wallMs = this.#wallMs()
    const listed = await Array.fromAsync(this.#store.list(PREFIX), entry => {
      const record: HostPinRecord & { entry: StoreEntry } = { ...JSON.parse(entry.value), entry }
      return [entry.key.slice(PREFIX.length), record] as const
    })
    const records = new Map(listed.sort(([, a], [, b]) => a['used-at'] - b['used-at']))
    const due = listed.filter(([id, record]) => exists(id) && needsRenewal(record, wallMs))
    // A conflict means that another host has just done the same.
    for (const [, { entry, ...record }] of due.slice(0, WRITES_MAX))
      await this.#store.compareAndSet(entry.key, entry.version, JSON.stringify({ ...record, 'used-at': wallMs }))
    for (const id of listObsoletePins(records, { count: WRITES_MAX, exists, wallMs }))
      await this.#store.compareAndSet(PREFIX + id, records.get(id)!.entry.version, undefined)
    return new Map(listed.map(([id, { images }]) => [id, images[CONTAINER] ?? '']))
  }

  #wallMs(): number {
    return Math.floor(this.#clock.wallMs())
  }
}

/** A pin of another image is ignored, as after a change of the profile that names the image. */
function readPin(text: string | undefined, image: string): Pin | undefined {
  const record = text === undefined ? undefined : (JSON.parse(text) as HostPinRecord)
  const pinned = record?.images[CONTAINER]
  return isPinOf(pinned, image) ? { pinned, isTentative: record?.tentative === true } : undefined
}

function failWithoutLeader(cause: unknown): never {
  throw schedulerError('WTR_START_FAILED', 'A new image cannot be pinned while the cluster has no leader.', cause)
}
