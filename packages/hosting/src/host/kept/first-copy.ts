/**
 * Gives a newly kept path its first files. It runs as the service's user, and can be repeated after a crash at any line.
 *
 * A directory that the application has written moves by one rename. Whatever takes several steps, such as a database
 * with its journal, gets hard links in a draft first, and loses its old names only when that draft is in place.
 */
import { linkSync, mkdirSync, readdirSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { flushPath } from '@waiter/base/node'
import { OUTPUT_NAMES } from '@waiter/drivers/process-parts'
import { beginsAsDirectory, KEPT_FOLDER, KEPT_HOME, withoutSlash } from '@waiter/services/data'
import { isSameMount } from '../releases/release-folders.ts'
import { link } from './kept-files.ts'
import { ARRIVALS, DRAFT, FIXED_FOLDER, locateHolder, locateKept } from './kept-layout.ts'
import { type CopySource, mergeCopies } from './merge-copies.ts'
import { listInnerPaths } from './nested-state.ts'
import { leaveOwnFiles, noteOrigin, type Origin } from './shipped-files.ts'
import type { Shipment } from './shipped-state.ts'
import {
  copy,
  copyEntry,
  endingsOf,
  hasPlainParents,
  look,
  makeEmpty,
  makeWritable,
  move,
  remove,
  removeIfEmpty,
  requireRoom,
} from './trees.ts'

const REFUSALS: readonly unknown[] = ['EACCES', 'EPERM', 'EXDEV', 'EBUSY']

export interface FirstCopy {
  readonly path: string
  /** An instance's home directory, or a directory with code. */
  readonly from: string | undefined
  /** True if the application has written the files. Those of a release alone are copied. */
  readonly moves?: boolean | undefined
  /** Describes `from` if it is a release directory, whose own files a rollback needs. */
  readonly release?: Shipment | undefined
  readonly servedAt?: CopySource['servedAt']
  readonly origin?: Origin | undefined
  /** Further copies, whose written files join the draft, so that no crash leaves the path with only some of them. */
  readonly others?: readonly CopySource[] | undefined
}

/** Makes the first copy, unless there is one. */
export function fill(dataDirectory: string, first: FirstCopy): void {
  const { path, from = '', release, origin, others = [] } = first
  finishArrivals(dataDirectory)
  if (look(locateHolder(dataDirectory, path)) !== undefined) return
  const kept = join(dataDirectory, KEPT_FOLDER)
  mkdirSync(kept, { recursive: true, mode: 0o700 })
  const [plain, sources] = [withoutSlash(path), listSources(first)]
  // The kept files of narrower paths will take these places.
  const leftOut = listInnerPaths(dataDirectory, path).flatMap(one =>
    endingsOf(join(from, one)).map(end => join(from, one) + end),
  )
  const moves = first.moves === true && sources.length > 0 && isSameMount(from, kept)
  if (!moves) requireRoom(kept, sources, leftOut)
  const own = moves && release !== undefined ? leaveOwnFiles(release, plain, origin?.uploaded ?? {}) : undefined
  if (origin !== undefined)
    noteOrigin(dataDirectory, plain, sources.at(-1) ?? locateKept(dataDirectory, path), origin, own)
  const isWhole = moves && path !== KEPT_HOME && leftOut.length === 0 && look(sources[0]!)?.isDirectory() === true
  if (!isWhole || others.length > 0 || !moveDirectory(sources[0]!, dataDirectory, path))
    draftFiles(dataDirectory, first, { sources, leftOut, moves })
  if (moves && path !== KEPT_HOME) leaveLink(dataDirectory, first)
}

function draftFiles(
  dataDirectory: string,
  { path, from, release, servedAt, others = [] }: FirstCopy,
  { sources, leftOut, moves }: Record<'sources' | 'leftOut', readonly string[]> & { readonly moves: boolean },
): void {
  const [draft, holder] = [makeEmpty(join(dataDirectory, DRAFT)), locateHolder(dataDirectory, path)]
  try {
    for (const source of sources) (moves ? linkTree : copy)(source, join(draft, basename(source)), leftOut)
    const first = from === undefined || sources.length === 0 ? undefined : { from, release, servedAt }
    if (others.length > 0) mergeCopies(dataDirectory, withoutSlash(path), draft, first, others)
    // The link to a file leads nowhere until the application creates it.
    if (readdirSync(draft).length === 0 && path !== KEPT_HOME && beginsAsDirectory(path))
      mkdirSync(join(draft, basename(path)))
    flushPath(draft)
    renameSync(draft, holder)
  } finally {
    remove(draft)
  }
  for (const directory of [dirname(holder), dataDirectory]) flushPath(directory)
  if (moves) for (const source of sources) removeLinked(source, join(holder, basename(source)))
}

/** Puts in place what has left its old directory, and forgets a move that has not begun. */
export function finishArrivals(dataDirectory: string): void {
  const [arrivals, kept] = [join(dataDirectory, ARRIVALS), join(dataDirectory, KEPT_FOLDER)]
  if (look(arrivals) === undefined) return
  for (const name of readdirSync(arrivals))
    if (!removeIfEmpty(join(arrivals, name))) renameSync(join(arrivals, name), join(kept, name))
  removeIfEmpty(arrivals)
  for (const directory of [kept, dataDirectory]) flushPath(directory)
}

function listSources({ path, from }: FirstCopy): readonly string[] {
  if (from === undefined) return []
  if (path === KEPT_HOME)
    return readdirSync(from)
      .filter(name => !OUTPUT_NAMES.some(output => name === output || name.startsWith(`${output}.`)))
      .map(name => join(from, name))
  const source = join(from, withoutSlash(path))
  const isThere = hasPlainParents(from, withoutSlash(path)) && look(source)?.isSymbolicLink() === false
  return isThere ? endingsOf(source).map(end => source + end) : []
}

/** Returns false if the system refuses the rename. */
function moveDirectory(source: string, dataDirectory: string, path: string): boolean {
  const arrival = join(dataDirectory, ARRIVALS, basename(locateHolder('', path)))
  mkdirSync(arrival, { recursive: true, mode: 0o700 })
  for (const directory of [dirname(arrival), dirname(dirname(arrival)), dataDirectory]) flushPath(directory)
  const hasMoved = unlessRefused(() => move(source, join(arrival, basename(source))))
  for (const directory of [arrival, dirname(source)]) flushPath(directory)
  finishArrivals(dataDirectory)
  return hasMoved
}

/** The version that has written the files serves again if the new one fails. */
function leaveLink(dataDirectory: string, { path, from = '', release }: FirstCopy): void {
  const place = join(from, withoutSlash(path))
  if (release !== undefined) link(from, dataDirectory, path, true)
  else if (from === join(dataDirectory, FIXED_FOLDER) && look(place) === undefined)
    symlinkSync(locateKept(dataDirectory, path), place)
}

/** Gives each file a second name, or copies it where the system refuses that. */
function linkTree(from: string, to: string, leftOut: readonly string[]): void {
  const stats = look(from)
  if (stats === undefined || leftOut.includes(from)) return
  if (stats.isDirectory()) {
    copyEntry(from, to, stats)
    for (const name of readdirSync(from)) linkTree(join(from, name), join(to, name), leftOut)
    flushPath(to)
  } else if (!stats.isFile() || !unlessRefused(() => linkSync(from, to))) copy(from, to)
}

/** Removes the old names of the files that `linkTree` has linked, and the directories that this empties. */
function removeLinked(from: string, to: string): void {
  const [source, target] = [look(from), look(to)]
  unlessRefused(() => {
    if (source?.isDirectory() && target?.isDirectory()) {
      makeWritable(from)
      for (const name of readdirSync(from)) removeLinked(join(from, name), join(to, name))
      removeIfEmpty(from)
    } else if (source !== undefined && source.ino === target?.ino) rmSync(from)
  })
}

function unlessRefused(work: () => void): boolean {
  try {
    work()
    return true
  } catch (error) {
    if (!REFUSALS.includes((error as NodeJS.ErrnoException).code)) throw error
    return false
  }
}
