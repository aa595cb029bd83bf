// Finds out what the release directories of a tenant need. It runs as root, and changes nothing.
import { basename } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import { type ListedFile, listFiles } from '@waiter/drivers/process-parts'
import { pinnedVersionOf } from '@waiter/services'
import { KEPT_HOME, liesIn, overlaps, withoutSlash } from '@waiter/services/data'
import { isLeftToPinned } from '../aside/pinned-files.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { nameTenant } from '../releases/release-place.ts'
import type { KeepOrder } from './keep-orders.ts'
import type { Keeping } from './keeping.ts'
import { hasView, isFilled, isForwarded, isLinked, isLinkReplaced, listNoted, listParents } from './kept-layout.ts'
import { addLinked, type LinkedReleases, readLinked } from './linked-releases.ts'
import { lookBelow } from './look-below.ts'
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

/**
 * Lists the replaced links, the oldest first, so that the latest write wins. The processes of one version see the same
 * file with or without the link, so it is left alone until the last instance ends. A directory hides kept files meanwhile.
 */
export function planRescues(
  directories: ReleaseDirectories,
  keeping: Keeping,
  unfilled: readonly string[] = [],
): readonly KeepOrder[] {
  const { tenant, dataDirectory } = keeping
  const paths = listBesideCode(keeping.paths)
  // An earlier release may have the link of a wider or a narrower path.
  const isKept = (path: string): boolean =>
    paths.includes(path)
      ? !listBesideCode(unfilled).includes(path)
      : paths.some(one => overlaps(one, path)) && isFilled(dataDirectory, path)
  const found = directories.listOf(nameTenant(tenant.token, tenant.user)).flatMap(name => {
    const release = directories.pathOf(name)
    return (
      listNoted(release)
        .filter(path => isKept(path) && isLinkReplaced(release, path))
        .filter(path => release !== keeping.shared || lookBelow(release, path)?.isDirectory())
        .map(path => ({ release, path, atMs: lookBelow(release, path)?.ctimeMs ?? 0 }))
        // The stored files of a release step may have a replaced link, which was rescued when the step had run.
        .filter(({ atMs }) => atMs > (directories.findCompletionMs(name) ?? 0))
    )
  })
  return found.sort((a, b) => a.atMs - b.atMs).map(({ release, path }) => ({ kind: 'rescue', release, path }))
}

/** A kept path, with the names of the release directories through which its files may have stored paths. */
type WrittenIn = Pick<Fill, 'path' | 'writtenIn'>

/**
 * Finds the earlier releases in which the application wrote at a kept path while the token did not keep it.
 *
 * @param recovered the name of one whose files are about to come back, and so count as written there
 */
export async function findUnlinkedWrites(
  directories: ReleaseDirectories,
  keeping: Keeping,
  recovered?: string,
): Promise<readonly WrittenIn[]> {
  const { tenant, paths, dataDirectory, isAlone } = keeping
  const found: WrittenIn[] = []
  for (const name of isAlone ? directories.listOf(nameTenant(tenant.token, tenant.user)) : []) {
    if (isLeftToPinned(directories, name)) continue
    const [release, sinceMs] = [directories.pathOf(name), directories.findCompletionMs(name) ?? 0]
    for (const path of listBesideCode(paths)) {
      const isWritten = ({ changedAtMs }: ListedFile): boolean => changedAtMs > sinceMs
      const files = isLinked(release, dataDirectory, path) ? [] : await listFiles(release, path, isWritten)
      if (name === recovered || files.some(isWritten)) found.push({ path, writtenIn: [name] })
    }
  }
  return found
}

/** Returns the list of linked releases as this start leaves it. A release with written files joins it. */
export function listLinked(
  directories: ReleaseDirectories,
  keeping: Keeping,
  writes: readonly WrittenIn[] = [],
): LinkedReleases {
  const { dataDirectory, release, paths } = keeping
  const tenant = nameTenant(keeping.tenant.token, keeping.tenant.user)
  const pathsOf = (name: string): readonly string[] =>
    listBesideCode(
      name === basename(release ?? '') ? paths : writes.flatMap(one => (one.writtenIn.includes(name) ? one.path : [])),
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
  writes: readonly WrittenIn[],
): readonly KeepOrder[] {
  const { dataDirectory, release: own, isAlone } = keeping
  const paths = listBesideCode(keeping.paths)
  if (own === undefined || paths.length === 0) return fills
  const tenant = nameTenant(keeping.tenant.token, keeping.tenant.user)
  const releases = listLinked(directories, keeping, [...fills, ...writes])
  // The link of a wider path stays while another process may be using it.
  const leadsToKept = (release: string, path: string): boolean =>
    [path, ...(!isAlone && isForwarded(dataDirectory, path) ? listParents(path) : [])].some(one =>
      isLinked(release, dataDirectory, one),
    )
  // A running instance may replace a link at any time. A new link would hide that write from its rescue.
  const awaitsRescue = (release: string, path: string): boolean =>
    !isAlone &&
    isFilled(dataDirectory, path) &&
    isLinkReplaced(release, path) &&
    (lookBelow(release, path)?.ctimeMs ?? 0) > (directories.findCompletionMs(basename(release)) ?? 0)
  const link = (release: string, wanted: readonly string[]): readonly KeepOrder[] =>
    paths
      .filter(path => wanted.some(one => liesIn(path, one)))
      .filter(path => !leadsToKept(release, path) && !awaitsRescue(release, path))
      .filter(path => !hasView(release, path) || (release === own && !pinnedVersionOf(keeping.definition.core)))
      .map(path => ({ kind: 'link', path, release }))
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
