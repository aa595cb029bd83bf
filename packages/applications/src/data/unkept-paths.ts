import { type Millis, quoteWord } from '@waiter/base'
import type { PreviousToken } from '@waiter/services'
import { ASIDE_KEPT_MS, isKeepable, isWaiterFile, overlaps, type TemporaryFilesNotice } from '@waiter/services/data'
import { describeTemporaryFiles, renderKeepCommand } from './temporary-files.ts'

/**
 * Adds to a notice the paths that a token has stopped keeping in the last week, as by a rollback. Their files are safe,
 * but the application no longer sees them. They come first, because what was set aside may be an older copy of them.
 */
export function addUnkeptPaths(
  notice: TemporaryFilesNotice | undefined,
  { name, record }: { readonly name: string; readonly record: PreviousToken },
  nowMs: Millis,
): TemporaryFilesNotice | undefined {
  const paths = record.keep?.length === 0 ? [] : listUnkept(record, nowMs)
  if (paths.length === 0) return notice
  const places = notice?.places ?? []
  const written = places.flatMap(({ path }) => (path !== null && isKeepable(path) ? path : []))
  const all = [...paths]
  for (const path of written.sort()) if (!all.some(one => overlaps(one, path))) all.push(path)
  const sentences = [explainUnkept(paths), describeTemporaryFiles(name, places, paths)?.message ?? []].flat()
  if (notice !== undefined && record.image === undefined)
    sentences.push(`For other files, which may be older: waiter data recover ${quoteWord(name)}`)
  return { places, message: sentences.join(' '), command: renderKeepCommand(name, all) }
}

/** Warns of the paths that one write of a token has taken out of `keep`. */
export function warnOfUnkeptPaths(
  token: string,
  before: readonly string[],
  after: readonly string[],
): string | undefined {
  const paths = before.filter(path => !isWaiterFile(path) && !after.some(one => overlaps(one, path)))
  return paths.length === 0
    ? undefined
    : `${explainUnkept(paths)} To keep them again: ${renderKeepCommand(token, paths)}`
}

function explainUnkept(paths: readonly string[]): string {
  return `This version no longer keeps ${paths.join(', ')}. The kept files are safe in the data directory, but the application runs without them, now or after a restart.`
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
