// Notices a database or a store that appears in a path which instances share.
import { judgeFiles } from '@waiter/applications'
import type { Millis } from '@waiter/base'
import { type WrittenPlace, withoutSlash } from '@waiter/services/data'
import { findDatabases, listFirstFiles } from '../../../process/ended/list-files.ts'
import { locateRealKept } from './kept-layout.ts'

/** A kept directory may have very many uploads, and a deployment waits for this look. */
const ENTRIES_MAX = 500

/** Returns a place with the files that two processes could damage, if one has been written since a given time. */
export async function findStores(
  dataDirectory: string,
  path: string,
  sinceMs: Millis,
): Promise<readonly WrittenPlace[]> {
  const [root, prefix] = [locateRealKept(dataDirectory, path), `${withoutSlash(path)}/`]
  // Nothing counts in a directory of uploads.
  if (judgeFiles([`${prefix}any.db`]) === undefined) return []
  const written = (await listFirstFiles(root, ENTRIES_MAX)).flatMap(file =>
    file.modifiedAtMs > sinceMs ? file.path : [],
  )
  const databases = (await findDatabases([root], written)).map(file => prefix + file)
  const files = written.map(file => prefix + file).filter(file => judgeFiles([file], databases) !== undefined)
  return files.length === 0 ? [] : [{ path, files, holds: judgeFiles(files, databases) }]
}
