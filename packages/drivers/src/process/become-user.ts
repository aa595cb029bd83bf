import type { UserIdentity } from './accounts.ts'

/** A program to start, as `spawn` takes it. */
export interface Start {
  readonly program: string
  readonly args: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly uid?: number
  readonly gid?: number
}

/** Variables with it go by their own names again once Bash runs as the user ({@link UNVEIL}). */
const VEIL = 'WAITER_ENV_'
/** Looked for in the environment of processes, and known to no other program. */
const PLAIN = /^(?:WAITER_|BASH_ENV$)/

/** Gives the variables their names back, in Bash. */
export const UNVEIL: string =
  `for WAITER_NAME in "\${!${VEIL}@}"; do export "\${WAITER_NAME#${VEIL}}=\${!WAITER_NAME}"; unset "$WAITER_NAME"; done 2>/dev/null\n` +
  'unset WAITER_NAME\n'

/**
 * Has a start of Bash become one by this user; null: nothing changes.
 *
 * Node can set one group. For more, setpriv starts as root, sets all of them and becomes Bash. The variables come from
 * the user, and some (LD_PRELOAD) would have root run the user's code: so setpriv sees all of them under other names.
 */
export function becomeUser(start: Start, identity: UserIdentity | null): Start {
  if (identity === null) return start
  const { uid, gid, groups } = identity
  if (groups === undefined) return { ...start, uid, gid }
  const environment: Record<string, string> = {}
  for (const [name, value] of Object.entries(start.environment)) {
    environment[PLAIN.test(name) ? name : VEIL + name] = value
  }
  const args = ['--reuid', String(uid), '--regid', String(gid), '--groups', groups.ids.join(','), '--']
  return { program: groups.setpriv, args: [...args, start.program, ...start.args], environment }
}
