import { accessSync, constants, lstatSync, writeFileSync } from 'node:fs'
import { hasErrorCode } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { cliError } from '../errors.ts'

/**
 * The errors that mean that a file cannot be replaced but may still be writable: its directory is read-only, or it is a
 * mount point.
 */
const NOT_REPLACEABLE = ['EACCES', 'EBUSY', 'EPERM', 'EROFS']

/**
 * Writes a file that the user has named.
 *
 * @param name the path as the user wrote it
 * @param isNew refuses to replace an existing file
 */
export function saveFile(path: string, text: string, name: string, isNew = false): void {
  try {
    if (isNew || !tryReplacing(path, text)) writeFileSync(path, text, { flag: isNew ? 'wx' : 'w' })
  } catch (error) {
    if (hasErrorCode(error, 'EEXIST')) throw cliError('notDone', `There is already a file ${name}; --force replaces it`)
    throw cliError('notDone', `cannot write ${name}: ${(error as Error).message}`, error)
  }
}

/**
 * Replaces a regular file atomically. Returns false for links, devices and other users' files, which a rename would
 * break.
 */
function tryReplacing(path: string, text: string): boolean {
  const stats = lstatSync(path, { throwIfNoEntry: false })
  if (!stats?.isFile() || stats.nlink > 1) return false
  if (stats.uid !== process.geteuid?.() || stats.gid !== process.getegid?.()) return false
  accessSync(path, constants.W_OK)
  try {
    replaceFile(path, text, { mode: stats.mode & 0o777, isDurable: true })
    return true
  } catch (error) {
    if (hasErrorCode(error, ...NOT_REPLACEABLE)) return false
    throw error
  }
}
