import type { BuildFacts, ReleaseId } from '@waiter/services/release-record'
import { type ArchiveLimits, BUILD_LIMITS, UPLOAD_LIMITS } from './limits.ts'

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
