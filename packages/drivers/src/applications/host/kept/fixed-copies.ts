// The copies of a newly kept path that were written in a fixed directory.
import { join } from 'node:path'
import { privateIdentityOf } from '@waiter/services'
import { liesIn, withoutSlash } from '@waiter/services/data'
import { listFiles } from '../../../process/ended/list-files.ts'
import type { SetAside } from '../aside/set-aside.ts'
import { survey } from '../aside/survey.ts'
import { copyFiles } from '../aside/tar.ts'
import type { FoundCopy } from './find-copies.ts'
import type { Keeping } from './keeping.ts'
import { FIXED_FOLDER } from './kept-layout.ts'

/** Describes the copy that is still in the directory. */
export function describeFixedCopy({ dataDirectory, isAlone }: Keeping, path: string): Promise<FoundCopy> {
  return describe({ id: 'fixed', directory: join(dataDirectory, FIXED_FOLDER), isInUse: !isAlone }, path)
}

/** Finds the copies that changes of release have set aside. */
export async function findLeftCopies(
  aside: SetAside,
  { definition, tenant }: Keeping,
  path: string,
): Promise<readonly FoundCopy[]> {
  const ownOwner = privateIdentityOf(definition.core)?.owner
  const copies: FoundCopy[] = []
  for (const { id, name, token, owner, user, isDropped } of await aside.records.all())
    if (name === FIXED_FOLDER && token === tenant.token && user === tenant.user && owner === ownOwner && !isDropped)
      copies.push(await describe({ id, directory: aside.pathOf(id), isInUse: false }, path))
  return copies.filter(({ files }) => files !== 0)
}

/** Copies a path out of the set-aside folder, which the service's user cannot enter. */
export async function fetchLeftCopy({ directory }: FoundCopy, path: string, to: string): Promise<string> {
  const wanted = ['', '-wal', '-journal'].map(end => withoutSlash(path) + end)
  const found = await survey(directory, { place: 'code' })
  const written = found.written.filter(file => wanted.some(one => liesIn(file.path, one)))
  await copyFiles(directory, { ...found, written }, to)
  return to
}

async function describe(copy: Pick<FoundCopy, 'id' | 'directory' | 'isInUse'>, path: string): Promise<FoundCopy> {
  const files = await listFiles(copy.directory, withoutSlash(path))
  const bytes = files.reduce((sum, file) => sum + file.bytes, 0)
  const changedAt = new Date(files.reduce((latest, file) => Math.max(latest, file.changedAtMs), 0)).toISOString()
  return { ...copy, files: files.length, bytes, changedAt }
}
