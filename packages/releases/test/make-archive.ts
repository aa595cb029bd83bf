import { createHash } from 'node:crypto'
import { gzipSync } from 'node:zlib'
import { Header, type HeaderData } from 'tar/core/raw'

/** An entry of a test archive. Nothing checks it, so it may break any rule. */
export type RawEntry = HeaderData & { readonly path: string; readonly content?: string }

export function makeTar(entries: readonly RawEntry[]): Buffer {
  const blocks = entries.flatMap(({ content = '', ...fields }) => {
    const header = Buffer.alloc(512)
    new Header({ type: 'File', mode: 0o644, size: content.length, mtime: new Date(0), ...fields }).encode(header)
    return [header, Buffer.from(content), Buffer.alloc((512 - (content.length % 512)) % 512)]
  })
  return Buffer.concat([...blocks, Buffer.alloc(1024)])
}

export function makeArchive(entries: readonly RawEntry[]): Buffer {
  return gzipSync(makeTar(entries))
}

export function idOf(archive: Uint8Array): string {
  return `sha256:${createHash('sha256').update(archive).digest('hex')}`
}

/** Yields the bytes in pieces, as a network does. */
export async function* inPieces(bytes: Buffer, size = 1000): AsyncGenerator<Buffer> {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size)
}
