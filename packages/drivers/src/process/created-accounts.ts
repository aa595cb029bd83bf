/** The accounts that Waiter creates, one for each user. They share nothing with the machine's accounts of the same names. */
import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import { promisify } from 'node:util'
import { schedulerError } from '@waiter/schedulers'
import { findAccount, type UserIdentity } from './accounts.ts'

/** `waiter setup` gives this name to the administrator, and to an account. */
const ADMINISTRATOR = 'waiter'
/** The name of an account may have 32 characters. */
const PLAIN_NAME = /^[a-z0-9_-]{1,25}$/
/** These ids lie above those of people, and within the 16 bits that an unprivileged container has. */
const IDS = { first: 60_600, count: 2_800 }
/** How many ids are tried for one account. */
const TRIES_MAX = 50
const USERADD_MS_MAX = 30_000
/** The exit code of useradd for an id that another account has. */
const EXIT_ID_TAKEN = 4
const USERADD_OPTIONS = [
  ...['--system', '--user-group', '--no-create-home', '--home-dir=/nonexistent', '--shell=/usr/sbin/nologin'],
  ...['UID', 'GID'].map(kind => `--key=SYS_${kind}_MAX=${IDS.first + IDS.count - 1}`),
]

const run = promisify(execFile)

/** Names the account of a user. No two users get the same name. */
export function nameAccount(user: string): string {
  if (user === ADMINISTRATOR) return user
  return PLAIN_NAME.test(user) ? `waiter-${user}` : `waiter_${hash('sha256', user).slice(0, 25)}`
}

/**
 * Returns a user's account, and creates it if it is missing. Its id follows from the name, so that files which were
 * restored from another server do not belong to another user here.
 *
 * @throws WaiterError `WTR_START_FAILED` if the account cannot be created
 */
export async function provideAccount(user: string): Promise<UserIdentity> {
  const name = nameAccount(user)
  const start = hash('sha256', name, 'buffer').readUInt32BE()
  let failure: unknown
  for (let tries = 0; ; tries++) {
    // Another control process may have created the account meanwhile.
    const account = await findAccount(name)
    if (account !== null) return account
    const isFinal = tries > 0 && (failure as { code?: unknown } | undefined)?.code !== EXIT_ID_TAKEN
    if (isFinal || tries === TRIES_MAX) throw cannotCreate(name, failure)
    failure = await addAccount(name, IDS.first + ((start + tries) % IDS.count)).catch((error: unknown) => error)
  }
}

async function addAccount(name: string, id: number): Promise<undefined> {
  const env = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' }
  await run('useradd', [...USERADD_OPTIONS, `--uid=${id}`, name], { env, timeout: USERADD_MS_MAX })
}

function cannotCreate(name: string, failure: unknown): Error {
  const { stderr, message = 'the system does not list it' } = (failure ?? {}) as { stderr?: string; message?: string }
  const reason = stderr?.trim() || message
  return schedulerError(
    'WTR_START_FAILED',
    `Waiter cannot create the account ${name} (${reason}). Create it on the host: useradd --system ${name}`,
    failure,
  )
}
