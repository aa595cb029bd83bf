import type { BuildFacts, ReleaseId, ReleaseRecord } from '@waiter/services/release-record'
import type { ArchiveContent } from './entry-rules.ts'
import type { Bytes } from './read-archive.ts'

/** A release whose archive is on this host. */
export interface LocalRelease {
  /** The path of the archive, whose hash was checked. Only Waiter's own user can open it. */
  readonly path: string
  readonly record: ReleaseRecord
}

/** The port through which a host's scheduler and its builds reach the cluster's releases. */
export interface HostReleases {
  /**
   * Returns a release, after downloading its archive from another host if this one lacks it.
   *
   * @throws WaiterError WTR_NO_SUCH_RELEASE if it has no record. WTR_RELEASE_UNAVAILABLE, WTR_NO_SPACE and
   * WTR_STORE_UNAVAILABLE are troubles of this host or the cluster, and say nothing about the release.
   */
  get(id: ReleaseId, signal?: AbortSignal): Promise<LocalRelease>
  /**
   * Checks and stores the result of a build. It resolves when most voters have the archive on disk and the record is
   * written. The archive must contain `build.directoryName` in some file, so that other inputs give another id.
   *
   * @param content the totals, if Waiter has packed the archive itself, and has thus checked its entries
   * @throws WaiterError WTR_RELEASE_INVALID, WTR_RELEASE_TOO_LARGE, WTR_RELEASE_QUOTA, WTR_RELEASE_UNAVAILABLE or
   * WTR_NO_SPACE
   */
  addBuilt(archive: Bytes, owner: string, build: BuildFacts, content?: ArchiveContent): Promise<ReleaseId>
  /** Finds the result of an earlier build with the same inputs, adds the owner to it, and renews its grace period. */
  findBuilt(directoryName: string, owner: string): Promise<ReleaseId | undefined>
  /**
   * Calls `listener` with all records once they are known, and again after records were deleted. The host may then
   * delete the unpacked directories of all other releases. Returns a function that ends the subscription.
   */
  onCollect(listener: (records: ReadonlyMap<ReleaseId, ReleaseRecord>) => void): () => void
}
