// The registry logins of one user are stored in one record. A service uses those of its `run-as-user`.
import { err, type Millis, ok, type Result, utf8Length } from '@waiter/base'
import type { SecretSealer } from '../carried/secrets-record.ts'

export const LOGINS_PER_OWNER_MAX = 20
/** Cloud registries use a key file or a signed token as the password, which takes up to 3 KiB. */
export const PASSWORD_BYTES_MAX: number = 8 * 1024
/** HTTP's Basic scheme has no way to send a user name with a colon. */
const USERNAME = /^[!-9;-~]{1,256}$/

export interface StoredLogin {
  readonly registry: string
  readonly username: string
  /** The encrypted password. */
  readonly sealed: string
  readonly 'last-update-time': Millis
  readonly 'last-update-user': string
}

export interface LoginsRecord {
  /** Sorted by registry. */
  readonly logins: readonly StoredLogin[]
}

/** A decrypted login. Never log or store it. */
export interface RegistryLogin {
  readonly username: string
  readonly password: string
}

export interface LoginChange {
  readonly owner: string
  readonly registry: string
  /** Undefined removes the login. */
  readonly login: RegistryLogin | undefined
  /** The user who makes the change. */
  readonly user: string
  readonly nowMs: Millis
}

/** Returns the record with a login added, replaced or removed. An error is a sentence that never quotes the login. */
export function changeLogin(
  stored: LoginsRecord | undefined,
  { owner, registry, login, user, nowMs }: LoginChange,
  sealer: SecretSealer,
): Result<LoginsRecord, string> {
  const others = (stored?.logins ?? []).filter(one => one.registry !== registry)
  if (login === undefined) return ok({ logins: others })
  const { username, password } = login
  if (!USERNAME.test(username)) return err('The username must have 1 to 256 ASCII characters, without space or colon.')
  if (password === '' || utf8Length(password) > PASSWORD_BYTES_MAX)
    return err(`The password must have 1 to ${PASSWORD_BYTES_MAX} bytes.`)
  if (others.length >= LOGINS_PER_OWNER_MAX)
    return err(`${owner} has ${LOGINS_PER_OWNER_MAX} logins, which is the limit. Remove one: waiter registry logout`)
  const sealed = sealer.seal(password, contextOf(owner, { registry, username }))
  const added = { registry, username, sealed, 'last-update-time': nowMs, 'last-update-user': user }
  return ok({ logins: [...others, added].sort((a, b) => (a.registry < b.registry ? -1 : 1)) })
}

/** Decrypts a login. Returns undefined if the sealer lacks the key. */
export function openLogin(owner: string, login: StoredLogin, sealer: SecretSealer): RegistryLogin | undefined {
  const password = sealer.open(login.sealed, contextOf(owner, login))
  return password === undefined ? undefined : { username: login.username, password }
}

/** Seals the passwords again with the newest key. Returns undefined if that changes nothing. */
export function renewLogins(owner: string, record: LoginsRecord, sealer: SecretSealer): LoginsRecord | undefined {
  const logins = record.logins.map(login => ({ ...login, sealed: sealer.renew(login.sealed, contextOf(owner, login)) }))
  return logins.some(({ sealed }, index) => sealed !== record.logins[index]?.sealed) ? { logins } : undefined
}

/** Binds a password to its owner and registry, so that it cannot be opened for another user or sent to another host. */
function contextOf(owner: string, { registry, username }: Pick<StoredLogin, 'registry' | 'username'>): string {
  return JSON.stringify(['registry login', owner, registry, username])
}
