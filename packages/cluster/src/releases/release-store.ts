import { OwnerShares, WaiterError } from '@waiter/base'
import type { ClusterReleases } from '@waiter/protocol/releases'
import {
  type ArchiveContent,
  type ArchiveDirectory,
  type BuildFacts,
  type Bytes,
  checkArchive,
  type HostReleases,
  invalidArchive,
  type LocalRelease,
  limitBytes,
  limitsOf,
  type NewRelease,
  type ReleaseId,
  type ReleaseRecord,
  releaseNotFound,
} from '@waiter/releases'
import type { HostArchives } from './host-archives.ts'
import type { ReleasePeers } from './release-peers.ts'
import type { ReleaseRecords } from './release-records.ts'

/** How many uploads a control process takes at once, in all and from one owner. */
export const UPLOADS_MAX = 64
export const UPLOADS_PER_OWNER_MAX = 16

export interface ReleaseStoreOptions {
  readonly records: ReleaseRecords
  readonly directory: ArchiveDirectory
  readonly archives: HostArchives
  readonly peers: ReleasePeers
  /** Returns the address at which other hosts reach this process. */
  readonly address: () => string
  readonly onCollect: HostReleases['onCollect']
}

/** The cluster's releases, for routers and for the scheduler of this host. */
export class ReleaseStore implements ClusterReleases, HostReleases {
  readonly #options: ReleaseStoreOptions
  readonly #uploads = new OwnerShares(UPLOADS_MAX)
  readonly onCollect: HostReleases['onCollect']

  constructor(options: ReleaseStoreOptions) {
    this.#options = options
    this.onCollect = options.onCollect
  }

  async add(release: NewRelease, archive: Bytes): Promise<ReleaseRecord> {
    const { owner } = release
    if (!this.#uploads.hasRoom(owner) || this.#uploads.heldBy(owner) >= UPLOADS_PER_OWNER_MAX)
      throw new WaiterError('Too many releases are being uploaded at once. Try again shortly.', {
        code: 'WTR_TOO_MANY_UPLOADS',
        status: 503,
        retryable: true,
      })
    this.#uploads.take(owner)
    try {
      return (await this.#store(release, archive)).record
    } finally {
      this.#uploads.release(owner)
    }
  }

  async addBuilt(archive: Bytes, owner: string, build: BuildFacts, content?: ArchiveContent): Promise<ReleaseId> {
    return (await this.#store({ owner, build }, archive, content)).id
  }

  async find(ids: readonly ReleaseId[]): Promise<ReadonlyMap<ReleaseId, ReleaseRecord>> {
    const { records, archives, peers } = this.#options
    const found = new Map<ReleaseId, ReleaseRecord>()
    for (const id of new Set(ids)) {
      const record = await records.get(id)
      if (record !== undefined) found.set(id, record)
    }
    const held = await archives.listHeld([...found.keys()])
    const lacking = [...found.keys()].filter(id => !held.includes(id))
    const elsewhere = await peers.locate(lacking)
    for (const id of lacking) if (!elsewhere.has(id)) found.delete(id)
    return found
  }

  async findBuilt(directoryName: string, owner: string): Promise<ReleaseId | undefined> {
    const { records } = this.#options
    const built = [...(await records.list())].filter(([, { build }]) => build?.directoryName === directoryName)
    const [first] = await this.find(built.map(([id]) => id))
    if (first === undefined) return undefined
    const [id, { bytes, entries, unpackedBytes, build }] = first
    await records.add({ id, bytes, entries, unpackedBytes }, { owner, build })
    return id
  }

  renew(id: ReleaseId): Promise<void> {
    return this.#options.records.renew(id)
  }

  async get(id: ReleaseId, signal?: AbortSignal): Promise<LocalRelease> {
    const { records, archives, directory } = this.#options
    const record = await records.get(id)
    if (record === undefined) throw releaseNotFound(id)
    await untilAborted(archives.copy({ id, bytes: record.bytes }), signal)
    return { path: directory.pathOf(id), record }
  }

  async *read(id: ReleaseId): AsyncGenerator<Uint8Array> {
    await this.get(id)
    yield* this.#options.directory.read(id)
  }

  /** Writes the record last, so that every record names an archive that was checked and is on a majority of voters. */
  async #store(
    release: NewRelease,
    archive: Bytes,
    checked?: ArchiveContent,
  ): Promise<{ id: ReleaseId; record: ReleaseRecord }> {
    const { records, directory, archives, address } = this.#options
    const limits = limitsOf(release)
    await records.requireQuota(release)
    await using staged = await directory.stage(limitBytes(archive, limits.bytesMax), release.bytes)
    const { id, bytes, signature } = staged
    if (release.id !== undefined && release.id !== id)
      throw invalidArchive(`The uploaded bytes have the hash ${id}, not ${release.id}.`)
    const content = checked ?? (await checkArchive(staged.read(), limits))
    await records.requireQuota({ ...release, id, bytes })
    await archives.publish(staged, address())
    return { id, record: await records.add({ id, bytes, signature, ...content }, release) }
  }
}

/** Stops waiting when the signal aborts. The work goes on, because other callers may share it. */
function untilAborted(work: Promise<void>, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal?.reason)
    if (signal?.aborted) abort()
    signal?.addEventListener('abort', abort, { once: true })
    void work.then(resolve, reject).finally(() => signal?.removeEventListener('abort', abort))
  })
}
