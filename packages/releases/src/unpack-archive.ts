import { closeSync, linkSync, mkdirSync, openSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { ArchiveContent, Entry } from './entry-rules.ts'
import type { ArchiveLimits } from './limits.ts'
import { type Bytes, readArchive } from './read-archive.ts'

/**
 * Unpacks an archive into an empty directory. Files belong to the calling user, and have the current time. Of their
 * modes only the executable bit is kept. After an error, the caller must remove the directory.
 *
 * The writes are synchronous, which is much faster for many small files. So call it in a process of its own.
 *
 * @throws WaiterError WTR_RELEASE_INVALID or WTR_RELEASE_TOO_LARGE, or the error of the file system
 */
export async function unpackArchive(archive: Bytes, directory: string, limits: ArchiveLimits): Promise<ArchiveContent> {
  let file: number | undefined
  const closeFile = (): void => {
    const open = file
    file = undefined
    if (open !== undefined) closeSync(open)
  }
  try {
    return await readArchive(archive, limits, part => {
      if (!Buffer.isBuffer(part)) {
        closeFile()
        file = createEntry(part, directory)
      } else if (file !== undefined) writeFileSync(file, part)
    })
  } finally {
    closeFile()
  }
}

/** Returns the descriptor of the new file, or undefined if the entry has no content. */
function createEntry(entry: Entry, directory: string): number | undefined {
  const path = join(directory, entry.path)
  mkdirSync(entry.kind === 'directory' ? path : dirname(path), { recursive: true, mode: 0o755 })
  if (entry.kind === 'symlink') symlinkSync(entry.target, path)
  if (entry.kind === 'hardlink') linkSync(join(directory, entry.target), path)
  return entry.kind === 'file' ? openSync(path, 'wx', entry.isExecutable ? 0o755 : 0o644) : undefined
}
