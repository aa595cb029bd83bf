import { Parser } from 'tar/parse'
import type { ReadEntry } from 'tar/read-entry'
import type { Bytes } from './read-archive.ts'

const CONFIG_FILE = /^[0-9a-f]{64}\.json$/
const CONFIG_BYTES_MAX = 8 * 1024 * 1024

/** Returns the text of the configuration in the archive of one image, as Podman saves it. Undefined if it has none. */
export async function readImageConfig(tar: Bytes): Promise<string | undefined> {
  const pieces: Buffer[] = []
  let failure: Error | undefined
  const parser = new Parser({ strict: true, brotli: false, zstd: false })
  parser.on('entry', (entry: ReadEntry) => {
    if (CONFIG_FILE.test(entry.path) && entry.size <= CONFIG_BYTES_MAX) entry.on('data', piece => pieces.push(piece))
    else entry.resume()
  })
  parser.on('error', (error: Error) => {
    failure ??= error
  })
  for await (const piece of tar) {
    parser.write(Buffer.from(piece.buffer, piece.byteOffset, piece.length))
    if (failure !== undefined) throw failure
  }
  return pieces.length === 0 ? undefined : Buffer.concat(pieces).toString()
}
