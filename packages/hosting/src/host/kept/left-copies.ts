// The copies of a kept path that the host has set aside, from a release, a fixed directory or a HOME.
import { existsSync } from 'node:fs'
import { basename } from 'node:path'
import { privateIdentityOf } from '@waiter/services'
import { KEPT_HOME, withoutSlash } from '@waiter/services/data'
import type { AsideRecord, Origin } from '../aside/aside-records.ts'
import type { SetAside } from '../aside/set-aside.ts'
import { isData, isFile, type Survey, survey } from '../aside/survey.ts'
import { copyFiles } from '../aside/tar.ts'
import type { ReleaseDirectories } from '../releases/release-directories.ts'
import { nameTenant } from '../releases/release-place.ts'
import { describeServing, type FoundCopy, measureCopy } from './find-copies.ts'
import type { Keeping } from './keeping.ts'

export interface LeftCopy extends FoundCopy {
  /** The name of the directory in which the files were written. */
  readonly name: string | undefined
  readonly found: Survey
}

/** Waiter 0.4.0 has noted no owner, and of a release only the tenant. */
export function isWrittenBy({ definition, tenant }: Keeping, origin: Origin): boolean {
  if (origin.isPinned) return false
  if (origin.owner !== undefined && origin.owner !== privateIdentityOf(definition.core)?.owner) return false
  if (origin.token === undefined) return origin.tenant === nameTenant(tenant.token, tenant.user)
  return origin.token === tenant.token && origin.user === tenant.user
}

export async function findLeftCopies(
  aside: SetAside,
  keeping: Keeping,
  path: string,
  counts: (file: string) => boolean,
): Promise<readonly LeftCopy[]> {
  const copies: LeftCopy[] = []
  for (const record of await aside.records.all()) {
    // The HOME of a task, which has no output to leave in place, is no copy.
    const fits = path === KEPT_HOME ? record.place === 'home' && record.except !== undefined : record.place === 'code'
    const copy = fits && !record.isReplaced && isWrittenBy(keeping, record) && (await findLeftCopy(aside, record, path))
    if (!copy) continue
    // Almost every HOME has some cache, which must not force a choice.
    if (copy.found.written.some(file => (path === KEPT_HOME ? isData(file) : isFile(file) && counts(file.path))))
      copies.push(copy)
  }
  return copies
}

/** Returns undefined if the entry has no written file at the path. */
export async function findLeftCopy(aside: SetAside, record: AsideRecord, path: string): Promise<LeftCopy | undefined> {
  const { id, name, version, servedAtMs, isDropped } = record
  const directory = aside.pathOf(id)
  if (isDropped || !existsSync(directory)) return undefined
  const within = path === KEPT_HOME ? undefined : ['', '-wal', '-journal'].map(end => withoutSlash(path) + end)
  const found = await survey(directory, record, { within })
  const files = found.written.filter(isFile)
  return files.length === 0
    ? undefined
    : { id, name, version, ...describeServing(servedAtMs), directory, found, isInUse: false, ...measureCopy(files) }
}

/**
 * Copies a path out of the set-aside folder, which the service's user cannot enter. An entry has only what was written,
 * so the files that come with the code are taken from the release that starts.
 */
export async function fetchLeftCopy(
  directories: ReleaseDirectories,
  { directory, found, bytes, files = 0 }: LeftCopy,
  { path, release, to }: { readonly path: string; readonly release: string | undefined; readonly to: string },
): Promise<string> {
  await directories.disk.requireRoom({ unpackedBytes: bytes, entries: files })
  if (release !== undefined && path !== KEPT_HOME) {
    const scope = { within: [withoutSlash(path)] }
    const shipped = new Set((await survey(release, directories.originOf(basename(release)), scope)).others)
    const taken = new Set(found.written.flatMap(file => (file.kind === 'directory' ? [] : file.path)))
    const isFree = (one: string): boolean =>
      !taken.has(one.replace(/-(wal|shm|journal)$/, '')) && (one === '' || isFree(one.replace(/\/?[^/]*$/, '')))
    const all = await survey(release, { place: 'code' }, scope)
    const written = all.written.filter(one => (one.kind === 'directory' || shipped.has(one.path)) && isFree(one.path))
    if (written.length > 0) await copyFiles(release, { written, others: [], knowsCode: false, isComplete: true }, to)
  }
  await copyFiles(directory, found, to)
  return to
}
