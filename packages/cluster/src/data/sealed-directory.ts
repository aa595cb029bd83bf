// The engine follows links in the source of a mount, with the rights of root. So the paths that a container keeps lie in a
// sealed data directory, whose layout only Waiter can change:
//
//   NAME.kept/paths/     one directory for each kept path; only Waiter can enter it
//   NAME.kept/files/     the former data directory, if it had files
import { chmod, mkdir, rename, rmdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { ignoreAbsence } from '@waiter/base'
import { CONTAINER_DATA_PATH, nameKept } from '@waiter/services/data'
import { findDirectoryOwner, flushDirectories } from './data-folder.ts'

/** Other names end with a random number. */
export const SEALED_SUFFIX = '.kept'

/** Returns true if a crash has interrupted `seal` after the former directory had gone. */
export async function isHalfSealed(path: string): Promise<boolean> {
  const [former, sealed] = await Promise.all([path, path + SEALED_SUFFIX].map(findDirectoryOwner))
  return former === undefined && sealed !== undefined
}

/**
 * Replaces a directory by a sealed one with another name, so that a start which still has the former path fails. It can be
 * repeated after a crash, and by two processes at once.
 */
export async function seal(path: string): Promise<void> {
  const sealed = path + SEALED_SUFFIX
  await mkdir(locatePaths(sealed), { recursive: true, mode: 0o700 })
  await chmod(sealed, 0o711)
  await flushDirectories([sealed, dirname(sealed)])
  await rmdir(path)
    .catch(error => (error.code === 'ENOTEMPTY' ? rename(path, locateFormer(sealed)) : Promise.reject(error)))
    .catch(ignoreAbsence)
  await flushDirectories([sealed, dirname(sealed)])
}

export function locatePaths(sealed: string): string {
  return join(sealed, 'paths')
}

export function locateFormer(sealed: string): string {
  return join(sealed, 'files')
}

/** Provides `$WAITER_DATA` for whichever user an image has. No account of the host can reach it. */
export async function provideOpenDirectory(sealed: string): Promise<string> {
  const path = join(locatePaths(sealed), nameKept(CONTAINER_DATA_PATH))
  await mkdir(path, { recursive: true })
  if ((await findDirectoryOwner(path)) === process.getuid?.()) await chmod(path, 0o777)
  await flushDirectories([locatePaths(sealed)])
  return path
}
