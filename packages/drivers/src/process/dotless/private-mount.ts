import type { UserIdentity } from '../accounts.ts'
import { type Start, veil } from '../become-user.ts'

/** A bind mount that only one command and its children see. */
export interface PrivateMount {
  readonly source: string
  readonly target: string
  /** The command's working directory below `target`. */
  readonly directory: string
}

/** It runs with the right to mount, so it takes programs only from the system. Its PATH is not exported. */
const SCRIPT = 'mount -n --rbind "$1" "$2"; shift 2; exec "$@"'
const SYSTEM_PATH = 'PATH=/usr/bin:/bin:/usr/sbin:/sbin'

/**
 * Changes a Bash command so that it runs as this user, and with the mount. Each program executes the
 * next, so the command keeps the pid.
 *
 * The user's variables are veiled while there are further rights, and with `-p`, Bash leaves `BASH_ENV` to the command.
 * The working directory is entered last, because the user could have replaced it with a link.
 */
export function withMount(bash: Start, identity: UserIdentity | null, mount: PrivateMount): Start {
  const isRoot = process.getuid?.() === 0
  const args = [
    ...(isRoot ? [] : ['--user', '--map-current-user', '--keep-caps']),
    ...['--mount', '--propagation', 'slave'],
    ...[bash.program, '--norc', '-pc', `${SYSTEM_PATH}; ${SCRIPT}`, 'waiter', mount.source, mount.target],
    ...(isRoot ? switchTo(identity) : ['setpriv', '--inh-caps=-all', '--ambient-caps=-all']),
    ...['env', '-C', mount.directory, bash.program, ...bash.args],
  ]
  return { program: 'unshare', args, environment: veil(bash.environment) }
}

function switchTo(identity: UserIdentity | null): readonly string[] {
  if (identity === null) return []
  const { uid, gid, groups } = identity
  return ['setpriv', `--reuid=${uid}`, `--regid=${gid}`, `--groups=${(groups?.ids ?? [gid]).join(',')}`]
}
