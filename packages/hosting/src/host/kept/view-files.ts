/**
 * Lets a pinned service see the token's uploads and its own release's files in one kept directory. It runs as the
 * service's user, beside instances, and can be repeated after a crash at any line.
 *
 * A directory is shared by one link if that hides none of the release's files. Any other directory gets a view: a folder
 * with a link for each entry, to the release's copy if there is one, and otherwise to the kept one.
 */
import { hash, randomUUID } from 'node:crypto'
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  type Stats,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join, relative } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { locateKept, locateNote, REPLACED_FOLDER, VIEWS_FOLDER } from './kept-layout.ts'
import { DISPLACED, type Shipment } from './shipped-state.ts'
import { copy, look, moveAside, remove, share } from './trees.ts'

/** The limit on the folders that the host watches for one kept path. */
const WATCHED_MAX = 200
/** A file that has not changed for so long counts as complete. */
const REST_MS = 60_000
const DRAFT_END = '.waiter-draft'
/** A larger file counts as different. */
const COMPARED_BYTES_MAX = 32 * 1024 * 1024

export interface ViewOrder {
  readonly path: string
  readonly shipment: Shipment
  /** True if the kept path has the files of this very release. */
  readonly isShipped: boolean
  /** False if no pinned service is known to run in the release, which then gets no view that it lacks. */
  readonly isPinned: boolean
}

/** One directory in a kept path. */
interface Place {
  /** Its path, as the application knows it. */
  readonly name: string
  readonly own: string
  readonly kept: string
}

/** Adds what was written in the views to the kept files, and updates the links. Returns the folders whose change needs a repetition. */
export function updateViews(dataDirectory: string, order: ViewOrder): readonly string[] {
  const { path, shipment, isShipped, isPinned } = order
  const release = shipment.directory
  const top = { name: path, own: locateNote(release, path) + DISPLACED, kept: locateKept(dataDirectory, path) }
  if (!look(top.own)?.isDirectory() || !isDirectory(top.kept)) return []
  const views = new Views(order, top, dataDirectory)
  const target = views.choose(top)
  // The keep step deals with a link that the application has replaced.
  if ((isPinned || isShipped) && look(join(release, path))?.isSymbolicLink()) views.point(join(release, path), target)
  return views.watched.slice(0, WATCHED_MAX)
}

class Views {
  readonly watched: string[] = []
  readonly #top: Place
  readonly #replaced: string
  readonly #folder: string
  readonly #completedAtMs: number
  readonly #isShipped: boolean

  constructor({ shipment: { directory, completedAtMs }, isShipped }: ViewOrder, top: Place, dataDirectory: string) {
    this.#top = top
    this.#replaced = join(dataDirectory, REPLACED_FOLDER, top.name)
    this.#folder = join(directory, VIEWS_FOLDER)
    this.#completedAtMs = completedAtMs
    this.#isShipped = isShipped
  }

  /** Returns the directory that the pinned service must see at a place. */
  choose(place: Place): string {
    const view = this.#locateView(place.name)
    if (look(view) !== undefined) this.#adopt(view, place)
    const own = new Map(readdirSync(place.own).flatMap(name => this.#chooseOwn(place, name)))
    this.watched.push(place.kept)
    const isShared = this.#isShipped || own.size === 0
    if (!isShared || look(view) !== undefined) this.watched.unshift(view)
    if (isShared) return place.kept
    mkdirSync(view, { recursive: true })
    const kept = isDirectory(place.kept) ? readdirSync(place.kept) : []
    const targets = new Map([...kept.map(name => [name, join(place.kept, name)] as const), ...own])
    const links = readLinks(view)
    // A file that has just been written or renamed in the view waits for the next repetition.
    const moved = [...links].filter(([name, target]) => this.#isMoved(join(place.kept, name), target))
    const [newNames, renamed] = [new Set(moved.map(([name]) => name)), new Set(moved.map(([, target]) => target))]
    for (const [name, target] of targets) {
      const isDue = links.has(name) ? ![target, undefined].includes(links.get(name)) : !renamed.has(target)
      if (isDue && !newNames.has(name) && look(join(view, name))?.isSymbolicLink() !== false)
        this.point(join(view, name), target)
    }
    for (const name of links.keys())
      if (!targets.has(name) && isDangling(join(view, name))) rmSync(join(view, name), { force: true })
    return view
  }

  /** Makes a link, or replaces a link or a file in one step. */
  point(link: string, target: string): void {
    if (look(link)?.isSymbolicLink() && readlinkSync(link) === target) return
    const draft = join(this.#folder, 'draft')
    mkdirSync(this.#folder, { recursive: true })
    rmSync(draft, { force: true })
    symlinkSync(target, draft)
    renameSync(draft, link)
  }

  /** Returns an entry of the release with its target, unless the kept entry will do. */
  #chooseOwn(parent: Place, name: string): readonly (readonly [string, string])[] {
    const place = { name: join(parent.name, name), own: join(parent.own, name), kept: join(parent.kept, name) }
    const stats = look(place.own)!
    if (stats.isDirectory()) {
      const target = this.choose(place)
      return target === place.kept ? [] : [[name, target]]
    }
    // A later file is an outdated copy of the application's.
    return stats.mtimeMs > this.#completedAtMs || isEqual(place.own, place.kept) ? [] : [[name, place.own]]
  }

  #locateView(name: string): string {
    return join(this.#folder, hash('md5', name))
  }

  /** Returns true if a link leads to another kept entry than its name says. */
  #isMoved(to: string, target: string | undefined): target is string {
    return target !== to && target?.startsWith(`${this.#top.kept}/`) === true && look(target) !== undefined
  }

  #adopt(view: string, place: Place): void {
    // The release's own file has been replaced, which must not change that of the serving version.
    const isOwn = (name: string): boolean => look(join(place.own, name)) !== undefined
    const links = [...readLinks(view)].filter(([name, target]) => target !== join(place.kept, name) && !isOwn(name))
    // A file must leave its old name before another one takes that.
    const sources = new Set(links.map(([, target]) => target))
    const isTaken = (name: string): number => Number(sources.has(join(place.kept, name)))
    for (const [name] of links.sort(([a], [b]) => isTaken(a) - isTaken(b)))
      this.#adoptLink(join(view, name), join(place.kept, name))
    for (const entry of readdirSync(view, { withFileTypes: true })) {
      if (entry.isSymbolicLink() || (!entry.isDirectory() && isOwn(entry.name))) continue
      const [from, to] = [join(view, entry.name), join(place.kept, entry.name)]
      mkdirSync(place.kept, { recursive: true })
      if (entry.isDirectory()) this.#adoptDirectory(from, to)
      else this.#adoptFile(from, to)
      flushPath(`${place.kept}/`)
    }
  }

  /** An application often writes an upload under one name, and then renames or copies it. By then, that may be a link. */
  #adoptLink(link: string, to: string): void {
    const target = readLink(link)
    if (this.#isMoved(to, target)) {
      const view = this.#locateView(join(this.#top.name, relative(this.#top.kept, dirname(target))))
      const isRenamed = look(view) !== undefined && readLink(join(view, basename(target))) !== target
      const from = isRenamed ? target : to + DRAFT_END
      mkdirSync(dirname(to), { recursive: true })
      remove(to + DRAFT_END)
      if (!isRenamed) copy(target, from)
      this.#setAside(to, to)
      renameSync(from, to)
    }
    if (isDangling(link) ? look(to) !== undefined : this.#isMoved(to, target)) this.point(link, to)
  }

  /** Across file systems, a copy would miss later writes. So the original stays, and each change is copied until it rests. */
  #adoptFile(from: string, to: string): void {
    const [before, note] = [look(from), join(this.#folder, `${hash('md5', from)}.copied`)]
    if (!before?.isFile()) return
    const [original, copied] = existsSync(note) ? readFileSync(note, 'utf8').split('\n') : []
    const added = original === stamp(before) ? undefined : this.#addFile(from, to, before, copied)
    const isLinked = added?.ino === before.ino && added.dev === before.dev
    if (added !== undefined && !isLinked) writeFileSync(note, `${stamp(before)}\n${stamp(added)}`)
    const after = look(from)
    const rests = stamp(after) === stamp(before) && Date.now() - before.mtimeMs > REST_MS
    if (after?.ino === before.ino && (isLinked || rests)) {
      this.point(from, to)
      rmSync(note, { force: true })
    }
    // The changed time of the view asks for a repetition.
    else utimesSync(dirname(from), new Date(), new Date())
  }

  /**
   * Of two files with one name, the earlier is set aside. A hard link lets an upload in progress go on into the kept file.
   *
   * @param copied the stamp of the last copy of this file
   */
  #addFile(from: string, to: string, { ino, dev, ctimeMs }: Stats, copied: string | undefined): Stats | undefined {
    const draft = to + DRAFT_END
    remove(draft)
    share(from, draft)
    const [added, kept] = [look(draft), look(to)]
    if (added === undefined) return undefined
    const isOther = kept !== undefined && stamp(kept) !== copied && (kept.ino !== ino || kept.dev !== dev)
    if (isOther && (kept.isDirectory() || kept.mtimeMs > ctimeMs)) this.#setAside(draft, to)
    else {
      if (isOther) this.#setAside(to, to)
      renameSync(draft, to)
      // A rename between two links of one file does nothing.
      rmSync(draft, { force: true })
    }
    return added
  }

  #setAside(file: string, kept: string): void {
    moveAside(file, join(this.#replaced, relative(this.#top.kept, kept)))
  }

  /** The original stays in the release, because a process may still write there. */
  #adoptDirectory(from: string, to: string): void {
    share(from, to)
    const original = join(this.#folder, randomUUID())
    renameSync(from, original)
    try {
      this.point(from, to)
    } catch (error) {
      // An instance has made the directory again, which the next repetition takes.
      if (!look(from)?.isDirectory()) throw error
    }
    // An instance may have added files meanwhile.
    share(original, to)
  }
}

/** A link that has gone since the listing has no target. */
function readLinks(folder: string): ReadonlyMap<string, string | undefined> {
  const links = readdirSync(folder, { withFileTypes: true }).filter(entry => entry.isSymbolicLink())
  return new Map(links.map(({ name }) => [name, readLink(join(folder, name))]))
}

function readLink(path: string): string | undefined {
  return look(path)?.isSymbolicLink() ? readlinkSync(path) : undefined
}

function isDangling(path: string): boolean {
  return readLink(path) !== undefined && !existsSync(path)
}

/** Changes whenever a file is written or replaced. */
function stamp(stats: Stats | undefined): string {
  return [stats?.ino, stats?.size, stats?.mtimeMs].join()
}

function isDirectory(path: string): boolean {
  return look(`${path}/`)?.isDirectory() === true
}

function isEqual(one: string, other: string): boolean {
  const [a, b] = [look(one), look(other)]
  if (a?.isSymbolicLink() && b?.isSymbolicLink()) return readlinkSync(one) === readlinkSync(other)
  if (!a?.isFile() || !b?.isFile() || a.size !== b.size || a.size > COMPARED_BYTES_MAX) return false
  return readFileSync(one).equals(readFileSync(other))
}
