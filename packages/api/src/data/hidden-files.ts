import { OwnerShares, WaiterError } from '@waiter/base'
import { type FileHashes, hashFiles, releaseNotFound, UPLOAD_LIMITS } from '@waiter/releases'
import { liesIn } from '@waiter/services/data'
import { type ApiCall, type ApiParts, userOf } from '../api-context.ts'
import { releasesOf } from '../releases/release-access.ts'
import { readOwnToken } from './temporary-files.ts'

/** The limit on the archives that a router reads at once for this purpose. */
const READERS_MAX = 4

/**
 * Hashes the files that the last upload for a token has in kept paths.
 *
 * @param readers the users for whom this router is doing that
 */
export async function hashHiddenFiles(
  call: ApiCall,
  parts: ApiParts,
  token: string,
  readers: string[],
): Promise<FileHashes> {
  const { release, keep = [] } = await readOwnToken(call, parts, token)
  if (release === undefined || keep.length === 0) return { files: {}, complete: true }
  const releases = releasesOf(parts)
  const record = (await releases.find([release])).get(release)
  if (record === undefined) throw releaseNotFound(release)
  const user = userOf(call)
  if (!new OwnerShares(READERS_MAX, readers).hasRoom(user))
    throw new WaiterError('The router is reading other releases. Try again.', { code: 'WTR_CONTENDED', status: 409 })
  readers.push(user)
  try {
    const upload = releases.read(record.build?.source ?? release)
    return await hashFiles(upload, UPLOAD_LIMITS, path => keep.some(kept => liesIn(path, kept)))
  } finally {
    readers.splice(readers.indexOf(user), 1)
  }
}
