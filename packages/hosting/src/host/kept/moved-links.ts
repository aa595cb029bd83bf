// Finds the links to kept files that an application has renamed. The code runs as the service's user, and can be
// repeated after a crash at any line.
import { readdirSync, readlinkSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { tolerate } from '@waiter/base'
import { flushPath } from '@waiter/base/node'
import { isLinkReplaced, listNoted, locateKept, locateRealKept } from './kept-layout.ts'
import { copy, look, share } from './trees.ts'

/**
 * An application that renames a kept file, as to make a backup, moves only the link. This puts the file in the link's
 * new place, and must happen before a rescue overwrites that file. It looks beside the kept paths and directly in them.
 */
export function resolveMovedLinks(release: string, dataDirectory: string): void {
  const paths = listNoted(release)
  for (const folder of new Set(paths.flatMap(path => [join(release, dirname(path)), join(release, path)])))
    for (const place of listLinks(folder)) {
      const target = readlinkSync(place)
      const path = paths.find(one => locateKept(dataDirectory, one) === target && join(release, one) !== place)
      if (path === undefined) continue
      const [file, draft] = [locateRealKept(dataDirectory, path), join(folder, '.waiter-moved')]
      if (look(file) === undefined) rmSync(place)
      if (!look(file)?.isFile()) continue
      rmSync(draft, { force: true })
      // A file that is about to be overwritten needs no copy, which a full disk would refuse.
      if (isLinkReplaced(release, path)) share(file, draft)
      else copy(file, draft)
      renameSync(draft, place)
      flushPath(folder)
    }
}

function listLinks(folder: string): readonly string[] {
  const entries = tolerate(['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'], () => readdirSync(folder, { withFileTypes: true }))
  return (entries ?? []).flatMap(one => (one.isSymbolicLink() ? join(folder, one.name) : []))
}
