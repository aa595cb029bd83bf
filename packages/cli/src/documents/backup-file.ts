// A backup file is a snapshot of the store, followed by the archives of the releases that the snapshot lists. Each
// archive has a line such as {"archive":"sha256:…","bytes":123} before its bytes. Without releases, the file is just the
// snapshot.
import { createHash } from 'node:crypto'
import { createReadStream, type ReadStream } from 'node:fs'
import { WaiterError } from '@waiter/base'
import { type ReleaseId, type ReleaseRecord, toReleaseId } from '@waiter/releases'
import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import { type SnapshotEntry, type SnapshotHeader, SnapshotReader } from '@waiter/store/port'

const PIECE_BYTES = 256 * 1024
/** No line of a snapshot begins like the line before an archive, and its entries contain no line ends. */
const FIRST_ARCHIVE = Buffer.from('\n{"archive":"')
const ARCHIVE_LINE = /^\{"archive":"(sha256:[0-9a-f]{64})","bytes":([1-9]\d{0,14})\}\n/
const ARCHIVE_LINE_BYTES_MAX = 128

/** A range of bytes in a file. */
export interface FilePart {
  readonly path: string
  readonly start: number
  readonly bytes: number
}

/** A backup file whose checksum and hashes are right. */
export interface Backup {
  readonly header: SnapshotHeader
  readonly snapshot: FilePart
  readonly records: ReadonlyMap<ReleaseId, ReleaseRecord>
  readonly archives: ReadonlyMap<ReleaseId, FilePart>
}

export function renderArchiveLine(id: ReleaseId, bytes: number): string {
  return `${JSON.stringify({ archive: id, bytes })}\n`
}

/** Adds the records of releases among these entries to `records`. */
export function noteReleases(entries: readonly SnapshotEntry[], records: Map<ReleaseId, ReleaseRecord>): void {
  for (const { key, value } of entries) {
    if (!key.startsWith(STORE_PREFIXES.releases)) continue
    try {
      records.set(key.slice(STORE_PREFIXES.releases.length), JSON.parse(value) as ReleaseRecord)
    } catch {
      throw corrupt('the entry of a release is damaged')
    }
  }
}

/** Adds the release that a token runs to `deployed`, if this is the entry of such a token. */
export function noteDeployed({ key, value }: SnapshotEntry, deployed: Map<string, ReleaseId>): void {
  if (!key.startsWith(STORE_PREFIXES.tokens) || !value.includes('"release"')) return
  const { release, deleted } = JSON.parse(value) as TokenRecord
  if (release !== undefined && deleted !== true) deployed.set(key.slice(STORE_PREFIXES.tokens.length), release)
}

/** @throws WaiterError WTR_SNAPSHOT_CORRUPT, or the error of the file system */
export async function checkBackup(path: string): Promise<Backup> {
  const end = await findFirstArchive(path)
  const reader = new SnapshotReader()
  const records = new Map<ReleaseId, ReleaseRecord>()
  let bytes = 0
  for await (const piece of readPart({ path, start: 0, bytes: end })) {
    noteReleases(reader.push(piece), records)
    bytes += piece.length
  }
  const header = reader.finish()
  const archives = new Map<ReleaseId, FilePart>()
  for (let at = bytes; ;) {
    const text = Buffer.concat(await readPart({ path, start: at, bytes: ARCHIVE_LINE_BYTES_MAX }).toArray())
    if (text.length === 0) return { header, snapshot: { path, start: 0, bytes }, records, archives }
    const [line, id = '', size] = ARCHIVE_LINE.exec(text.toString('latin1')) ?? []
    if (line === undefined) throw corrupt('the line before an archive is damaged or cut off')
    const part = { path, start: at + line.length, bytes: Number(size) }
    if ((await hashPart(part)) !== id) throw corrupt(`the archive of the release ${id} is damaged or cut off`)
    archives.set(id, part)
    at = part.start + part.bytes
  }
}

/** Returns a token as it was when the backup was taken. */
export async function findSavedToken({ snapshot }: Backup, token: string): Promise<TokenRecord | undefined> {
  const reader = new SnapshotReader()
  for await (const piece of readPart(snapshot)) {
    const entry = reader.push(piece).find(({ key }) => key === STORE_PREFIXES.tokens + token)
    if (entry !== undefined) return JSON.parse(entry.value) as TokenRecord
  }
  return undefined
}

/** Streams only this range, so that only verified bytes are uploaded even if the file grows afterwards. */
export function readPart({ path, start, bytes }: FilePart): ReadStream {
  return createReadStream(path, { highWaterMark: PIECE_BYTES, start, end: start + bytes - 1 })
}

/** Returns the id that these bytes would have as an archive. */
export async function hashPart(part: FilePart): Promise<ReleaseId> {
  const hash = createHash('sha256')
  for await (const piece of readPart(part)) hash.update(piece)
  return toReleaseId(hash)
}

/** Returns the position of the line before the first archive, or infinity if there is none. */
async function findFirstArchive(path: string): Promise<number> {
  let before: Buffer = Buffer.alloc(0)
  let position = 0
  for await (const piece of createReadStream(path, { highWaterMark: PIECE_BYTES }) as AsyncIterable<Buffer>) {
    const text = Buffer.concat([before, piece])
    const at = text.indexOf(FIRST_ARCHIVE)
    if (at >= 0) return position - before.length + at + 1
    position += piece.length
    before = text.subarray(-FIRST_ARCHIVE.length)
  }
  return Number.POSITIVE_INFINITY
}

function corrupt(why: string): WaiterError {
  return new WaiterError(`The snapshot cannot be used: ${why}.`, { code: 'WTR_SNAPSHOT_CORRUPT', status: 400 })
}
