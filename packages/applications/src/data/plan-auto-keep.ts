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
import { EXAMPLES_MAX } from './temporary-files.ts'
import { hasDataName, isCode, mustStayInRelease, placeBesideCode, splitAroundKept } from './written-files.ts'

const CACHE = /(?<![a-z])cache[ds]?(?![a-z])|^storage\/framework\//i
const BUILD_OUTPUT = /(?:^|\/)(?:dist|build|generated|compiled)\/|\.(?:map|webmanifest)$|manifest\.json$/
/** Tools rewrite these files when a server starts. */
const TOOL_FILE =
  /(?:^|\/)(?:[\w.]+[-.]lock(?:\.\w+)?|[jt]sconfig\.json|(?:swagger|openapi)[\w-]*\.\w+|schema\.g(?:raph)?ql)$/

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
  /** The files of the new release. */
  readonly uploaded: readonly string[]
  /** A setting that rules out a single instance with a data directory, such as `min-instances: 2`. */
  readonly conflict: string | undefined
  /** The instances that have requests now. Others may only stay for a session or a rollback. */
  readonly busyInstances: number
}

export interface FoundPath {
  readonly path: string
  readonly files: readonly string[]
  readonly copies: readonly AsideRow[]
}

export type KeepObstacle = 'setting' | 'code' | 'name' | 'too-many' | 'copies' | 'kept-before' | 'silent-host'

export interface BlockedPath extends FoundPath {
  readonly obstacle: KeepObstacle
}

export interface AutoKeepPlan {
  readonly added: readonly FoundPath[]
  /** The paths with data about which the user must decide. */
  readonly blocked: readonly BlockedPath[]
}

/** Keeps each path that can be kept without harm. Another path blocks the deployment only if it clearly has data. */
export function planAutoKeep(input: AutoKeepInput): AutoKeepPlan {
  const all = findPaths(input)
  const clear = all.filter(isClearlyData)
  const isScaling = input.busyInstances > 1 && clear.length === 0
  const wanted = isScaling || input.keep.length + all.length > KEPT_PATHS_MAX ? clear : all
  const added: FoundPath[] = []
  const blocked: BlockedPath[] = []
  for (const found of new Set([...clear, ...wanted])) {
    const obstacle = findObstacle(found, added, input)
    if (obstacle === undefined) added.push(found)
    else if (isClearlyData(found)) blocked.push({ ...found, obstacle })
  }
  return { added, blocked }
}

function findObstacle(
  { path, copies }: FoundPath,
  added: readonly FoundPath[],
  { places, conflict, uploaded, keep, taken, dropped, isComplete }: AutoKeepInput,
): KeepObstacle | undefined {
  if (conflict !== undefined) return 'setting'
  if (hasCode(path, uploaded)) return 'code'
  if (!isKeepable(path)) return 'name'
  // Hosts report no more places than that, so a full list may be incomplete.
  if (Math.max(keep.length + added.length, places.length) >= KEPT_PATHS_MAX) return 'too-many'
  if (copies.length > 0 && [...taken, ...dropped].some(one => liesIn(path, one))) return 'kept-before'
  // The data directory is on one host, which cannot fetch the copies of another.
  const hosts = new Set([...copies, ...added.flatMap(one => one.copies)].map(({ host }) => host))
  if (copies.length > 1 || hosts.size > 1) return 'copies'
  return copies.length === 0 && !isComplete ? 'silent-host' : undefined
}

function findPaths({ places, entries, keep, dropped, uploaded, conflict }: AutoKeepInput): readonly FoundPath[] {
  const present = entries.filter(({ place, state }) => place === 'code' && state !== 'dropped')
  // A host that has crashed, or is slow to look, has noticed nothing, but it still lists the directory.
  const listed = present
    .flatMap(entry => entry.keep.map(path => ({ path, files: entry.examples.filter(file => isAt(file, path)) })))
    .map(place => (place.files.length > 0 ? place : describeByName(place.path)))
    .filter(isClearlyData)
  // An owner who now asks for several instances has dropped the paths on purpose.
  const earlier = (conflict === undefined ? dropped : [])
    .filter(path => !keep.some(one => overlaps(one, path)) && !hasCode(path, uploaded))
    .map(describeByName)
  const unkept = mergePlaces([...places, ...listed, ...earlier])
    .flatMap(place => splitAroundKept(place, keep))
    .flatMap(place => narrow(place, uploaded))
  return mergePlaces(unkept)
    .filter(({ path, files }) => !keep.some(one => liesIn(path, one)) && !files.every(isDerived))
    .map(place => ({ ...place, copies: present.filter(entry => hasCopy(entry, place.path)) }))
}

/** If no file of a path is known, its own name decides what it holds. */
function describeByName(path: string): WrittenPlace {
  return { path, files: [beginsAsDirectory(path) ? `${withoutSlash(path)}/` : path] }
}

/** Returns the outermost paths beside the code, each once. */
function mergePlaces(places: readonly WrittenPlace[]): readonly Omit<FoundPath, 'copies'>[] {
  const beside = places.flatMap(({ path, files }) =>
    path === null || path === KEPT_HOME || path.startsWith('/') ? [] : { path, files },
  )
  const paths = beside.map(({ path }) => path).sort()
  const groups = Map.groupBy(beside, ({ path }) => paths.find(outer => liesIn(path, outer))!)
  return Array.from(groups, ([path, some]) => ({ path, files: [...new Set(some.flatMap(({ files }) => files))] }))
}

/** Replaces a directory with code by its written files. Hosts name only a few, so a longer list may be incomplete. */
function narrow(place: WrittenPlace, uploaded: readonly string[]): readonly WrittenPlace[] {
  const isNarrowed = place.path !== null && place.files.length < EXAMPLES_MAX && hasCode(place.path, uploaded)
  return isNarrowed ? placeBesideCode(place.files, uploaded) : [place]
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

/** Only such files may stop a deployment, or take instances from a service that runs several. */
function isClearlyData({ files }: Pick<WrittenPlace, 'files'>): boolean {
  return files.some(file => isData(file) && !CACHE.test(file))
}

function isData(file: string): boolean {
  return hasDataName(file) && !(isCode(file) && BUILD_OUTPUT.test(file))
}

/** A kept copy of such a file would outlive the release from which it was made. */
function isDerived(file: string): boolean {
  // A directory of data may begin with a cache, and hosts name only its first files.
  const [outside = ''] = file.split(/(?<=^(?:data|storage)\/)/)
  return CACHE.test(outside) || (!isData(file) && (isCode(file) || BUILD_OUTPUT.test(file) || TOOL_FILE.test(file)))
}
