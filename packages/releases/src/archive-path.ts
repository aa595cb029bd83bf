import { type System, THIS_SYSTEM } from '@waiter/base/system'

declare const IN_ARCHIVE: unique symbol

/**
 * A path in the form that archives, Git and ignore rules have on every system: `/` separates the names. It has a type of
 * its own, because a local path looks the same on Linux, and would match no ignore rule on Windows.
 */
export type ArchivePath = string & { readonly [IN_ARCHIVE]: true }

/** The path of the folder itself. */
export const ARCHIVE_TOP = '' as ArchivePath

/** Converts a local path. An absolute one then begins with `/`. Where a backslash is no separator, it stays in its name. */
export function toArchivePath(local: string, { separator }: System = THIS_SYSTEM): ArchivePath {
  if (separator === '/') return local as ArchivePath
  return local.replaceAll(separator, '/').replace(/^(?=[a-z]:)/i, '/') as ArchivePath
}

export function joinArchivePaths(parent: ArchivePath, below: ArchivePath): ArchivePath {
  return (parent === '' || below === '' ? parent + below : `${parent}/${below}`) as ArchivePath
}

/** Lists a path and the directories above it, without the top. */
export function listWithParents(path: ArchivePath): readonly ArchivePath[] {
  const paths: ArchivePath[] = []
  for (let end = path.length; end > 0; end = path.lastIndexOf('/', end - 1))
    paths.push(path.slice(0, end) as ArchivePath)
  return paths
}
