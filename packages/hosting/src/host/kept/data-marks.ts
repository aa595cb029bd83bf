// Notes the state of the stores in a data directory, so that the host can tell whether a start has migrated them.
import { hash } from 'node:crypto'
import { fstatSync, readSync } from 'node:fs'
import { join, relative } from 'node:path'
import { isAmongUploads, isDerived } from '@waiter/applications'
import { judgeByName, KEPT_FOLDER, withoutSlash } from '@waiter/services/data'
import { FIXED_FOLDER, HOME_FOLDER, locateRealKept } from './kept-layout.ts'
import { listBelow, lookBelow, unlessClosed, withFileBelow } from './look-below.ts'

/** The look blocks the host's thread. It goes level by level, because stores lie near the top. */
const ENTRIES_MAX = { all: 500, inDirectory: 100 }
/** A larger file counts as changed whenever it is written. */
const HASHED_BYTES_MAX = 256 * 1024
const SQLITE = 'SQLite format 3\0'
const HEAD_BYTES = 100
const WAL_HEAD_BYTES = 32
const FRAME_HEAD_BYTES = 24
/** SQLite empties its log at 1,000 frames by default. */
const FRAMES_MAX = 10_000

/** A kept path, or the data directory itself. */
export interface Place {
  /** How the application calls it. */
  readonly name: string
  /** A directory that the application cannot replace, and the path below it. */
  readonly root: string
  readonly path: string
}

/** The files of one place, by the part of their path that follows it, each with a text that changes in a migration. */
export type Marks = ReadonlyMap<string, string>

export function listPlaces(
  dataDirectory: string,
  keep: readonly string[],
  mounts: readonly { readonly source: string; readonly target: string }[] | undefined,
): readonly Place[] {
  const kept =
    mounts?.map(({ source, target }) => ({ name: target, root: source, path: '.' })) ??
    keep.map(name => ({
      name: withoutSlash(name),
      root: dataDirectory,
      path: relative(dataDirectory, locateRealKept(dataDirectory, name)),
    }))
  return [{ name: '$WAITER_DATA', root: dataDirectory, path: '.' }, ...kept]
}

export function readMarks(place: Place): Marks {
  const marks = new Map<string, string>()
  const queue = ['']
  for (const below of queue) {
    const [name, path] = [place.name + below, join(place.path, below)]
    const isWaiters = [FIXED_FOLDER, HOME_FOLDER].includes(below.slice(1)) || below.startsWith(`/${KEPT_FOLDER}`)
    if (isWaiters || !mayBeStore(name)) continue
    // The user of a container may have closed a file to Waiter, which must not keep the service from starting.
    const mark = unlessClosed(() => readMark(place, below))
    if (mark !== undefined) marks.set(below, mark)
    if (mark !== undefined || queue.length >= ENTRIES_MAX.all || !mayBeStore(`${name}/`)) continue
    const entries = unlessClosed(() => listBelow(place.root, path, ENTRIES_MAX.inDirectory)) ?? []
    queue.push(...entries.map(entry => `${below}/${entry}`))
  }
  return marks
}

/** Returns the name of a file that has changed or gone. A new file does not concern the code that never had it. */
export function findChanged(place: Place, marks: Marks): string | undefined {
  for (const [below, mark] of marks) if (unlessClosed(() => readMark(place, below)) !== mark) return place.name + below
  return undefined
}

/** Returns false for uploads, and for the files of tools. */
function mayBeStore(name: string): boolean {
  return judgeByName(name) !== 'tool' && !isAmongUploads(`${name}.db`)
}

function readMark(place: Place, below: string): string | undefined {
  const [name, path] = [place.name + below, join(place.path, below)]
  const stats = lookBelow(place.root, path)
  if (!stats?.isFile() || stats.size === 0 || name.endsWith('-wal')) return undefined
  const head = withFileBelow(place.root, path, file => readAt(file, 0, HEAD_BYTES))
  // SQLite also writes for new rows, and when it closes the log of an earlier process. Only the schema counts.
  if (head?.toString('latin1', 0, SQLITE.length) === SQLITE) {
    const latest = withFileBelow(place.root, `${path}-wal`, readLoggedHead) ?? head
    return `${latest.readUInt32BE(40)} ${latest.readUInt32BE(60)}`
  }
  if (judgeByName(name) !== 'data' || isDerived(name)) return undefined
  if (stats.size > HASHED_BYTES_MAX) return `${stats.size} ${stats.mtimeMs}`
  // Many applications write their store at each start, with the content that it had.
  return withFileBelow(place.root, path, file => hash('sha256', readAt(file, 0, stats.size)))
}

/** Returns the last committed beginning of a database from its write-ahead log, if the log has one. */
function readLoggedHead(file: number): Buffer | undefined {
  const head = readAt(file, 0, WAL_HEAD_BYTES)
  const frameBytes = FRAME_HEAD_BYTES + head.readUInt32BE(8)
  const count = Math.min(FRAMES_MAX, Math.floor((fstatSync(file).size - WAL_HEAD_BYTES) / frameBytes))
  let [written, committed]: (Buffer | undefined)[] = []
  for (let index = 0; index < count; index++) {
    const frame = readAt(file, WAL_HEAD_BYTES + index * frameBytes, FRAME_HEAD_BYTES + HEAD_BYTES)
    // A frame with another salt is left over from before the log began anew.
    if (!frame.subarray(8, 16).equals(head.subarray(16, 24))) break
    if (frame.readUInt32BE(0) === 1) written = frame.subarray(FRAME_HEAD_BYTES)
    if (frame.readUInt32BE(4) > 0) committed = written
  }
  return committed
}

/** Bytes beyond the end of the file are 0. */
function readAt(file: number, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  readSync(file, bytes, 0, length, position)
  return bytes
}
