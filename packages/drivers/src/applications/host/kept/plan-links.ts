// Finds out what the release directories of a tenant need. It runs as root, and changes nothing.
import { basename } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { KEPT_HOME, liesIn, withoutSlash } from '@waiter/services/data'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { KeepOrder } from './keep-orders.ts'
import type { Keeping } from './keeping.ts'
import { isFilled, isForwarded, isLinked, isLinkReplaced, listParents } from './kept-layout.ts'
import { addLinked, type LinkedReleases, readLinked } from './linked-releases.ts'
import { lookBelow } from './look-below.ts'
import { listInnerPaths } from './nested-state.ts'
import type { Fill } from './plan-fills.ts'

export function listBesideCode(paths: readonly string[]): readonly string[] {
  return paths
    .filter(path => path !== KEPT_HOME)
    .map(withoutSlash)
    .sort()
}

/** Lists the paths that must have their own files. A process that runs beside others reaches the rest through links. */
export function listRegrouped({ dataDirectory, paths, isAlone, hasEnded }: Keeping): readonly string[] {
  return hasEnded ? [] : listBesideCode(paths).filter(path => isAlone || !isForwarded(dataDirectory, path))
}

/** Lists the paths with kept files that are one of these paths, lie in one, or contain one. */
function listRelated(dataDirectory: string, paths: readonly string[]): readonly string[] {
  const related = paths.flatMap(path => [...listParents(path), path, ...listInnerPaths(dataDirectory, path)])
  return [...new Set(related)].filter(path => paths.includes(path) || isFilled(dataDirectory, path))
}

/** Lists the replaced links, the oldest first, so that the latest write wins. */
export function planRescues(
  directories: ReleaseDirectories,
  keeping: Keeping,
  unfilled: readonly string[] = [],
): readonly KeepOrder[] {
  const { tenant, dataDirectory } = keeping
  const paths = listRelated(dataDirectory, listBesideCode(keeping.paths)).filter(
    path => !listBesideCode(unfilled).includes(path),
  )
  const found = directories.listOf(nameTenant(tenant.token, tenant.user)).flatMap(name => {
    const release = directories.pathOf(name)
    return (
      paths
        .filter(path => isLinkReplaced(release, path))
        .map(path => ({ release, path, atMs: lookBelow(release, path)?.ctimeMs ?? 0 }))
        // The stored files of a release step may have a replaced link, which was rescued when the step had run.
        .filter(({ atMs }) => atMs > (directories.findCompletionMs(name) ?? 0))
    )
  })
  return found.sort((a, b) => a.atMs - b.atMs).map(({ release, path }) => ({ kind: 'rescue', release, path }))
}

/** Returns the list of linked releases as this start leaves it. A release that gives a first copy joins it. */
export function listLinked(
  directories: ReleaseDirectories,
  keeping: Keeping,
  fills: readonly Fill[] = [],
): LinkedReleases {
  const { dataDirectory, release, paths } = keeping
  const tenant = nameTenant(keeping.tenant.token, keeping.tenant.user)
  const pathsOf = (name: string): readonly string[] =>
    listBesideCode(
      name === basename(release ?? '') ? paths : fills.flatMap(one => (one.writtenIn.includes(name) ? one.path : [])),
    )
  const present = directories.signposts.listNames(tenant).map(name => [name, pathsOf(name)] as const)
  return addLinked(readLinked(dataDirectory, tenant), present)
}

/**
 * Puts the orders for links around those for first copies. Earlier releases get links too, because the application would
 * otherwise go on writing to their old files through a stored path.
 */
export function planLinks(
  directories: ReleaseDirectories,
  keeping: Keeping,
  fills: readonly Fill[],
): readonly KeepOrder[] {
  const { dataDirectory, release: own, isAlone } = keeping
  const paths = listBesideCode(keeping.paths)
  if (own === undefined || paths.length === 0) return fills
  const tenant = nameTenant(keeping.tenant.token, keeping.tenant.user)
  const releases = listLinked(directories, keeping, fills)
  const link = (release: string, wanted: readonly string[]): readonly KeepOrder[] =>
    paths.flatMap(path =>
      wanted.some(one => liesIn(path, one)) && !isLinked(release, dataDirectory, path)
        ? { kind: 'link', path, release }
        : [],
    )
  const others = isAlone ? directories.listOf(tenant).filter(name => name !== basename(own)) : []
  const pathsOf = new Map(releases)
  return [
    ...(isDeepStrictEqual(releases, readLinked(dataDirectory, tenant)) ? [] : [{ kind: 'note', releases } as const]),
    ...fills,
    ...link(own, paths),
    ...others
      .flatMap(name => link(directories.pathOf(name), pathsOf.get(name) ?? []))
      .map(order => ({ ...order, isOptional: true })),
  ]
}
