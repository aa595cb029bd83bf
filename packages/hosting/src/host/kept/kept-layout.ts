/**
 * The places of kept paths, here for `var/db`. No kept path has a stored name with `%%`.
 *
 * ```
 * DATA/.kept/var%db/db         the files, or a relative link to them in the fixed directory or in a wider path
 * DATA/.kept/%%draft/          an incomplete copy
 * DATA/.kept/%%first/var%db/db a directory that has just left its release, on the way to its place
 * DATA/.kept/%%releases        the release directories through which the application may have stored a path
 * DATA/.kept/%%code, %%files   which code the fixed directory has, and the files of that code
 * DATA/.kept/%%shipped[.files] whose files the automatically kept paths have, and the contents of those files
 * DATA/.kept/%%next/           a change of that code which has begun
 * DATA/.kept/%%move            a move between a wider and a narrower path which has begun
 * DATA/.kept.replaced/         kept files that were overwritten, until the host has set them aside
 * DATA/.kept.left/             what an earlier release wrote in the fixed directory, until then
 * DATA/waiter-app/             the fixed directory
 * DATA/waiter-home/            a kept HOME, to which DATA/.kept/HOME is then a link
 * RELEASE/var/db               a link to DATA/.kept/var%db/db
 * RELEASE/.waiter-kept/var%db  notes that this link was made
 * RELEASE/.waiter-kept/%%views what a pinned service sees where a link would hide its release's files
 * ```
 */
import { basename, dirname, join, relative } from 'node:path'
import { isKeepable, KEPT_FOLDER, KEPT_HOME, nameKept, withoutSlash } from '@waiter/services/data'
import { listBelow, lookBelow, readLinkBelow, unlessClosed } from './look-below.ts'

export const FIXED_FOLDER = 'waiter-app'
export const HOME_FOLDER = 'waiter-home'
export const NOTES_FOLDER = '.waiter-kept'
export const VIEWS_FOLDER: string = join(NOTES_FOLDER, '%%views')
/** These two lie directly in the data directory, so that root can rename them without passing a user's link. */
export const REPLACED_FOLDER = '.kept.replaced'
export const LEFT_FOLDER = '.kept.left'
export const DRAFT: string = join(KEPT_FOLDER, '%%draft')
export const ARRIVALS: string = join(KEPT_FOLDER, '%%first')
const NOTES_MAX = 200

/** Returns a path that leads to a kept path's files. */
export function locateKept(dataDirectory: string, path: string): string {
  const holder = locateHolder(dataDirectory, path)
  return path === KEPT_HOME ? holder : join(holder, basename(path))
}

/** Returns where the files themselves are. */
export function locateRealKept(dataDirectory: string, path: string): string {
  if (path === KEPT_HOME && hasHomeFolder(dataDirectory)) return join(dataDirectory, HOME_FOLDER)
  const wider = isForwarded(dataDirectory, path) ? findWiderHolder(dataDirectory, path) : undefined
  if (wider !== undefined) return join(locateRealKept(dataDirectory, wider), relative(wider, path))
  return (isInFixed(dataDirectory, path) ? locateInFixed : locateKept)(dataDirectory, path)
}

export function locateInFixed(dataDirectory: string, path: string): string {
  return join(dataDirectory, FIXED_FOLDER, withoutSlash(path))
}

export function locateHolder(dataDirectory: string, path: string): string {
  return join(dataDirectory, KEPT_FOLDER, nameKept(path))
}

export function locateNote(release: string, path: string): string {
  return join(release, NOTES_FOLDER, nameKept(path))
}

/** Root may call this function and those below. They answer false if a link is in the way. */
export function isFilled(dataDirectory: string, path: string): boolean {
  return lookBelow(dataDirectory, locateHolder('', path)) !== undefined
}

export function isInFixed(dataDirectory: string, path: string): boolean {
  return readLinkBelow(dataDirectory, locateKept('', path)) === locateInFixed('../..', path)
}

export function hasHomeFolder(dataDirectory: string): boolean {
  return readLinkBelow(dataDirectory, locateHolder('', KEPT_HOME)) === join('..', HOME_FOLDER)
}

/** Returns true if only one of `waiter-home` and its link exists, as after a crash or the restore of an older backup. */
export function isHomeAstray(dataDirectory: string): boolean {
  const isOwnersLink = readLinkBelow(dataDirectory, locateHolder('', KEPT_HOME)) !== undefined
  const exists = lookBelow(dataDirectory, HOME_FOLDER) !== undefined
  return hasHomeFolder(dataDirectory) ? !exists : exists && !isOwnersLink
}

/** Returns true if the path's files have moved into a wider kept path, and have left a link behind. */
export function isForwarded(dataDirectory: string, path: string): boolean {
  const link = readLinkBelow(dataDirectory, locateKept('', path))
  const locateIn = (wider: string): string => join('..', nameKept(wider), relative(dirname(wider), path))
  return listParents(path).some(wider => link === locateIn(wider))
}

/** Finds the nearest path above this one that has kept files of its own. */
export function findWiderHolder(dataDirectory: string, path: string): string | undefined {
  return listParents(path).find(
    wider => wider !== KEPT_HOME && isMovable(dataDirectory, wider) && !isForwarded(dataDirectory, wider),
  )
}

/** @example listParents('a/b/c') // ['a/b', 'a'] */
export function listParents(path: string): readonly string[] {
  const parent = dirname(path)
  return parent === dirname(parent) ? [] : [parent, ...listParents(parent)]
}

/** Returns true if a rename can bring the kept files into the fixed directory. */
export function isMovable(dataDirectory: string, path: string): boolean {
  const holder = lookBelow(dataDirectory, locateHolder('', path))
  if (!holder?.isDirectory()) return false
  return (lookBelow(dataDirectory, locateKept('', path)) ?? holder).dev === lookBelow(dataDirectory, '.')?.dev
}

export function isLinked(release: string, dataDirectory: string, path: string): boolean {
  return readLinkBelow(release, withoutSlash(path)) === locateKept(dataDirectory, path)
}

export function hasView(release: string, path: string): boolean {
  return readLinkBelow(release, withoutSlash(path))?.includes(`/${VIEWS_FOLDER}/`) === true
}

/** Lists the kept paths for which a release has been given a link. */
export function listNoted(release: string): readonly string[] {
  return listBelow(release, NOTES_FOLDER, NOTES_MAX)
    .flatMap(name => (name.includes('%%') ? [] : name.replaceAll('%', '/')))
    .filter(path => isKeepable(path) && path !== KEPT_HOME && !path.startsWith('/'))
}

/** Lists the kept paths whose links were replaced after a time. */
export function listReplacedLinks(release: string, sinceMs: number): readonly string[] {
  const list = (): readonly string[] =>
    listNoted(release)
      .filter(path => isLinkReplaced(release, path))
      .filter(path => (lookBelow(release, path)?.ctimeMs ?? 0) > sinceMs)
  // A directory that the application has closed must still be removable.
  return unlessClosed(list) ?? []
}

/** Returns true if the application has replaced the link with a file, a directory or the link of another kept path. */
export function isLinkReplaced(release: string, path: string): boolean {
  const isOwn = lookBelow(release, withoutSlash(path))?.isSymbolicLink() === false
  const link = readLinkBelow(release, withoutSlash(path)) ?? ''
  const isMoved = link.includes(`/${KEPT_FOLDER}/`) && !link.endsWith(locateKept('/', path))
  return (isOwn || isMoved) && lookBelow(release, locateNote('', path)) !== undefined
}
