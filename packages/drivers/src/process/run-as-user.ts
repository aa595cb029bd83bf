import { BoundedMap, type Millis } from '@waiter/base'
import { schedulerError } from '@waiter/schedulers'
import { KeyedLock } from '@waiter/schedulers/driver'
import type { UserIdentity } from './accounts.ts'

/** How long account lookups are cached. New groups and accounts are seen after this time. */
const KNOWN_MS_MAX = 60_000
const UNKNOWN_MS_MAX = 5_000
const ANSWERS_MAX = 1_000
/** The limit on concurrent account lookups. */
const LANES = 8

/** Returns the identity that a service runs as. Null means Waiter's own identity. */
export type FindIdentity = (user: string) => Promise<UserIdentity | null>

export interface RunAsUserOptions {
  /** Whether Waiter runs as root, which is required to switch to another user. */
  readonly isRoot: boolean
  /** The account for users who have none on this machine. If undefined, their services are refused. */
  readonly guestAccount: string | undefined
  /** Looks up a system account. Returns null if the user does not exist. */
  findAccount(user: string): Promise<UserIdentity | null>
  /** Returns the account that Waiter has created for a user. If it is given, no other account is used. */
  readonly provideAccount?: ((user: string) => Promise<UserIdentity>) | undefined
  nowMs(): Millis
}

interface Answer {
  readonly account: Promise<UserIdentity | null>
  untilMs: Millis
}

/**
 * Decides which account a service runs as.
 *
 * Without root, all services run as Waiter's user: on a laptop `run-as-user` is only a label. With root, each runs as
 * its own user. A missing account never falls back to root.
 */
export function createRunAsUser(options: RunAsUserOptions): FindIdentity {
  const { isRoot, guestAccount, provideAccount, nowMs } = options
  const findAccount = provideAccount ?? options.findAccount
  if (!isRoot) return async () => null
  const answers = new BoundedMap<string, Answer>(ANSWERS_MAX)
  const lanes = new KeyedLock()
  let asked = 0

  const look = (user: string): Promise<UserIdentity | null> => {
    const known = answers.get(user)
    if (known !== undefined && nowMs() < known.untilMs) return known.account
    const account = lanes.run(String(asked++ % LANES), () => findAccount(user))
    const answer = { account, untilMs: Number.POSITIVE_INFINITY }
    answers.setNewest(user, answer)
    account.then(
      found => {
        answer.untilMs = nowMs() + (found === null ? UNKNOWN_MS_MAX : KNOWN_MS_MAX)
      },
      () => {
        answer.untilMs = 0
      },
    )
    return account
  }

  return async user => {
    if (user === 'root' && provideAccount === undefined) return null
    const account = await look(user)
    if (account !== null) return account
    if (guestAccount === undefined) throw noAccount(`${describe(user)}. ${ADVICE}`)
    const guest = await look(guestAccount)
    if (guest === null) throw noAccount(`${describe(user)}, nor has ${SETTING} (${guestAccount}). Create one of them.`)
    if (guest.uid === 0)
      throw noAccount(`${describe(user)}, and ${SETTING} (${guestAccount}) is root. Name another one.`)
    return guest
  }
}

const SETTING = 'scheduler-config.process.guest-account'
const ADVICE =
  `Create it there (useradd), set run-as-user to a user who has one, or let an administrator name an account for all such ` +
  `users in ${SETTING}.`

function describe(user: string): string {
  return `The user ${JSON.stringify(user)} (run-as-user) has no account on the machine where Waiter runs as root`
}

function noAccount(message: string): Error {
  return schedulerError('WTR_NO_ACCOUNT', message)
}
