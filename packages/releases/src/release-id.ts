import type { Hash } from 'node:crypto'
import { RELEASE_ID_PREFIX, type ReleaseId } from '@waiter/services/release-record'

/** Finishes a SHA-256 hash over an archive, and returns the archive's id. */
export function toReleaseId(hash: Hash): ReleaseId {
  return RELEASE_ID_PREFIX + hash.digest('hex')
}
