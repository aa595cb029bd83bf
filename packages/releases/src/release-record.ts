import type { ArchiveContent } from './entry-rules.ts'
import { type ArchiveLimits, BUILD_LIMITS, UPLOAD_LIMITS } from './limits.ts'
import type { ReleaseId } from './release-id.ts'

/** The `architecture` of a release that a pod has made. No host has it, so none runs such a release. */
export const POD_ARCHITECTURE = 'kubernetes'

/** How a built release was made. */
export interface BuildFacts {
  /** The uploaded release from which it was built. */
  readonly source: ReleaseId
  /** A hash of all inputs of the build. It names the directory in which the release was built and runs. */
  readonly directoryName: string
  readonly architecture: string
  /** The absolute path of that directory, if the result works only there. */
  readonly path?: string
  /** The image of the pod that has built it. */
  readonly podImage?: string
  /** Set if the archive is a container image, as `docker save` writes it. `port` is the one that it exposes. */
  readonly image?: { readonly id: string; readonly port?: number; readonly volumes?: readonly string[] }
}

/** The store's record of an archive. It is written when most voters have the archive on disk. */
export interface ReleaseRecord extends ArchiveContent {
  readonly bytes: number
  /** The users who have uploaded or built it. Only they may name it in a token, and it counts in each one's quota. */
  readonly owners: readonly string[]
  /** The wall-clock time at which it was last uploaded, asked for, or written into a token. */
  readonly renewedMs: number
  readonly build?: BuildFacts
  /** Allows pods and tasks to download the archive. Never log it, or show it to users. */
  readonly signature?: string
}

/** Returns the limits with which a release is checked and unpacked. */
export function limitsOf(record: Pick<NewRelease, 'build'>): ArchiveLimits {
  return record.build === undefined ? UPLOAD_LIMITS : BUILD_LIMITS
}

/** An archive that is about to be stored. */
export interface NewRelease {
  /** The id and the size that the sender has announced. The archive is refused if it has another hash. */
  readonly id?: ReleaseId | undefined
  readonly bytes?: number | undefined
  readonly owner: string
  readonly build?: BuildFacts | undefined
  /** True if an administrator restores it from a backup. The owner's quota does not apply then. */
  readonly isRestored?: boolean
}
