// Decides which of the files that an application has written are worth keeping, and which entry of `keep` keeps them.
import type { Millis } from '@waiter/base'
import {
  isKeepable,
  judgeByName,
  KEPT_PATHS_MAX,
  liesIn,
  overlaps,
  type WrittenPlace,
  withoutSlash,
} from '@waiter/services/data'

/** The directories of an image in which only the system and its packages write. */
const SYSTEM = /^\/(?:dev|proc|sys|run|etc|usr|bin|sbin|lib|waiter|var\/(?:run|lock|spool|lib\/(?:nginx|apt|dpkg)))\//
const RUNTIME = /^\/(?:var\/)?run(?:\/|$)/
/** A directory with such a file cannot be kept, because no later release could change the file. */
const CODE =
  /\.(?:[cm]?[jt]sx?|py|rb|php|go|rs|java|jar|sh|html?|css|vue|svelte|ejs|pug|hbs|erb|tmpl|twig|phtml|j2|jinja2?|prisma)$|^package\.json$/
/** Files that are not code by their name, but that each release must be able to change. */
const PART_OF_RELEASE = /\.sql$|^(?:bin|build|config|dist)\//
/** Files that only keep a directory in Git, or keep a web server from listing it. */
const PLACEHOLDER = /(?:^|\/)\.[^/]*$|(?:^|\/)(?:data|uploads?|storage)\/(?:.*\/)?index\.(?:html?|php)$/i
const DATA_DIRECTORY = /^\.?(?:data|db|database|uploads?|media|storage)$/i
const DATABASE = /\.(?:db|sqlite3?|duckdb)$/i
/** The settings that a PHP installer writes. Without them, the next release would offer the installer to any visitor. */
const INSTALLED_SETTINGS = /(?:(?:^|\/)(?:conf|config|cfg)\/|config|settings)[\w.-]*\.php$/i
/** What a server bundles, compiles or lists from its code when it starts. */
const ASSET = /\.(?:[cm]?js|css|map|html?|webmanifest|mo)$|manifest\.json$|^(?:out|_site|dist|build)\//
/** The files of LevelDB, RocksDB and PGlite, which have no signature. */
const DATABASE_PART = /\.(?:ldb|sst|aof)$|(?:^|\/)(?:MANIFEST-\d+|PG_VERSION)$/
/** A file that an application may read, change and write back as a whole. */
const STORE =
  /\.(?:json5?|ya?ml|toml|xml|[ct]sv|txt|ini|dat|pickle|pkl|pstore|nedb)$|(?:^|\/)(?:count(?:er)?|state|store|data|db)$/i
const UPLOAD = /(?:^|\/)[\w-]*(?:upload(?:s|ed)?|attachments?)\//i
const MEDIA = /(?:^|\/)(?:media|files|images?|photos?|avatars?)\//i
/** The folder of an extension that an administrator has installed through the application. */
const INSTALLED_CODE = /(?:^|\/)(?:plugins|themes)\/[^/.][^/]*\//

/**
 * Returns true for a file that each start makes from the code. If it were kept, it could outlive its release. One that is
 * written later may be a user's, such as a page of a wiki.
 */
export function isGeneratedAsset(path: string, changedAtMs: Millis, healthyAtMs: Millis): boolean {
  return changedAtMs <= healthyAtMs && ASSET.test(path)
}

export function isDatabaseName(file: string): boolean {
  return DATABASE.test(withoutJournal(file)) || DATABASE_PART.test(file)
}

export function isStoreName(file: string): boolean {
  return STORE.test(file)
}

/** Returns true for a file whose name a visitor may have chosen. */
export function isAmongUploads(file: string): boolean {
  return UPLOAD.test(file) || (MEDIA.test(file) && !isDatabaseName(file))
}

export function isInstalledCode(file: string): boolean {
  return INSTALLED_CODE.test(file)
}

export function isCode(file: string): boolean {
  return CODE.test(nameOf(file))
}

/** Returns true for code that only its author or a compiler writes. Wikis and forums write HTML pages for their users. */
export function isProgram(file: string): boolean {
  return isCode(file) && !/\.html?$/.test(file)
}

/** Returns true for a file of a release that no kept directory may hide. */
export function mustStayInRelease(file: string): boolean {
  return (isCode(file) || PART_OF_RELEASE.test(file)) && !PLACEHOLDER.test(file)
}

/** Returns true for a database, an installer's settings, a file such as `data.json`, or any file in a directory such as `uploads`. */
export function hasDataName(file: string): boolean {
  const names = [...file.split('/').slice(0, -1), isCode(file) ? '' : nameOf(file).replace(/(?<=.)\..*/, '')]
  return (
    DATABASE.test(withoutJournal(file)) ||
    INSTALLED_SETTINGS.test(file) ||
    names.some(name => DATA_DIRECTORY.test(name))
  )
}

/** Returns those of an image's `VOLUME`s that are not for caches, logs or sockets. */
export function listLastingVolumes(volumes: readonly string[]): readonly string[] {
  const paths = [...new Set(volumes.map(withoutSlash))]
  return paths.filter(path => !RUNTIME.test(path) && judgeByName(`${nameOf(path)}/`) === 'data')
}

/**
 * Groups the files that an application has written beside its code. Each goes to its highest directory that has no code, and
 * that either has no other files of the release or is named like `uploads`. Failing that, a file goes to its own directory
 * if that has no code, because more files of its kind will follow. A database then stands for itself.
 *
 * @param others the files that the application has not changed
 */
export function placeBesideCode(written: readonly string[], others: readonly string[]): readonly WrittenPlace[] {
  const withCode = new Set(others.filter(mustStayInRelease).flatMap(listParents))
  const shipped = new Set(others.filter(file => !PLACEHOLDER.test(file)).flatMap(listParents))
  const findDirectory = (file: string): string | undefined => {
    const free = listParents(file).filter(parent => !withCode.has(parent))
    const whole = free.find(parent => !shipped.has(parent) || DATA_DIRECTORY.test(nameOf(parent)))
    return whole ?? (DATABASE.test(withoutJournal(file)) ? undefined : free.at(-1))
  }
  const directories = new Set(written.map(findDirectory))
  return group(written, file => listParents(file).find(parent => directories.has(parent)) ?? withoutJournal(file))
}

/**
 * Chooses the entries of `keep` for files that are brought back. If the `code` that was around them is unknown, any
 * directory may have some, so only the databases are kept.
 */
export function suggestKeptPaths(files: {
  readonly databases: readonly string[]
  readonly data: readonly string[]
  readonly code: readonly string[] | undefined
}): readonly string[] {
  const { databases, data, code } = files
  const paths =
    code === undefined
      ? databases.filter(path => !/-(?:wal|journal)$/.test(path))
      : placeBesideCode([...databases, ...data], code).flatMap(({ path }) => path ?? [])
  return paths
    .filter(path => isKeepable(path) && (!isProgram(path) || INSTALLED_SETTINGS.test(path)))
    .slice(0, KEPT_PATHS_MAX)
}

/**
 * Prefers the directories that a host has noticed while it could see the code, so that later files there are kept too.
 *
 * @param files further files, which are kept only if they lie in such a place
 */
export function widenToPlaces(
  paths: readonly string[],
  places: readonly WrittenPlace[],
  keep: readonly string[],
  files: readonly string[] = [],
): readonly string[] {
  const free = places
    .flatMap(({ path }) => path ?? [])
    .filter(path => isKeepable(path) && !keep.some(one => overlaps(one, path)))
    .sort()
  const findPlace = (path: string): string | undefined => free.find(one => liesIn(path, one))
  const widened = paths.map(path => findPlace(path) ?? path)
  const others = files.flatMap(file => findPlace(file) ?? []).filter(path => !widened.some(one => overlaps(one, path)))
  return [...new Set([...widened, ...others])]
}

/** Splits a place that contains a kept path, because no entry of `keep` may contain another. */
export function splitAroundKept(place: WrittenPlace, keep: readonly string[]): readonly WrittenPlace[] {
  const containsKept = (path: string): boolean => keep.some(one => liesIn(one, path) && !liesIn(path, one))
  if (place.path === null || !containsKept(place.path)) return [place]
  // An image can keep only directories.
  const alone = (file: string): string | null => (file.startsWith('/') ? null : withoutJournal(file))
  const parts = group(place.files, file => listParents(file).find(parent => !containsKept(parent)) ?? alone(file))
  return parts.map(part => ({ ...place, ...part }))
}

/** A path that differs between a container and its image. */
export interface ChangedPath {
  readonly path: string
  readonly isAdded: boolean
}

/** Groups the files that a container has added, each under its highest new directory or else under its own directory. */
export function placeInImage(changes: readonly ChangedPath[], workingDirectory: string): readonly WrittenPlace[] {
  const parents = new Set(changes.flatMap(({ path }) => listParents(path)))
  const added = new Set(changes.filter(({ isAdded }) => isAdded).map(({ path }) => path))
  const isData = (path: string): boolean =>
    !parents.has(path) && !SYSTEM.test(`${path}/`) && judgeByName(`${path}/`) === 'data'
  const files = changes.map(({ path }) => path).filter(path => isData(path) && judgeByName(path) === 'data')
  return group(files, file => {
    const path = listParents(file).find(parent => added.has(parent)) ?? listParents(file).at(-1)
    return path === undefined || `${workingDirectory}/`.startsWith(`${path}/`) ? null : path
  })
}

function group(files: readonly string[], pathOf: (file: string) => string | null): readonly WrittenPlace[] {
  return Array.from(Map.groupBy(files.toSorted(), pathOf), ([path, files]) => ({ path, files }))
}

/** @example listParents('a/b/c') // ['a', 'a/b'] */
function listParents(path: string): readonly string[] {
  return Array.from(path.matchAll(/(?<!^)\//g), ({ index }) => path.slice(0, index))
}

/** SQLite keeps its write-ahead log beside the database, wherever that is. */
function withoutJournal(file: string): string {
  return file.replace(/-(?:wal|journal)$/, '')
}

export function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
