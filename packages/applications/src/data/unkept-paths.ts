import { type Millis, quoteWord } from '@waiter/base'
import type { PreviousToken } from '@waiter/services'
import { ASIDE_KEPT_MS, isWaiterFile, overlaps, type TemporaryFilesNotice } from '@waiter/services/data'

/**
 * Adds to a notice the paths that a token has stopped keeping in the last week, as by a rollback. Their files are safe,
 * but the application no longer sees them.
 */
export function addUnkeptPaths(
  notice: TemporaryFilesNotice | undefined,
  { name, record }: { readonly name: string; readonly record: PreviousToken },
  nowMs: Millis,
): TemporaryFilesNotice | undefined {
  const paths = record.keep?.length === 0 ? [] : listUnkept(record, nowMs)
  if (paths.length === 0) return notice
  const message = `An earlier version kept ${paths.join(', ')}, but this one does not. Those files stay in the data directory.`
  const keep = `waiter data keep ${quoteWord(name)}`
  const others = paths.filter(path => !notice?.places.some(place => place.path !== null && overlaps(place.path, path)))
  const words = others.map(path => quoteWord(path.startsWith('-') ? `./${path}` : path))
  const isKeep = notice?.command?.startsWith(keep) === true
  const earlier = notice?.command && !isKeep ? `${notice.message} See "${notice.command}".` : notice?.message
  return {
    places: notice?.places ?? [],
    message: earlier === undefined ? message : `${earlier} ${message}`,
    command: [isKeep ? notice?.command : keep, ...words].join(' '),
  }
}

function listUnkept(record: PreviousToken, nowMs: Millis): readonly string[] {
  const paths: string[] = []
  for (let later = record; later.previous !== undefined; later = later.previous) {
    const { owner, deleted, keep = [] } = later.previous
    if (owner !== record.owner || deleted || nowMs - (later['last-update-time'] ?? 0) > ASIDE_KEPT_MS) break
    const known = [...(record.keep ?? []), ...paths]
    paths.push(...keep.filter(path => !isWaiterFile(path) && !known.some(one => overlaps(one, path))))
  }
  // An image can keep only absolute paths, and a process only the others.
  return paths.filter(path => path.startsWith('/') === (record.image !== undefined))
}
