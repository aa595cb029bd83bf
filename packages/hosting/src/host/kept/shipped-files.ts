/**
 * Gives a kept path the files of a release, and leaves those of the application alone. It runs as the service's user,
 * perhaps beside instances, and can be repeated after a crash at any line.
 *
 * A list has the content of each file that Waiter has put there. A file with any other content is the application's. So
 * only the files in which two releases differ are read, and no kept directory is listed.
 */
import { createHash } from 'node:crypto'
import {
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  renameSync,
  rmdirSync,
  type Stats,
  statSync,
  unlinkSync,
  utimesSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { flushPath, isDiskFull, openFile } from '@waiter/base/node'
import { parseJson } from '@waiter/drivers/process-parts'
import { liesIn, overlaps } from '@waiter/services/data'
import { DRAFT, locateNote, locateRealKept, NOTES_FOLDER, REPLACED_FOLDER } from './kept-layout.ts'
import { listLeftOwn, OWN_NAMES } from './left-own.ts'
import { listInnerPaths } from './nested-state.ts'
import { DISPLACED, listDisplaced, nameShipment, readShipped, SHIPPED_FILE, type Shipment } from './shipped-state.ts'
import { copyEntry, hasPlainParents, look, makeEmpty, moveAside, remove, saveJson, share } from './trees.ts'

const LIST_FILE = `${SHIPPED_FILE}.files`
/** The limit on the list. A file beyond it counts as the application's. */
const FILES_MAX = 500_000
const JOURNALS = ['-wal', '-journal', '-shm']
const DIRECTORY = '/'
/** A release's file gets a time that is this much earlier. It must stay recent, because browsers' caches compare it. */
const PREDATED_MS = 1_000
/** The content of what Waiter must not touch, such as a file behind a link. */
const FOREIGN = '?'
const EXECUTABLE = '*'
/** The application has closed or filled a directory, or has just changed the entry. */
const REFUSALS: readonly unknown[] = ['EACCES', 'EPERM', 'EXDEV', 'EBUSY', 'EEXIST', 'ENOTEMPTY', 'ENOTDIR', 'ENOENT']
const PIECE = Buffer.alloc(256 * 1024)

/** Maps names, as the application knows them, to contents. The name of a directory ends with a slash. */
type Contents = Map<string, string>
/** A name and its next content, which is missing for a removal. */
type Change = readonly [name: string, content?: string]

interface OwnFile {
  readonly source: string
  /** Undefined if the application has changed the file in the release directory, so that the original is unknown. */
  readonly content: string | undefined
}

type OwnFiles = ReadonlyMap<string, OwnFile>

/** The release with which a first copy has begun. */
export interface Origin {
  readonly shipment: Shipment | undefined
  /** The hashes of the release's upload, which also has the files that the application has since deleted. */
  readonly uploaded: Readonly<Record<string, string>>
}

/**
 * Gives a release's own files a second name among its notes, before their path moves out of the release. A rollback
 * needs them. A file that the application writes later is then the application's under both names.
 */
export function leaveOwnFiles(shipment: Shipment, path: string, uploaded: Origin['uploaded']): OwnFiles {
  const { directory } = shipment
  const [own, note] = [listOwn(shipment, path), locateNote(directory, path)]
  const known = [...own].filter(([, { content }]) => content !== undefined)
  const names = [...own].flatMap(([name, { content }]) => (content !== undefined || name in uploaded ? name : []))
  if (names.length === 0) return own
  mkdirSync(dirname(note), { recursive: true })
  saveJson(note + OWN_NAMES, names)
  for (const [name, { source }] of known) {
    const place = join(note + DISPLACED, relative(path, name))
    mkdirSync(name.endsWith('/') ? place : dirname(place), { recursive: true })
    if (!name.endsWith('/')) share(source, place)
  }
  return own
}

/**
 * Notes which files of a first copy have come with a release.
 *
 * @param copy the path's files
 * @param listed the release's own files, if the caller has them already
 */
export function noteOrigin(dataDirectory: string, path: string, copy: string, origin: Origin, listed?: OwnFiles): void {
  const { shipment, uploaded } = origin
  const inner = listInnerPaths(dataDirectory, path)
  const isCopied = (name: string): boolean => liesIn(name, path) && !inner.some(one => liesIn(name, one))
  const list = new Map([...readList(dataDirectory)].filter(([name]) => !isCopied(name)))
  for (const [name, hash] of Object.entries(uploaded)) if (isCopied(name)) list.set(name, hash)
  // A wrong entry could cost a file, and the times in a restored directory prove nothing.
  for (const [name, { content }] of shipment === undefined || isRestored(shipment)
    ? []
    : (listed ?? listOwn(shipment, path)))
    if (content !== undefined && isCopied(name) && look(join(copy, relative(path, name)))) list.set(name, content)
  noteShipment(dataDirectory, path, '')
  saveList(dataDirectory, list)
}

/**
 * Returns the conflicts: the files that the release has added, changed or removed, and the application too.
 *
 * @param taken the paths in which the release's copy wins. The application's goes to the folder of replaced files.
 */
export function bringShipment(
  dataDirectory: string,
  path: string,
  shipment: Shipment,
  taken: readonly string[],
): readonly string[] {
  // Without its directory, the release would seem to have no files.
  statSync(shipment.directory)
  const [own, list] = [listOwn(shipment, path), readList(dataDirectory)]
  const names = [...new Set([...own.keys(), ...list.keys()])]
    .filter(name => liesIn(name, path) && (!own.has(name) || own.get(name)?.content !== undefined))
    .sort()
  const wanted = (name: string): string | undefined => own.get(name)?.content
  const kept = new KeptTree(dataDirectory, path)
  for (const name of names.filter(name => taken.some(one => liesIn(name, one)))) {
    if (!isSame(kept.read(name), wanted(name))) kept.setAside(name)
    if (kept.read(name) === undefined) list.delete(name)
    else if (isSame(kept.read(name), wanted(name))) list.set(name, wanted(name)!)
  }
  const differing = names.filter(name => list.get(name) !== wanted(name))
  const changes = differing.flatMap((name): Change[] => {
    const [before, present, next] = [list.get(name), kept.read(name), wanted(name)]
    // A file that the application has written stays the application's, even if a release has an equal one.
    if (isSame(present, before) || (before === undefined && present === FOREIGN))
      return [next === undefined ? [name] : [name, next]]
    return []
  })
  if (changes.length > 0) change(kept, list, changes, own)
  try {
    if (differing.length + taken.length > 0) saveList(dataDirectory, list)
    noteShipment(dataDirectory, path, nameShipment(shipment, path))
  } catch (error) {
    // The files are right, and the next start notes that.
    if (!isDiskFull(error)) throw error
  }
  const isConflict = (name: string): boolean =>
    !name.endsWith('/') && list.get(name) !== wanted(name) && !isSame(kept.read(name), wanted(name))
  return differing.filter(isConflict)
}

/** Copies all new files before it changes any, so that a full disk leaves the earlier release complete. */
function change(kept: KeptTree, list: Contents, changes: readonly Change[], own: OwnFiles): void {
  const { dataDirectory, path } = kept
  const draft = makeEmpty(join(dataDirectory, DRAFT))
  const added = changes.filter(([, content]) => content !== undefined)
  try {
    for (const [index, [name]] of added.entries()) {
      const { source } = own.get(name)!
      const copy = join(draft, `${index}`)
      if (name.endsWith('/') || !copyEntry(source, copy, look(source)!)) continue
      // A file that is older than its creation does not count as one that the application has rewritten.
      const time = new Date(Date.now() - PREDATED_MS)
      utimesSync(copy, time, time)
      flushPath(copy)
    }
    noteShipment(dataDirectory, path, '')
    saveList(dataDirectory, list, changes)
    const removed = changes.filter(([, content]) => content === undefined).toReversed()
    for (const [name] of removed) if (kept.replace(name, list.get(name))) list.delete(name)
    for (const [index, [name, content]] of added.entries())
      if (kept.replace(name, list.get(name), join(draft, `${index}`))) list.set(name, content!)
    kept.flush()
  } finally {
    remove(draft)
  }
}

/** The files of one kept path. No method follows a link. */
class KeptTree {
  readonly dataDirectory: string
  readonly path: string
  readonly #root: string
  readonly #changed = new Set<string>()

  constructor(dataDirectory: string, path: string) {
    this.dataDirectory = dataDirectory
    this.path = path
    this.#root = locateRealKept(dataDirectory, path)
  }

  read(name: string): string | undefined {
    const place = this.#locate(name)
    return unlessRefused(() => {
      if (!this.#isReachable(place)) return FOREIGN
      const stats = look(place)
      if (stats === undefined) return undefined
      // A database may have all its changes in its journal.
      const isOpen = stats.isFile() && JOURNALS.some(end => look(place + end)?.isFile())
      return isOpen || stats.isDirectory() !== name.endsWith('/') ? FOREIGN : readContent(place, stats)
    }, FOREIGN)
  }

  /** Puts a draft, or nothing, in the place of an entry. Returns false unless the entry still has the expected content. */
  replace(name: string, expected: string | undefined, draft?: string): boolean {
    const place = this.#locate(name)
    return unlessRefused(() => {
      const seen = look(place)
      // An instance may write while a large file is read.
      if (!isSame(this.read(name), expected) || look(place)?.ctimeMs !== seen?.ctimeMs) return false
      if (draft === undefined) (name.endsWith('/') ? rmdirSync : unlinkSync)(place)
      else if (expected !== undefined) renameSync(draft, place)
      else {
        mkdirSync(name.endsWith('/') ? place : dirname(place), { recursive: true })
        // Unlike a rename, this overwrites nothing.
        if (!name.endsWith('/')) linkSync(draft, place)
      }
      this.#changed.add(dirname(place))
      return true
    }, false)
  }

  setAside(name: string): void {
    const place = this.#locate(name)
    // A directory may have files that no release knows.
    if (this.read(name) === DIRECTORY) return
    const aside = join(this.dataDirectory, REPLACED_FOLDER, name.replace(/\/$/, ''))
    unlessRefused(() => {
      if (!this.#isReachable(place)) return
      for (const end of [...JOURNALS.filter(one => look(place + one)?.isFile()), ''])
        moveAside(place + end, aside + end)
    }, undefined)
  }

  flush(): void {
    for (const directory of this.#changed) if (look(directory)?.isDirectory()) flushPath(directory)
  }

  #locate(name: string): string {
    return join(this.#root, relative(this.path, name))
  }

  #isReachable(place: string): boolean {
    return hasPlainParents(this.dataDirectory, relative(this.dataDirectory, place))
  }
}

/** Lists what a release has at a path, whether that is still in its place or has made way for a link. */
export function listOwn(shipment: Shipment, path: string): OwnFiles {
  const { directory, completedAtMs } = shipment
  const files = new Map<string, OwnFile>()
  const [bornAtMs, hasNewTimes] = [look(directory)?.birthtimeMs ?? 0, isRestored(shipment)]
  const left = listLeftOwn(directory)
  // A move, and the restore of a whole host, change the ctime. An older file has come with a directory that was moved in.
  const isOwn = ({ mtimeMs, ctimeMs }: Stats, isMoved: boolean): boolean =>
    isMoved || hasNewTimes ? mtimeMs <= completedAtMs : ctimeMs <= completedAtMs && ctimeMs >= bornAtMs
  const isAmongNotes = (source: string): boolean => source.startsWith(join(directory, NOTES_FOLDER))
  const visit = (source: string, name: string, isMoved = false): void => {
    const stats = overlaps(name, path) ? look(source) : undefined
    if (stats === undefined) return
    const key = stats.isDirectory() ? `${name}/` : name
    // The journal of the release's database would damage the application's.
    const isJournal = JOURNALS.some(end => key.endsWith(end) && look(source.slice(0, -end.length))?.isFile())
    if (liesIn(name, path) && key !== `${path}/` && !isJournal && !files.has(key))
      files.set(key, {
        source,
        content: isOwn(stats, isMoved || (left.has(key) && isAmongNotes(source)))
          ? readContent(source, stats)
          : undefined,
      })
    if (stats.isDirectory() && (stats.mode & 0o500) === 0o500)
      for (const child of readdirSync(source)) visit(join(source, child), join(name, child))
  }
  for (const place of listDisplaced(directory, path)) visit(locateNote(directory, place) + DISPLACED, place, true)
  if (look(locateNote(directory, path)) === undefined && hasPlainParents(directory, path))
    visit(join(directory, path), path)
  for (const name of left)
    if (liesIn(name, path) && !files.has(name)) files.set(name, { source: '', content: undefined })
  return files
}

function unlessRefused<T>(work: () => T, otherwise: T): T {
  try {
    return work()
  } catch (error) {
    if (!REFUSALS.includes((error as NodeJS.ErrnoException).code)) throw error
    return otherwise
  }
}

function isRestored({ directory, completedAtMs }: Shipment): boolean {
  return (look(directory)?.birthtimeMs ?? 0) > completedAtMs
}

function readContent(place: string, stats: Stats): string {
  if (stats.isDirectory()) return DIRECTORY
  if (stats.isSymbolicLink()) return `>${readlinkSync(place)}>`
  if (!stats.isFile()) return FOREIGN
  const hash = createHash('sha256')
  using file = openFile(place)
  for (let bytes = readSync(file.fd, PIECE); bytes > 0; bytes = readSync(file.fd, PIECE))
    hash.update(PIECE.subarray(0, bytes))
  return hash.digest('hex') + (stats.mode & 0o100 ? EXECUTABLE : '')
}

/** An application that only changes the rights of a file has not changed the file. */
function isSame(present: string | undefined, known: string | undefined): boolean {
  return present !== FOREIGN && present?.replace(/\*$/, '') === known?.replace(/\*$/, '')
}

/** Reads the list, and finds out which of its changes were made before a crash. */
function readList(dataDirectory: string): Contents {
  const file = join(dataDirectory, LIST_FILE)
  const stored = (look(file) && parseJson(readFileSync(file, 'utf8'))) ?? {}
  const { files = [], changes = [] } = stored as { files?: [string, string][]; changes?: Change[] }
  const list: Contents = new Map(files)
  const trees = Array.from(readShipped(dataDirectory).keys(), path => new KeptTree(dataDirectory, path))
  for (const [name, content] of changes) {
    const tree = trees.find(({ path }) => liesIn(name, path))
    if (tree === undefined) continue
    const present = tree.read(name)
    // A directory may have replaced a removed file, or a file a removed directory.
    if (content === undefined && (present === undefined || present === FOREIGN)) list.delete(name)
    else if (content !== undefined && isSame(present, content)) list.set(name, content)
  }
  return list
}

function saveList(dataDirectory: string, list: Contents, changes: readonly Change[] = []): void {
  saveJson(join(dataDirectory, LIST_FILE), { files: [...list].slice(0, FILES_MAX), changes })
}

function noteShipment(dataDirectory: string, path: string, name: string): void {
  const others = [...readShipped(dataDirectory)].filter(([one]) => !overlaps(one, path))
  saveJson(join(dataDirectory, SHIPPED_FILE), Object.fromEntries([...others, [path, name]]))
}
