import { execFile } from 'node:child_process'
import { chmod, chown, mkdir, open, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { ignoreAbsence } from '@waiter/base'

/** Other users may pass through the folder to their own directory, but cannot list it or rename its entries. */
const FOLDER_MODE = 0o711
const DIRECTORY_MODE = 0o700
const SYSTEM_PATH = { env: { PATH: '/usr/bin:/bin' } }

const run = promisify(execFile)

/** The account that a service runs as. */
export interface Account {
  readonly uid: number
  readonly gid: number
}

/** Creates an empty data directory durably, or completes an interrupted creation. @param account null for Waiter's own */
export async function createDirectory(path: string, account: Account | null): Promise<void> {
  const folder = dirname(path)
  await mkdir(path, { recursive: true, mode: DIRECTORY_MODE })
  await openFolder(folder)
  if (account !== null) await chown(path, account.uid, account.gid)
  await flushDirectories([path, folder, dirname(folder)])
}

export async function flushDirectories(directories: readonly string[]): Promise<void> {
  for (const directory of directories) {
    await using handle = await open(directory, 'r')
    await handle.sync()
  }
}

/** Lets services reach their directories. An operator who restores a backup may have created the folder by hand. */
export async function openFolder(folder: string): Promise<void> {
  const { mode } = await stat(folder)
  if ((mode & FOLDER_MODE) !== FOLDER_MODE) await chmod(folder, (mode & 0o7777) | FOLDER_MODE)
}

/** Returns the id of the user who owns a directory, or undefined if there is no such directory. */
export async function findDirectoryOwner(path: string): Promise<number | undefined> {
  const found = await stat(path).catch(ignoreAbsence)
  return found?.isDirectory() ? found.uid : undefined
}

/**
 * Gives the files of a former owner to an account. `chown` follows no link here, and changes the directory itself last,
 * so the next call completes an interrupted one.
 */
export async function giveDirectory(path: string, formerUid: number, { uid, gid }: Account): Promise<void> {
  await run('chown', ['-hR', `--from=+${formerUid}`, `+${uid}:+${gid}`, '--', path], SYSTEM_PATH)
}

/**
 * Deletes a directory with its content. This uses `rm` rather than `fs.rm`, which can be led out of the directory by a
 * process that swaps a subdirectory for a symbolic link meanwhile.
 */
export async function deleteDirectory(path: string): Promise<void> {
  try {
    await run('rm', ['-rf', '--', path], SYSTEM_PATH)
  } catch (error) {
    if (process.getuid?.() === 0) throw error
    // Only root can empty a read-only subdirectory, and some package managers create those.
    await run('chmod', ['-R', 'u+rwX', '--', path], SYSTEM_PATH)
    await run('rm', ['-rf', '--', path], SYSTEM_PATH)
  }
}
