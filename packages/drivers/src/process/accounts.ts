import { execFile } from 'node:child_process'
import { schedulerError } from '@waiter/schedulers'

/** The numeric user and group ids of a process. */
export interface UserIdentity {
  readonly uid: number
  /** The user's primary group. */
  readonly gid: number
  /** Absent if the user has only one group, or if the machine has no program that can set supplementary groups. */
  readonly groups?: GroupList
}

/** All groups of a user, and the path of setpriv (from util-linux), which applies them to a process. */
export interface GroupList {
  readonly ids: readonly number[]
  readonly setpriv: string
}

/** The exit code of getent for an unknown name. */
const EXIT_UNKNOWN = 2
/**
 * The exit code of the `timeout` command when the account lookup takes too long. The lookup has a timeout because an
 * unreachable directory service (LDAP) can block it for minutes.
 */
const EXIT_LATE = 124
const OUTPUT_BYTES_MAX = 1024 * 1024
/** Excludes numeric names, which the system would interpret as the id of another user. */
const ACCOUNT_NAME = /^(?![+-]?\d+$)[^-:\s][^:\s]*$/

/**
 * A shell script that looks up an account with getent, so that LDAP, SSSD and systemd-homed users are found too. It
 * prints the path of setpriv only if setpriv can set groups, which the BusyBox version cannot.
 */
const LOOKUP = `
timeout 5 getent passwd "$1" || exit
timeout 5 id -G "$1" || exit
if setpriv --reuid 0 --regid 0 --groups 0 true 2>/dev/null; then command -v setpriv; fi
`

/**
 * Looks up a user's account. Returns null if there is none.
 *
 * @throws WaiterError `WTR_START_FAILED` when the lookup fails
 */
export async function findAccount(user: string): Promise<UserIdentity | null> {
  if (!ACCOUNT_NAME.test(user)) return null
  const answer = await new Promise<string | null>((resolve, reject) => {
    execFile('/bin/sh', ['-c', LOOKUP, 'sh', user], { maxBuffer: OUTPUT_BYTES_MAX }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout)
      else if (error.code === EXIT_UNKNOWN) resolve(null)
      else reject(lookupFailed(user, error.code === EXIT_LATE ? 'no answer in 5 s' : stderr.trim(), error))
    })
  })
  return answer === null ? null : parseAccount(answer)
}

/** Parses the lookup output: a passwd line, a line of group ids, and optionally the path of setpriv. */
export function parseAccount(answer: string): UserIdentity | null {
  const [entry = '', groups = '', setpriv = ''] = answer.split('\n')
  const [, , uid, gid] = entry.split(':')
  const identity = { uid: parseId(uid), gid: parseId(gid) }
  if (Number.isNaN(identity.uid) || Number.isNaN(identity.gid)) return null
  const ids = groups.split(' ').map(parseId)
  const hasMore = ids.some(id => id !== identity.gid)
  if (!hasMore || ids.some(Number.isNaN) || !setpriv.startsWith('/')) return identity
  return { ...identity, groups: { ids, setpriv } }
}

function parseId(text = ''): number {
  return /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN
}

function lookupFailed(user: string, why: string, cause: unknown): Error {
  return schedulerError(
    'WTR_START_FAILED',
    `The system does not say who the user ${JSON.stringify(user)} is (getent passwd, id -G): ${why || 'it failed'}.`,
    cause,
  )
}
