import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'
import { formatBytes } from '@waiter/base'
import { type EntryData, type ParseEvent, Parser } from 'tar/core/raw'
import { type ArchiveContent, type Entry, type EntryKind, EntryRules, refuseEntry } from './entry-rules.ts'
import { archiveTooLarge, invalidArchive } from './errors.ts'
import type { ArchiveLimits } from './limits.ts'

/** Bytes that arrive in pieces, such as a file stream or the body of a request. */
export type Bytes = AsyncIterable<Uint8Array>

const KINDS: Readonly<Record<string, EntryKind>> = {
  File: 'file',
  OldFile: 'file',
  ContiguousFile: 'file',
  Directory: 'directory',
  SymbolicLink: 'symlink',
  Link: 'hardlink',
}
const BLOCK_BYTES = 512
const PIECE_BYTES = 64 * 1024
/** The room for the headers and the padding of one entry, with a path and a link target of the greatest length. */
const ENTRY_OVERHEAD_BYTES = 8 * 1024
/** The room for the padding at the end of an archive, and for one extended header. */
const SLACK_BYTES = 1024 * 1024

/**
 * Reads a whole archive without writing anything, and returns the totals of its entries.
 *
 * @throws WaiterError WTR_RELEASE_INVALID or WTR_RELEASE_TOO_LARGE
 */
export function checkArchive(archive: Bytes, limits: ArchiveLimits): Promise<ArchiveContent> {
  return readArchive(archive, limits, () => undefined)
}

/** Calls `visit` with each entry that keeps the rules, and then with the pieces of its content. */
export async function readArchive(
  archive: Bytes,
  limits: ArchiveLimits,
  visit: (part: Entry | Buffer) => void,
): Promise<ArchiveContent> {
  const rules = new EntryRules(limits)
  for await (const part of readParts(archive, limits, rules)) visit(part)
  return rules.content
}

/** Yields each entry that keeps the rules, and then the pieces of its content. */
export async function* readParts(
  archive: Bytes,
  limits: ArchiveLimits,
  rules: EntryRules = new EntryRules(limits),
): AsyncGenerator<Entry | Buffer> {
  const parser = new Parser({ strict: true, maxMetaEntrySize: SLACK_BYTES })
  let isComplete = false
  let tarBytes = 0
  for await (const piece of gunzip(limitBytes(archive, limits.bytesMax))) {
    parser.push(piece)
    for (let event = readEvent(parser); event !== undefined; event = readEvent(parser)) {
      if (event.type === 'entry') yield rules.admit(toEntry(event.entry))
      else if (event.type === 'body') yield Buffer.from(event.data.buffer, event.data.byteOffset, event.data.length)
      else if (event.type === 'end') isComplete = true
    }
    // The parser stops at the first empty block, but the tar of a pod may read on unless a second one follows.
    const [from, to] = [0, BLOCK_BYTES].map(bytes => Math.max(0, parser.offset + bytes - tarBytes))
    if (isComplete && piece.subarray(from, to).some(byte => byte !== 0)) throw notAnArchive('it goes on after its end')
    tarBytes += piece.length
    const { entries, unpackedBytes } = rules.content
    if (tarBytes > unpackedBytes + entries * ENTRY_OVERHEAD_BYTES + 2 * SLACK_BYTES) {
      throw notAnArchive('it contains data that belongs to no file')
    }
  }
  if (!isComplete) throw notAnArchive('its end is missing')
}

/** Passes the pieces on, and throws WTR_RELEASE_TOO_LARGE as soon as they exceed `bytesMax`. */
export async function* limitBytes(archive: Bytes, bytesMax: number): AsyncGenerator<Uint8Array> {
  let bytes = 0
  for await (const piece of archive) {
    bytes += piece.length
    if (bytes > bytesMax) throw archiveTooLarge(`more than ${formatBytes(bytesMax)} when it is compressed`)
    yield piece
  }
}

async function* gunzip(archive: Bytes): AsyncGenerator<Buffer> {
  try {
    // An error of the source also destroys the last stream, so it is thrown here and the callback has nothing to do.
    yield* pipeline(archive, createGunzip({ chunkSize: PIECE_BYTES }), () => undefined)
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw typeof code === 'string' && code.startsWith('Z_') ? notAnArchive(message, error) : error
  }
}

function readEvent(parser: Parser): ParseEvent | undefined {
  try {
    return parser.next()
  } catch (error) {
    // The parser refuses an archive that begins with its end, but a release may have no files.
    if (parser.offset === BLOCK_BYTES && !Object.hasOwn(error as Error, 'header')) return { type: 'end' }
    throw notAnArchive((error as Error).message, error)
  }
}

function toEntry(entry: EntryData): Entry {
  const kind = entry.ignore ? undefined : KINDS[entry.type]
  const path = String(entry.path)
  if (kind === undefined) throw refuseEntry(path, `is not a file, a directory or a link, but of type ${entry.type}`)
  if (!Number.isSafeInteger(entry.size) || entry.size < 0) throw refuseEntry(path, 'has no valid size')
  const isExecutable = ((entry.mode ?? 0) & 0o100) !== 0
  return { path, kind, bytes: entry.size, isExecutable, target: String(entry.linkpath ?? '') }
}

function notAnArchive(why: string, cause?: unknown): Error {
  return invalidArchive(`The release is not a valid tar.gz archive: ${why}.`, cause)
}
