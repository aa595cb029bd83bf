import { type Clocks, formatBytes, recordBusy, updateRecord, WaiterError } from '@waiter/base'
import {
  type ArchiveFacts,
  type NewRelease,
  type ReleaseId,
  type ReleaseRecord,
  releaseNotFound,
} from '@waiter/releases'
import { STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore, Version } from '@waiter/store/port'

/** How many releases one owner may have. The limit bounds the records in the store, however small the archives are. */
export const RELEASES_PER_OWNER_MAX = 10_000
/** How many users may own the same archive. */
const OWNERS_MAX = 1_000
const CONFLICTS_MAX = 10

export interface ReleaseSettings {
  /** The sum of the archives' sizes that one owner may have. */
  readonly ownerBytesMax: number
  /** How long a release is kept after its last use. */
  readonly keepUnusedMs: number
}

export type StoredRelease = ReleaseRecord & { readonly version: Version }

/** Reads and writes the records of releases. All reads are linearizable. */
export class ReleaseRecords {
  readonly #store: KeyValueStore
  readonly #settings: ReleaseSettings
  readonly #clocks: Clocks
  /** Serializes additions, so that concurrent uploads to this process cannot exceed a quota together. */
  #additions: Promise<unknown> = Promise.resolve()

  constructor(store: KeyValueStore, settings: ReleaseSettings, clocks: Clocks) {
    this.#store = store
    this.#settings = settings
    this.#clocks = clocks
  }

  async get(id: ReleaseId): Promise<ReleaseRecord | undefined> {
    const entry = await this.#store.get(STORE_PREFIXES.releases + id)
    return entry && (JSON.parse(entry.value) as ReleaseRecord)
  }

  async list(): Promise<ReadonlyMap<ReleaseId, StoredRelease>> {
    const records = new Map<ReleaseId, StoredRelease>()
    for await (const { key, value, version } of this.#store.list(STORE_PREFIXES.releases))
      records.set(key.slice(STORE_PREFIXES.releases.length), { ...(JSON.parse(value) as ReleaseRecord), version })
    return records
  }

  /** @throws WaiterError WTR_RELEASE_QUOTA if the owner has no room for the release */
  async requireQuota({ id, bytes = 0, owner, isRestored }: NewRelease): Promise<void> {
    if (isRestored === true) return
    const own = [...(await this.list())].filter(([, { owners }]) => owners.includes(owner))
    if (own.some(([ownId]) => ownId === id)) return
    const { ownerBytesMax, keepUnusedMs } = this.#settings
    const used = own.reduce((sum, [, record]) => sum + record.bytes, 0)
    const advice = `Delete tokens that are not needed; their releases are collected after ${keepUnusedMs / 1000} s.`
    if (own.length >= RELEASES_PER_OWNER_MAX)
      throw overQuota(`${owner} has ${own.length} releases, which is the limit. ${advice}`)
    if (used + bytes > ownerBytesMax)
      throw overQuota(
        `The releases of ${owner} use ${formatBytes(used)} of ${formatBytes(ownerBytesMax)}, which leaves no room ` +
          `for this one. ${advice} An administrator can raise release-config.limit-bytes-per-owner.`,
      )
  }

  /** Writes the record of a stored archive, or adds the owner to its record. */
  add({ id, ...sizes }: ArchiveFacts & Pick<ReleaseRecord, 'signature'>, release: NewRelease): Promise<ReleaseRecord> {
    const { owner, build } = release
    const added = this.#additions.then(async () => {
      await this.requireQuota({ ...release, id, bytes: sizes.bytes })
      return await this.#update(id, stored => {
        const owners = [...new Set([...(stored?.owners ?? []), owner])]
        if (owners.length > OWNERS_MAX)
          throw overQuota(`${OWNERS_MAX} users own this release. Change one of its files.`)
        return { ...stored, ...sizes, owners, ...(build === undefined ? {} : { build }) }
      })
    })
    this.#additions = added.catch(() => undefined)
    return added
  }

  /**
   * Writes the record again. The collector then starts the grace period anew, and a deletion that is under way fails.
   *
   * @throws WaiterError WTR_NO_SUCH_RELEASE
   */
  async renew(id: ReleaseId): Promise<void> {
    await this.#update(id, stored => {
      if (stored === undefined) throw releaseNotFound(id)
      return stored
    })
  }

  async #update(
    id: ReleaseId,
    change: (stored: ReleaseRecord | undefined) => Omit<ReleaseRecord, 'renewedMs'>,
  ): Promise<ReleaseRecord> {
    const hasChange = (text: string | undefined): boolean =>
      text !== undefined && JSON.stringify(change(JSON.parse(text))) === text
    const { text, isWritten } = await updateRecord({
      store: this.#store,
      key: STORE_PREFIXES.releases + id,
      update: (stored, conflicts) => {
        // A concurrent write that has made the same change has also renewed the record.
        if (conflicts > 0 && hasChange(stored)) return stored
        return JSON.stringify({ ...change(stored && JSON.parse(stored)), renewedMs: this.#clocks.wallMs() })
      },
      needsNewVersion: true,
      attemptsMax: CONFLICTS_MAX,
      busy: 'give-up',
    })
    if (isWritten || hasChange(text)) return JSON.parse(text!)
    throw recordBusy('WTR_CONTENDED', `Others are writing the release ${id} right now. Try again.`)
  }
}

function overQuota(message: string): WaiterError {
  return new WaiterError(message, { code: 'WTR_RELEASE_QUOTA', status: 403 })
}
