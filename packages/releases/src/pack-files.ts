import { createHash } from 'node:crypto'
import { constants, lstatSync, readdirSync, readlinkSync, readSync } from 'node:fs'
import { join } from 'node:path'
import type { Writable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { crc32, createGzip } from 'node:zlib'
import { openFile } from '@waiter/base/node'
import { type System, THIS_SYSTEM } from '@waiter/base/system'
import type { ReleaseId } from '@waiter/services/release-record'
import { Header, Pax } from 'tar/core/raw'
import { ARCHIVE_TOP, type ArchivePath, joinArchivePaths, toArchivePath } from './archive-path.ts'
import { type ArchiveContent, type Entry, EntryRules, refuseEntry } from './entry-rules.ts'
import { CUT, GZIP_LEVEL, gzipMembers, MEMBER_BYTES } from './gzip-members.ts'
import type { ArchiveLimits } from './limits.ts'
import { type Bytes, limitBytes } from './read-archive.ts'
import { toReleaseId } from './release-id.ts'

export interface PackOptions {
  readonly directory: string
  /** The files, links and directories to pack, relative to `directory` and in any order. No directory is searched. */
  readonly paths: readonly ArchivePath[]
  /** Further files by path, with their content. Each replaces the file of `paths` that has the same path. */
  readonly extraFiles?: Readonly<Record<string, string | Uint8Array>>
  readonly limits: ArchiveLimits
  readonly lostModes?: LostModes
  readonly system?: System
}

/** The modes of plain files that a folder's file system could not store. */
export interface LostModes {
  /** The files that get the run bit. */
  readonly programs: ReadonlySet<string>
  /** The files that stand for links, with the target of each. */
  readonly links: ReadonlyMap<string, ArchivePath>
}

/** The id and the sizes of an archive. */
export interface ArchiveFacts extends ArchiveContent {
  readonly id: ReleaseId
  readonly bytes: number
}

const BLOCK_BYTES = 512
export const TAR_END: Uint8Array = Buffer.alloc(2 * BLOCK_BYTES)
const PIECE_BYTES = 256 * 1024
/** How many small entries share a gzip member on average. */
const ENTRIES_PER_MEMBER = 128
const FIXED_TIME = new Date('2000-01-01T00:00:00Z')
const TYPES = { file: 'File', directory: 'Directory', symlink: 'SymbolicLink', hardlink: 'Link' } as const

/**
 * Writes a tar.gz archive to `output`, and ends it. The same names, contents and executable bits give the same bytes,
 * whatever the times and owners of the files are. Files are read synchronously, so a server must not call it.
 *
 * @throws WaiterError WTR_RELEASE_INVALID or WTR_RELEASE_TOO_LARGE, or the error of the file system
 */
export async function packFiles(options: PackOptions, output: Writable): Promise<ArchiveFacts> {
  const rules = new EntryRules(options.limits)
  const hash = createHash('sha256')
  let bytes = 0
  async function* measure(archive: Bytes): Bytes {
    for await (const piece of limitBytes(archive, options.limits.bytesMax)) {
      hash.update(piece)
      bytes += piece.length
      yield piece
    }
  }
  const gzip = createGzip({ level: GZIP_LEVEL, chunkSize: PIECE_BYTES })
  await pipeline(joinPieces(writeTar(options, rules)), gzip, measure, output)
  return { id: toReleaseId(hash), bytes, ...rules.content }
}

/**
 * Like `packFiles`, but copies the parts that an earlier archive has too, instead of compressing them again. The result
 * is complete by itself, and the same with any earlier archive or none.
 *
 * @param earlier the descriptor of an archive that this function has written, and that nobody else could change
 */
export async function repackFiles(options: PackOptions, output: Writable, earlier?: number): Promise<ArchiveContent> {
  const rules = new EntryRules(options.limits)
  await pipeline(limitBytes(gzipMembers(writeTar(options, rules), earlier), options.limits.bytesMax), output)
  return rules.content
}

/** Lists all files, links and directories below a directory for `packFiles`. Sockets, pipes and devices are left out. */
export function listFiles(directory: string, limits: ArchiveLimits): ArchivePath[] {
  const paths: ArchivePath[] = []
  const pending = [ARCHIVE_TOP]
  // One path beyond the limit is enough for `packFiles` to refuse the list.
  while (pending.length > 0 && paths.length <= limits.entriesMax) {
    const parent = pending.pop()!
    for (const entry of readdirSync(join(directory, parent), { withFileTypes: true })) {
      const path = joinArchivePaths(parent, toArchivePath(entry.name))
      if (entry.isDirectory()) pending.push(path)
      if (entry.isDirectory() || entry.isFile() || entry.isSymbolicLink()) paths.push(path)
    }
  }
  return paths
}

function* writeTar(options: PackOptions, rules: EntryRules): Generator<Uint8Array> {
  const { directory, paths, extraFiles = {}, system = THIS_SYSTEM } = options
  const extras = new Map(Object.entries(extraFiles).map(([path, content]) => [path, Buffer.from(content)]))
  // Code and pages spell accents in the composed form, and Linux finds a file only by its exact name. Git composes too.
  const compose = (path: string): string => (system.decomposesNames ? path.normalize() : path)
  const onDisk = new Map([...paths, ...extras.keys()].map(path => [compose(path), path]))
  // Check all entries first, so that a folder beyond the limits is refused before any of it is compressed.
  const entries = [...onDisk.keys()].sort().map(path => {
    const extra = extras.get(path)
    const entry: Entry =
      extra === undefined
        ? describeFile(options, onDisk.get(path)!)
        : { path, kind: 'file', bytes: extra.length, isExecutable: false, target: '' }
    return { entry: rules.admit({ ...entry, path, target: compose(entry.target) }), extra, file: onDisk.get(path)! }
  })
  for (const { entry, extra, file } of entries) {
    if (entry.bytes >= MEMBER_BYTES || crc32(entry.path) % ENTRIES_PER_MEMBER === 0) yield CUT
    yield* writeHeader(entry)
    if (extra !== undefined) yield extra
    else if (entry.kind === 'file') yield* readContent(directory, { ...entry, path: file })
    yield padContent(entry.bytes)
  }
  yield TAR_END
}

/** Returns the zeros that follow the content of a file. */
export function padContent(bytes: number): Uint8Array {
  return Buffer.alloc((BLOCK_BYTES - (bytes % BLOCK_BYTES)) % BLOCK_BYTES)
}

function describeFile({ directory, lostModes, system = THIS_SYSTEM }: PackOptions, path: string): Entry {
  const stats = lstatSync(join(directory, path))
  const empty = { path, bytes: 0, isExecutable: true, target: '' }
  if (stats.isDirectory()) return { ...empty, kind: 'directory' }
  if (stats.isSymbolicLink())
    return { ...empty, kind: 'symlink', target: toArchivePath(readlinkSync(join(directory, path)), system) }
  if (!stats.isFile()) throw refuseEntry(path, 'is not a file, a directory or a link')
  const target = lostModes?.links.get(path)
  if (target !== undefined) return { ...empty, kind: 'symlink', target }
  const isExecutable = (stats.mode & 0o100) !== 0 || lostModes?.programs.has(path) === true
  return { ...empty, kind: 'file', bytes: stats.size, isExecutable }
}

export function* writeHeader({ path, kind, bytes, isExecutable, target }: Entry): Generator<Uint8Array> {
  const names = { path: kind === 'directory' ? `${path}/` : path, ...(target === '' ? {} : { linkpath: target }) }
  const mode = isExecutable ? 0o755 : 0o644
  const header = new Header({ ...names, type: TYPES[kind], size: bytes, mode, uid: 0, gid: 0, mtime: FIXED_TIME })
  const block = Buffer.alloc(BLOCK_BYTES)
  // Long names, and names beyond ASCII, need an extended header before the plain one.
  if (header.encode(block)) yield new Pax({ ...names, size: bytes }).encode()
  yield block
}

function* readContent(directory: string, { path, bytes }: Entry): Generator<Uint8Array> {
  using file = openFile(join(directory, path), constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK)
  for (let at = 0; at < bytes;) {
    const piece = Buffer.allocUnsafe(Math.min(PIECE_BYTES, bytes - at))
    const count = readSync(file.fd, piece, 0, piece.length, at)
    if (count === 0) throw refuseEntry(path, 'became shorter while it was packed. Try again')
    at += count
    yield piece.subarray(0, count)
  }
}

/** Joins small pieces, because each write to the compressor is a round trip to another thread. */
function* joinPieces(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  let batch: Uint8Array[] = []
  let bytes = 0
  for (const piece of pieces) {
    batch.push(piece)
    bytes += piece.length
    if (bytes < PIECE_BYTES) continue
    yield Buffer.concat(batch)
    batch = []
    bytes = 0
  }
  yield Buffer.concat(batch)
}
