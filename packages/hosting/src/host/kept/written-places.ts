// One look at the files of an instance: in its HOME, beside its code, and in the paths that Waiter has chosen to keep.
import { join, relative } from 'node:path'
import {
  isAmongUploads,
  isCode,
  isDerived,
  isGeneratedAsset,
  isInstalledCode,
  isPicture,
  listStartPaths,
  mayBeMentioned,
  placeBesideCode,
  type SeenPlace,
} from '@waiter/applications'
import { describeFile, isOwnFile, type ListedFile, type ListOptions, searchFiles } from '@waiter/drivers/process-parts'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import { judgeByName, KEPT_HOME, listAutomaticPaths, withoutSlash } from '@waiter/services/data'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { type FixedCode, readFixedCode } from './fixed-state.ts'
import { FIXED_FOLDER, locateRealKept } from './kept-layout.ts'
import { compareWithCode, listFixed } from './list-fixed.ts'
import { lookBelow } from './look-below.ts'
import { findStart, type Start } from './start-times.ts'
import type { Sources, StoreSearch, WrittenFile } from './store-search.ts'

export interface Look {
  readonly definition: ServiceDefinition
  readonly record: InstanceRecord
  readonly stores: StoreSearch
  /** Leaves out the unkept places in which nothing has changed after this time. */
  readonly afterMs?: number
}

/** The files of a release directory, and of the fixed directory that has the same code. */
export interface CodeListing {
  readonly sources: Sources
  readonly written: readonly (ListedFile & Pick<WrittenFile, 'at'>)[]
  readonly others: readonly string[]
}

/** The files of tasks and of earlier instances count as written too, but not those of a build or a release step. */
export async function listCode(
  { definition, record }: Look,
  directories: ReleaseDirectories,
  name: string | undefined,
  fixedIn: string | undefined,
): Promise<CodeListing> {
  const { cmd = '', env = {} } = definition.effective
  const settings = [cmd, ...Object.values(env)].map(text => ` ${text} `).join('\n')
  if (name === undefined) return { sources: { root: '', files: [], settings }, written: [], others: [] }
  const root = directories.pathOf(name)
  const { arrivedAtMs = Number.POSITIVE_INFINITY, release } = directories.findMarker(name) ?? {}
  const sinceMs = Math.max(record.startedAtMs + 1, directories.findCompletionMs(name) ?? 0)
  const options = sampleSince(sinceMs)
  // Code that a virtual environment names still runs from the release directory.
  const inRelease = compareWithCode(await searchFiles(root, sampleSince(Math.min(sinceMs, arrivedAtMs))), arrivedAtMs)
  // A version starts with links while other code is in the directory. What that code's starts wrote would seem to come from requests.
  const isOwn = (code?: FixedCode): boolean => !code || [release, definition.effective.release].includes(code.release)
  const inFixed =
    fixedIn !== undefined && isOwn(readFixedCode(fixedIn))
      ? await listFixed(fixedIn, record.startedAtMs, options, new Set(inRelease.map(({ path }) => path)))
      : []
  const { written = [], others = [] } = Object.groupBy(
    [
      ...inRelease.map(file => ({ ...file, at: [root, file.path] as const })),
      ...inFixed.map(file => ({ ...file, at: [fixedIn!, join(FIXED_FOLDER, file.path)] as const })),
    ],
    ({ changedAtMs, isNewerThanCode }) => (changedAtMs > sinceMs || isNewerThanCode ? 'written' : 'others'),
  )
  const files = others.filter(({ at }) => at[0] === root)
  return { sources: { root, files, settings }, written, others: others.map(({ path }) => path) }
}

/** @param starts those of the instances that have run this release */
export async function placeCode(
  look: Look,
  code: CodeListing,
  starts: readonly Start[],
): Promise<readonly SeenPlace[]> {
  const { written = [], generated = [] } = Object.groupBy(code.written, ({ path, changedAtMs }) =>
    isGeneratedAsset(path, changedAtMs, findStart(starts, changedAtMs)?.[1] ?? look.record.healthyAtMs ?? 0)
      ? 'generated'
      : 'written',
  )
  const startOf = new Map(written.map(({ path, changedAtMs }) => [path, findStart(starts, changedAtMs)]))
  const files = written.map(file => ({ ...file, isServed: startOf.get(file.path) === undefined }))
  const stores = await look.stores.find(files.filter(mayBeStore), code.sources)
  // A directory into which a start compiles has code, although the release has none there.
  const compiled = generated.map(({ path }) => path).filter(path => isCode(path) && /^(?:dist|build|out)\//.test(path))
  const recent = new Set(written.filter(file => isRecent(look, file)).map(({ path }) => path))
  const places = placeBesideCode([...startOf.keys()], [...code.others, ...compiled])
  return places
    .filter(place => place.files.some(file => recent.has(file)))
    .map(place => {
      const known = place.files.filter(file => !isDerived(file)).map(file => startOf.get(file))
      const isServed = known.includes(undefined) || place.files.some(file => stores.has(file))
      if (known.length === 0) return place
      const [start] = isServed ? [] : (known as Start[]).sort((a, b) => a[0] - b[0])
      const source = look.definition.effective.release
      return { ...withStoreFirst(place, stores), source, ...(start ? { when: 'start', start } : { when: 'serving' }) }
    })
}

/** Each instance begins with an empty HOME, so what it writes there while it starts cannot come from an earlier one. */
export async function placeHome(look: Look, sandbox: string, sources: Sources): Promise<readonly SeenPlace[]> {
  const healthyAtMs = look.record.healthyAtMs ?? 0
  const files = (await searchFiles(sandbox, sampleSince(healthyAtMs))).filter(isOwnFile).map(file => ({
    ...file,
    path: `~/${file.path}`,
    at: [sandbox, file.path] as const,
    isServed: Math.floor(file.changedAtMs) > healthyAtMs,
  }))
  const stores = await look.stores.find(files.filter(mayBeStore), sources)
  if (!files.some(file => isRecent(look, file))) return []
  const isServed = stores.size > 0 || files.some(file => file.isServed && !isDerived(file.path))
  const place = { path: KEPT_HOME, files: files.map(({ path }) => path).sort() }
  return [{ ...withStoreFirst(place, stores), when: isServed ? 'serving' : 'start' }]
}

/**
 * Lists the stores that have appeared in paths which instances share, and tells whether requests have begun to write
 * where only starts did.
 *
 * @param starts those of all versions
 * @param noted what this host has reported so far
 */
export async function placeKept(
  look: Look,
  dataDirectory: string,
  sources: Sources,
  starts: readonly Start[],
  noted: readonly SeenPlace[],
): Promise<readonly SeenPlace[]> {
  const sinceMs = Math.min(look.record.startedAtMs, ...starts.map(([fromMs]) => fromMs))
  const places: SeenPlace[] = []
  for (const path of listAutomaticPaths(look.definition.effective)) {
    const ofStarts = noted.find(one => one.path === path && listStartPaths([one], [path]).length > 0)
    const files = (await listKept(dataDirectory, path, ofStarts === undefined))
      // A file that is older than its creation was copied there, as those of a release are.
      .filter(({ modifiedAtMs, bornAtMs }) => modifiedAtMs > sinceMs && modifiedAtMs >= bornAtMs)
      .map(file => ({ ...file, isServed: findStart(starts, file.modifiedAtMs) === undefined }))
    const stores = await look.stores.find(files.filter(mayBeStore), sources)
    if (stores.size > 0)
      places.push({ ...withStoreFirst({ path, files: [...stores.keys()] }, stores), when: 'serving' })
    else if (ofStarts !== undefined && path !== KEPT_HOME) {
      const served = files.flatMap(file => (file.isServed && !isDerived(file.path) ? file.path : []))
      // A place that no host reports for a month is forgotten.
      places.push(served.length > 0 ? { path, files: served, when: 'serving' } : ofStarts)
    }
  }
  return places
}

async function listKept(
  dataDirectory: string,
  kept: string,
  skipsPictures: boolean,
): Promise<readonly Omit<WrittenFile, 'isServed'>[]> {
  const below = relative(dataDirectory, locateRealKept(dataDirectory, kept))
  const name = kept === KEPT_HOME ? '~' : withoutSlash(kept)
  const stats = lookBelow(dataDirectory, below)
  if (stats?.isFile()) return [{ ...describeFile(name, stats), at: [dataDirectory, below] }]
  if (!stats?.isDirectory()) return []
  const skips = (path: string): boolean => skipsPictures && isPicture(path) && isAmongUploads(`${name}/${path}`)
  return (await searchFiles(join(dataDirectory, below), { skips }))
    .map(file => ({ ...file, path: `${name}/${file.path}`, at: [dataDirectory, join(below, file.path)] as const }))
    .filter(({ path }) => judgeByName(path) === 'data')
}

function isRecent({ afterMs = 0 }: Look, { path, changedAtMs }: ListedFile): boolean {
  return afterMs === 0 || (changedAtMs > afterMs && !isDerived(path))
}

/** Very many uploads say no more than a few, but a store may lie among them. */
function sampleSince(sinceMs: number): ListOptions {
  return { sample: { sinceMs, isNotable: mayBeMentioned } }
}

/** The files of an installed extension look like stores by their names, and an update replaces them. */
function mayBeStore({ path }: ListedFile): boolean {
  return !isDerived(path) && !isInstalledCode(path)
}

function withStoreFirst(place: SeenPlace, stores: ReadonlyMap<string, SeenPlace['holds']>): SeenPlace {
  const own = place.files.filter(file => stores.has(file))
  const store = own.find(file => stores.get(file) === 'database') ?? own[0]
  if (store === undefined) return place
  return { ...place, files: [store, ...place.files.filter(file => file !== store)], holds: stores.get(store) }
}
