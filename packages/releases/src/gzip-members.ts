/**
 * Compresses a tar stream as a series of gzip members, which every reader of gzip takes for one stream. The header of
 * each member has its size and the hash of its content. So the next archive can copy the members that have not changed.
 */
import { createHash } from 'node:crypto'
import { readSync } from 'node:fs'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'

/** Higher levels take several times as long, and save about a tenth. */
export const GZIP_LEVEL = 3
/** Ends a member. The places must not depend on what comes before, or one changed file would shift all later members. */
export const CUT: Uint8Array = new Uint8Array(0)
/** A member also ends when its content has reached this size. */
export const MEMBER_BYTES: number = 1024 * 1024

/** A gzip header with an extra field of 40 bytes, whose only subfield is named `Wt` and has 36 (RFC 1952). */
const HEADER_START = Buffer.from('1f8b0804000000000003' + '2800' + '57742400', 'hex')
const PLAIN_HEADER_BYTES = 10
const SIZE_AT = HEADER_START.length
const HASH_AT = SIZE_AT + 4
const HEADER_BYTES = HASH_AT + 32

const compress = promisify(gzip)

/** @param earlier the descriptor of an archive from this function. Its members are trusted to be what they say. */
export async function* gzipMembers(pieces: Iterable<Uint8Array>, earlier?: number): AsyncGenerator<Uint8Array> {
  const known = earlier === undefined ? undefined : listMembers(earlier)
  // One member is compressed while the next is read.
  let last: Promise<Buffer> | Buffer | undefined
  for (const content of groupPieces(pieces)) {
    const hash = content.reduce((hash, piece) => hash.update(piece), createHash('sha256')).digest()
    if (last !== undefined) yield await last
    last = known?.get(hash.toString('hex'))?.() ?? makeMember(Buffer.concat(content), hash)
  }
  if (last !== undefined) yield await last
}

function* groupPieces(pieces: Iterable<Uint8Array>): Generator<readonly Uint8Array[]> {
  let group: Uint8Array[] = []
  let bytes = 0
  for (const piece of pieces) {
    group.push(piece)
    bytes += piece.length
    if (bytes < (piece === CUT ? 1 : MEMBER_BYTES)) continue
    yield group
    group = []
    bytes = 0
  }
  if (bytes > 0) yield group
}

async function makeMember(content: Buffer, hash: Buffer): Promise<Buffer> {
  const plain = await compress(content, { level: GZIP_LEVEL, chunkSize: 2 * MEMBER_BYTES })
  const size = Buffer.alloc(HASH_AT - SIZE_AT)
  size.writeUInt32LE(HEADER_BYTES + plain.length - PLAIN_HEADER_BYTES)
  return Buffer.concat([HEADER_START, size, hash, plain.subarray(PLAIN_HEADER_BYTES)])
}

/** Returns a function that reads each member, by the hash of its content. An archive of another form has none. */
function listMembers(file: number): ReadonlyMap<string, () => Buffer | undefined> {
  const members = new Map<string, () => Buffer | undefined>()
  for (let next = 0; ;) {
    const at = next
    const header = readExactly(file, at, HEADER_BYTES)
    const bytes = header?.subarray(0, SIZE_AT).equals(HEADER_START) ? header.readUInt32LE(SIZE_AT) : 0
    if (header === undefined || bytes < HEADER_BYTES) return members
    members.set(header.toString('hex', HASH_AT), () => readExactly(file, at, bytes))
    next += bytes
  }
}

function readExactly(file: number, at: number, bytes: number): Buffer | undefined {
  const buffer = Buffer.allocUnsafe(bytes)
  return readSync(file, buffer, 0, bytes, at) === bytes ? buffer : undefined
}
