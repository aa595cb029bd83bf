import { createHash, type Hash } from 'node:crypto'
import type { ArchiveLimits } from './limits.ts'
import { type Bytes, readArchive } from './read-archive.ts'

/** The limit on the files that are hashed in one archive. */
const HASHED_FILES_MAX = 10_000

export interface FileHashes {
  /** The SHA-256 of each file, by its path. */
  readonly files: Readonly<Record<string, string>>
  /** False if there are further files. */
  readonly complete: boolean
}

/** Hashes some of the files in an archive, without unpacking it. */
export async function hashFiles(
  archive: Bytes,
  limits: ArchiveLimits,
  isWanted: (path: string) => boolean,
): Promise<FileHashes> {
  const hashes = new Map<string, Hash>()
  let current: Hash | undefined
  let complete = true
  await readArchive(archive, limits, part => {
    if (Buffer.isBuffer(part)) return void current?.update(part)
    current = undefined
    if (part.kind !== 'file' || !isWanted(part.path)) return
    complete = hashes.size < HASHED_FILES_MAX
    if (!complete) return
    current = createHash('sha256')
    hashes.set(part.path, current)
  })
  return { files: Object.fromEntries(Array.from(hashes, ([path, hash]) => [path, hash.digest('hex')])), complete }
}
