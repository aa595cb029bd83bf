import { constants, existsSync, statSync } from 'node:fs'
import { chmod, copyFile, rename } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { findBarrier, makePassable, type UserIdentity } from '@waiter/drivers/process-parts'
import type { ReleaseDirectories } from './release-directories.ts'

/**
 * Returns the variables that name a Node which this user can execute: `WAITER_NODE`, and the PATH with its folder at
 * the end. That Node is Waiter's own, or a copy if other users cannot reach it, as below `/root`.
 */
export async function offerNode(
  directories: ReleaseDirectories,
  user: { readonly identity: UserIdentity | null; readonly path: string | undefined; readonly signal: AbortSignal },
  ownNode: string = process.execPath,
): Promise<Record<string, string>> {
  const node = user.identity === null || isPublic(ownNode) ? ownNode : await copyNode(directories, ownNode, user.signal)
  return { WAITER_NODE: node, PATH: user.path ? `${user.path}:${dirname(node)}` : dirname(node) }
}

/** Debian's npm keeps its dependencies in a directory that only Debian's Node searches. With this variable, Waiter's Node runs it too. */
export function offerDebianModules(directory = '/usr/share/nodejs'): Record<string, string> {
  return existsSync(join(directory, 'npm')) ? { NODE_PATH: directory } : {}
}

function isPublic(program: string): boolean {
  return (statSync(program).mode & constants.S_IXOTH) !== 0 && findBarrier(dirname(program)) === null
}

async function copyNode({ root, claims }: ReleaseDirectories, ownNode: string, signal: AbortSignal): Promise<string> {
  const copy = join(root, 'bin', 'node')
  // The size tells the Node of another version of Waiter apart, and also a copy that a power loss has cut short.
  const isCurrent = (): boolean => existsSync(copy) && statSync(copy).size === statSync(ownNode).size
  if (isCurrent()) return copy
  await claims.hold('bin', signal, async claim => {
    if (isCurrent()) return
    const draft = join(claim.path, 'node')
    await copyFile(ownNode, draft, constants.COPYFILE_FICLONE)
    await chmod(draft, 0o755)
    makePassable(dirname(copy))
    await rename(draft, copy)
  })
  return copy
}
