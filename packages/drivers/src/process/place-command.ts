import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { UserIdentity } from './accounts.ts'
import { becomeUser, type Start } from './become-user.ts'
import { type PrivateMount, withMount } from './dotless/private-mount.ts'

const ENTER = 'cd -- "$1" || exit; PWD=$2; unset OLDPWD; shift 2; exec "$@"'

export interface CommandPlace {
  readonly identity: UserIdentity | null
  readonly directory: string
  readonly mount?: PrivateMount | undefined
}

/**
 * Changes a Bash command so that it runs as this user and in this directory.
 *
 * Node enters `cwd` before it gives up root's rights, which lets a command start below a closed directory. So if the
 * user could have put a link into the path, a shell of that user enters it. With `-p`, it leaves `BASH_ENV` to the command.
 */
export function placeCommand(
  bash: Start,
  { identity, directory, mount }: CommandPlace,
): Start & { readonly cwd: string } {
  if (mount !== undefined) return { ...withMount(bash, identity, mount), cwd: '/' }
  if (identity === null || !hasParentOf(identity.uid, directory))
    return { ...becomeUser(bash, identity), cwd: directory }
  const shown = bash.environment['PWD'] ?? directory
  const args = ['--norc', '-pc', ENTER, 'waiter', directory, shown, bash.program, ...bash.args]
  return { ...becomeUser({ ...bash, args }, identity), cwd: '/' }
}

/** It looks from the top, and stops at the first directory of the user. */
function hasParentOf(uid: number, path: string): boolean {
  const parent = dirname(path)
  return parent !== path && (hasParentOf(uid, parent) || statSync(parent, { throwIfNoEntry: false })?.uid === uid)
}
