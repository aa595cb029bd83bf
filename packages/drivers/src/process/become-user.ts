import type { UserIdentity } from './accounts.ts'

/** A program to start, as `spawn` takes it. */
export interface Start {
  readonly program: string
  readonly args: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly uid?: number
  readonly gid?: number
}

/**
 * The prefix added to the names of a service's environment variables, so that they cannot affect setpriv while it runs
 * as root. Bash removes the prefix once it runs as the service's user ({@link UNVEIL}).
 */
const VEIL = 'WAITER_ENV_'
/**
 * Matches the environment variables that keep their names while setpriv switches users. They cannot affect setpriv.
 * Waiter needs its own to find an instance's processes. Bash passes a name with a dot on, but could not restore it.
 */
const PLAIN = /^(?:WAITER_|BASH_ENV$)|\./

/** A Bash snippet that restores the original variable names. */
export const UNVEIL: string =
  `for WAITER_NAME in "\${!${VEIL}@}"; do export "\${WAITER_NAME#${VEIL}}=\${!WAITER_NAME}"; unset "$WAITER_NAME"; done 2>/dev/null\n` +
  'unset WAITER_NAME\n'

/**
 * Changes a Bash command so that it runs as this user. A null identity leaves it unchanged.
 *
 * Node can set only one group. For more, setpriv starts as root, sets all groups and executes Bash. The variables come
 * from the user, and some (LD_PRELOAD) would run the user's code as root, so they are renamed while setpriv runs.
 */
export function becomeUser(start: Start, identity: UserIdentity | null): Start {
  if (identity === null) return start
  const { uid, gid, groups } = identity
  if (groups === undefined) return { ...start, uid, gid }
  const environment = veil(start.environment)
  const args = ['--reuid', String(uid), '--regid', String(gid), '--groups', groups.ids.join(','), '--']
  return { program: groups.setpriv, args: [...args, start.program, ...start.args], environment }
}

/** Renames the variables that could affect a program, until Bash runs {@link UNVEIL}. */
export function veil(environment: Start['environment']): Record<string, string> {
  return Object.fromEntries(
    Object.entries(environment).map(([name, value]) => [PLAIN.test(name) ? name : VEIL + name, value]),
  )
}

/** Makes this process run as the user for good. A null identity leaves it unchanged. */
export function dropRights(identity: UserIdentity | null): void {
  if (identity === null) return
  process.setgroups!([...(identity.groups?.ids ?? [identity.gid])])
  process.setgid!(identity.gid)
  process.setuid!(identity.uid)
}
