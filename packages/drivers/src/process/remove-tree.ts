import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { lstat, opendir, rmdir, unlink } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Logger } from '@waiter/base'

/** Root needs no second attempt. Other users cannot empty a read-only directory, such as Go's module cache. */
const REMOVE = 'rm -rf -- "$1" || { [ "$(id -u)" != 0 ] && chmod -R u+rwX -- "$1" && rm -rf -- "$1"; }'

/** Removes a directory in the background. Unlike Node's `rm`, the program cannot be led astray by swapping in a link. */
export function removeTree(path: string, log: Logger): void {
  removeTreeNow(path).catch(cause => log.warn({ path, cause: String(cause) }, 'cannot remove a directory'))
}

/** Resolves when the directory is gone. */
export async function removeTreeNow(path: string): Promise<void> {
  await promisify(execFile)('/bin/sh', ['-c', REMOVE, 'sh', path], { env: { PATH: process.env['PATH'] } })
}

/**
 * Removes a directory whose content a user can change, but not its parent. It starts the program only for one that has
 * subdirectories, because a thousand instances may end at once.
 */
export async function removeUsersDirectory(path: string, log: Logger): Promise<void> {
  try {
    if (!(await lstat(path)).isDirectory()) return await unlink(path)
    for await (const { name } of await opendir(path)) await unlink(join(path, name))
    await rmdir(path)
  } catch {
    if (existsSync(path)) removeTree(path, log)
  }
}
