import { WaiterError } from '@waiter/base'
import type { HeldReleases } from '@waiter/protocol/releases'
import {
  type ArchiveDirectory,
  type Bytes,
  isReleaseId,
  type ReleaseId,
  releaseNotFound,
  releaseUnavailable,
  type StagedArchive,
} from '@waiter/releases'
import type { Archive, ReleasePeers } from './release-peers.ts'

/** How many sources one download tries. */
const SOURCES_MAX = 5

export interface HostArchivesOptions {
  readonly directory: ArchiveDirectory
  readonly peers: ReleasePeers
  readonly connect: (address: string) => HeldReleases
  /** Called after an archive was written, because it must be removed later if it never gets a record. */
  readonly onWritten: () => void
}

/** The archives of this host. It offers them to other hosts, and downloads those that it lacks. */
export class HostArchives implements HeldReleases {
  readonly #options: HostArchivesOptions
  readonly #downloads = new Map<ReleaseId, Promise<void>>()
  /** The uploads that other hosts are copying, and that have no final name yet. */
  readonly #offered = new Set<StagedArchive>()

  constructor(options: HostArchivesOptions) {
    this.#options = options
  }

  async listHeld(ids: readonly ReleaseId[]): Promise<readonly ReleaseId[]> {
    const held = await this.#options.directory.list()
    return ids.filter(id => held.has(id))
  }

  readHeld(id: ReleaseId): Bytes {
    if (!isReleaseId(id)) throw releaseNotFound(id)
    return [...this.#offered].find(staged => staged.id === id)?.read() ?? this.#options.directory.read(id)
  }

  /** Makes sure that this host has an intact copy of the archive. Concurrent calls share one download. */
  copy({ id, bytes, source = '' }: Archive & { readonly source?: string }): Promise<void> {
    if (!isReleaseId(id)) return Promise.reject(releaseNotFound(id))
    const download = () => this.#download({ id, bytes }, source).finally(() => this.#downloads.delete(id))
    return this.#downloads.getOrInsertComputed(id, download)
  }

  /**
   * Keeps an upload if a majority of the voters can get it. Otherwise it keeps its temporary name.
   *
   * @param address the address of this process
   */
  async publish(staged: StagedArchive, address: string): Promise<void> {
    this.#offered.add(staged)
    try {
      await this.#options.peers.copyToMajority(staged, address)
      await staged.commit()
      this.#options.onWritten()
    } finally {
      this.#offered.delete(staged)
    }
  }

  async #download(archive: Archive, firstSource: string): Promise<void> {
    const { id } = archive
    const { directory, peers } = this.#options
    if (await directory.confirm(id)) return
    const tried: string[] = []
    let cause: unknown
    while (tried.length < SOURCES_MAX) {
      const source = tried.length === 0 && firstSource !== '' ? firstSource : (await peers.locate([id], tried)).get(id)
      if (source === undefined) break
      tried.push(source)
      try {
        return await this.#downloadFrom(source, archive)
      } catch (error) {
        if (error instanceof WaiterError && error.code === 'WTR_NO_SPACE') throw error
        cause = error
      }
    }
    throw releaseUnavailable(`No reachable host has the release ${id}. If it is lost, run waiter deploy again.`, cause)
  }

  async #downloadFrom(source: string, { id, bytes }: Archive): Promise<void> {
    const { directory, connect, onWritten } = this.#options
    await using staged = await directory.stage(connect(source).readHeld(id), bytes)
    if (staged.id !== id) throw releaseUnavailable(`${source} has sent a damaged copy of the release ${id}.`)
    await staged.commit()
    onWritten()
  }
}
