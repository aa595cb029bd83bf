// Helpers for the uncompressed archives with which a container engine copies files.
import { open } from 'node:fs/promises'
import { Header } from 'tar/core/raw'

const BLOCK_BYTES = 512

/** Returns an archive that has only a directory of root. Unpacked over an existing one, it changes that one's mode. */
export function renderDirectoryEntry(name: string, mode: number): Buffer {
  const archive = Buffer.alloc(3 * BLOCK_BYTES)
  new Header({ path: `${name}/`, type: 'Directory', mode, uid: 0, gid: 0, size: 0, mtime: new Date() }).encode(archive)
  return archive
}

/** Returns the name in the header of an archive's first entry, or undefined if it has no entry. */
export async function readFirstName(archive: string): Promise<string | undefined> {
  await using file = await open(archive)
  const readHeader = async (position: number): Promise<Header> =>
    new Header((await file.read({ buffer: Buffer.alloc(BLOCK_BYTES), position })).buffer)
  const first = await readHeader(0)
  if (first.type !== 'ExtendedHeader') return first.path || undefined
  return (await readHeader(BLOCK_BYTES * (1 + Math.ceil((first.size ?? 0) / BLOCK_BYTES)))).path || undefined
}
