// Decides which of the files beside the code a deployment keeps by itself, for a token with `auto-keep`.
import {
  type AsideRow,
  beginsAsDirectory,
  isKeepable,
  KEPT_HOME,
  KEPT_PATHS_MAX,
  liesIn,
  overlaps,
  type WrittenPlace,
  withoutSlash,
} from '@waiter/services/data'
import { isClearlyData, isDerived } from './file-worth.ts'
import { EXAMPLES_MAX, mergeTraits } from './temporary-files.ts'
import {
  isAmongUploads,
  isDatabaseName,
  isInstalledCode,
  isStoreName,
  mustStayInRelease,
  placeBesideCode,
  splitAroundKept,
} from './written-files.ts'

/** A directory whose scripts and pages are for browsers. */
const PUBLIC = /^(?:public|static|www|assets)\//
const FOR_BROWSERS = /\.(?:m?js|css|html?)$/

export interface AutoKeepInput {
  /** The places at which hosts have noticed files. */
  readonly places: readonly WrittenPlace[]
  /** The directories with written files, as `waiter data recover` lists them. */
  readonly entries: readonly AsideRow[]
  /** False if a host has not listed its directories. */
  readonly isComplete: boolean
  readonly keep: readonly string[]
  /** The paths that the data directory has already. */
  readonly taken: readonly string[]
  /** The paths that the token has stopped keeping lately, as by a restore. A restore may also have emptied `taken`. */
  readonly dropped: readonly string[]
  /** The files of the new release. Empty if they are unknown. */
  readonly uploaded: readonly string[]
  /** A setting that rules out kept paths, such as `data-directory: false`. */
  readonly conflict: string | undefined
}

export interface FoundPath extends WrittenPlace {
  readonly path: string
  readonly copies: readonly AsideRow[]
}

export type KeepObstacle = 'setting' | 'limits' | 'copies' | 'silent-host' | 'kept-before'

export interface BlockedPath extends FoundPath {
  readonly obstacle: KeepObstacle
}

export interface AutoKeepPlan {
  readonly added: readonly FoundPath[]
  /** The paths with data about which the user must decide. */
  readonly blocked: readonly BlockedPath[]
}

/** Keeps each path that can be kept. Another path blocks the deployment only if it clearly has data. */
export function planAutoKeep(input: AutoKeepInput): AutoKeepPlan {
  const all = findPaths(input)
  const clear = all.filter(mustBeKept)
  const added: FoundPath[] = []
  const blocked: BlockedPath[] = []
  for (const found of new Set(input.keep.length + all.length > KEPT_PATHS_MAX ? clear : [...clear, ...all])) {
    const obstacle = findObstacle(found, added, input)
    if (obstacle === undefined) added.push(found)
    else if (mustBeKept(found)) blocked.push({ ...found, obstacle })
  }
  return { added, blocked }
}

function mustBeKept(place: WrittenPlace): boolean {
  return isClearlyData(place) || (place.when === 'serving' && place.files.some(isInstalledCode))
}

/** Returns true if a place has a store. Where no host has told how its files are written, their names decide. */
export function needsSingleInstance({ holds, when, files }: WrittenPlace): boolean {
  const mayBeStore = (file: string): boolean => !isAmongUploads(file) && (isDatabaseName(file) || isStoreName(file))
  return holds !== undefined || (when === undefined && files.some(mayBeStore))
}

function findObstacle(
  found: FoundPath,
  added: readonly FoundPath[],
  { places, conflict, keep, taken, dropped, isComplete }: AutoKeepInput,
): KeepObstacle | undefined {
  const { path, copies } = found
  if (conflict !== undefined) return 'setting'
  // Hosts report only so many places, so a long list may be incomplete.
  const withData = places.filter(({ files }) => !files.every(isDerived))
  if (!isKeepable(path) || Math.max(keep.length + added.length, withData.length) >= KEPT_PATHS_MAX) return 'limits'
  if (copies.length === 0) return isComplete ? undefined : 'silent-host'
  if ([...taken, ...dropped].some(one => liesIn(path, one))) return 'kept-before'
  // The data directory is on one host, which cannot fetch the copies of another.
  const hosts = [found, ...added].flatMap(one => [...new Set(one.copies.map(({ host }) => host))].sort().join() || [])
  const contents = copies.map(copy => describeContent(copy, path) || copy.id)
  return new Set(hosts).size > 1 || new Set(contents).size > 1 ? 'copies' : undefined
}

/** Returns the same text for equal copies, or an empty one if the content is unknown. */
function describeContent({ digests = {} }: AsideRow, path: string): string {
  return Object.entries(digests)
    .filter(([file]) => isAt(file, path))
    .sort()
    .join()
}

function findPaths({ places, entries, keep, dropped, uploaded, conflict }: AutoKeepInput): readonly FoundPath[] {
  const present = entries.filter(({ place, state }) => place === 'code' && state !== 'dropped')
  // A host that has crashed, or is slow to look, has noticed nothing, but it still lists the directory.
  const listed = present
    .flatMap(entry => entry.keep.map(path => ({ path, files: entry.examples.filter(file => isAt(file, path)) })))
    .map(place => (place.files.length > 0 ? place : describeByName(place.path)))
    .filter(isClearlyData)
  // An owner whose settings now rule out kept paths has dropped them on purpose.
  const earlier = (conflict === undefined ? dropped : [])
    .filter(path => !keep.some(one => overlaps(one, path)) && !hasServerCode(path, uploaded))
    // No host tells what a kept path holds, so any but a directory of uploads may have a database.
    .map(
      (path): WrittenPlace => ({
        ...describeByName(path),
        holds: isAmongUploads(`${path}/a.db`) ? undefined : 'database',
      }),
    )
  const unkept = mergePlaces([...places, ...listed, ...earlier])
    .flatMap(place => narrow(place, uploaded))
    .map(place => (uploaded.length === 0 ? place : widenUpload(place, uploaded)))
    .flatMap(place => splitAroundKept(place, keep))
  return mergePlaces(unkept)
    .filter(({ path, files }) => !keep.some(one => liesIn(path, one)) && !files.every(isDerived))
    .map(place => ({ ...place, copies: present.filter(entry => hasCopy(entry, place.path)) }))
    .filter(place => !isMadeAgain(place))
}

/** Files that each start or each host writes are no data. */
function isMadeAgain({ when, copies }: FoundPath): boolean {
  return when === 'each-start' || (when === 'start' && new Set(copies.map(({ host }) => host)).size > 1)
}

/** If no file of a path is known, its own name decides what it holds. */
function describeByName(path: string): WrittenPlace {
  return { path, files: [beginsAsDirectory(path) ? `${withoutSlash(path)}/` : path] }
}

/** Returns the outermost paths beside the code, each once. */
function mergePlaces(places: readonly WrittenPlace[]): readonly Omit<FoundPath, 'copies'>[] {
  const beside = places.flatMap(({ path, ...rest }) =>
    path === null || path === KEPT_HOME || path.startsWith('/') ? [] : { path, ...rest },
  )
  const paths = beside.map(({ path }) => path).sort()
  const groups = Map.groupBy(beside, ({ path }) => paths.find(outer => liesIn(path, outer))!)
  return Array.from(groups, ([path, some]) => ({
    path,
    files: [...new Set(some.flatMap(({ files }) => files))],
    ...mergeTraits(some),
  }))
}

/** Replaces a directory with code by its written files. Hosts name only a few, so a longer list may be incomplete. */
function narrow(place: WrittenPlace, uploaded: readonly string[]): readonly WrittenPlace[] {
  const isNarrowed = place.path !== null && place.files.length < EXAMPLES_MAX && hasCode(place.path, uploaded)
  return isNarrowed ? placeBesideCode(place.files, uploaded).map(part => ({ ...place, ...part })) : [place]
}

/** Replaces an upload beside the pages of a site by its directory, because more will follow. */
function widenUpload(place: WrittenPlace, uploaded: readonly string[]): WrittenPlace {
  const { path, files } = place
  if (path === null || !files.includes(path) || !PUBLIC.test(path) || isDerived(path)) return place
  if (needsSingleInstance(place) || place.when === 'start') return place
  const directory = path.slice(0, path.lastIndexOf('/'))
  return hasServerCode(directory, uploaded) ? place : { ...place, path: directory }
}

function hasCopy({ keep, examples, superseded }: AsideRow, path: string): boolean {
  if (superseded.some(one => liesIn(path, one))) return false
  return keep.some(one => overlaps(one, path)) || examples.some(file => isAt(file, path))
}

function isAt(file: string, path: string): boolean {
  return liesIn(file, path) || file === `${path}-wal`
}

function hasCode(path: string, uploaded: readonly string[]): boolean {
  return uploaded.some(file => liesIn(file, path) && mustStayInRelease(file))
}

function hasServerCode(path: string, uploaded: readonly string[]): boolean {
  const forServer = uploaded.filter(file => !(PUBLIC.test(file) && FOR_BROWSERS.test(file)))
  return hasCode(path, forServer)
}
