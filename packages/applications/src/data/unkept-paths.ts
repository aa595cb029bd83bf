import { type Millis, quoteWord } from '@waiter/base'
import type { DataRecord, PreviousToken } from '@waiter/services'
import {
  ASIDE_KEPT_MS,
  isKeepable,
  isWaiterFile,
  KEPT_PATHS_MAX,
  liesIn,
  overlaps,
  type TemporaryFilesNotice,
} from '@waiter/services/data'
import { describeTemporaryFiles, renderKeepCommand } from './temporary-files.ts'

interface UnkeptPath {
  readonly path: string
  /** When the token stopped keeping it. */
  readonly since: Millis
}

/** A token's history is short, and a restore replaces it. So the record of its data directory remembers the paths too. */
export interface DirectoryWithPast extends DataRecord {
  readonly unkept?: readonly UnkeptPath[]
}

/** Notes the paths that `before` keeps or has kept lately, and that `after` does not keep. */
export function noteUnkeptPaths(
  directory: DirectoryWithPast,
  { before, after }: { readonly before: PreviousToken; readonly after: PreviousToken },
  nowMs: Millis,
): DirectoryWithPast {
  const unkept = listUnkept({ ...after, previous: before, 'last-update-time': nowMs }, directory, nowMs)
  return unkept.length === 0 ? directory : { ...directory, unkept }
}

/**
 * Adds to a notice the paths that a token has stopped keeping in the last week, as by a rollback. Their files are safe,
 * but the application no longer sees them. They come first, because what was set aside may be an older copy of them.
 */
export function addUnkeptPaths(
  notice: TemporaryFilesNotice | undefined,
  {
    name,
    record,
    directory,
  }: { readonly name: string; readonly record: PreviousToken; readonly directory?: DirectoryWithPast | undefined },
  nowMs: Millis,
): TemporaryFilesNotice | undefined {
  const unkept = record.keep?.length === 0 ? [] : listUnkept(record, directory, nowMs)
  // An image can keep only absolute paths, and a process only the others.
  const paths = unkept.map(({ path }) => path).filter(path => path.startsWith('/') === (record.image !== undefined))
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
  const paths = before.filter(path => !isWaiterFile(path) && !after.some(one => replaces(one, path)))
  return paths.length === 0
    ? undefined
    : `${explainUnkept(paths)} To keep them again: ${renderKeepCommand(token, paths)}`
}

/** An image cannot return to a wider path, so there a narrower one counts too. */
function replaces(kept: string, earlier: string): boolean {
  return (earlier.startsWith('/') ? overlaps : liesIn)(earlier, kept)
}

function explainUnkept(paths: readonly string[]): string {
  return `This version no longer keeps ${paths.join(', ')}. The kept files are safe in the data directory, but the application runs without them, now or after a restart.`
}

export function listUnkept(
  record: PreviousToken,
  directory: DirectoryWithPast | undefined,
  nowMs: Millis,
): readonly UnkeptPath[] {
  const earlier = [...(directory?.unkept ?? [])]
  for (let later = record; later.previous !== undefined; later = later.previous) {
    const { owner, deleted, keep = [] } = later.previous
    if (owner !== record.owner || deleted) break
    earlier.push(...keep.map(path => ({ path, since: later['last-update-time'] ?? 0 })))
  }
  const unkept: UnkeptPath[] = []
  const known = [...(record.keep ?? [])]
  for (const { path, since } of earlier.sort((a, b) => b.since - a.since)) {
    if (nowMs - since > ASIDE_KEPT_MS || isWaiterFile(path) || known.some(one => replaces(one, path))) continue
    known.push(path)
    unkept.push({ path, since })
  }
  return unkept
    .filter(one => !unkept.some(other => other !== one && liesIn(one.path, other.path)))
    .slice(0, KEPT_PATHS_MAX)
}
