import { mkdirSync, rmSync } from 'node:fs'
import { dirname, isAbsolute, join } from 'node:path'
import { hasErrorCode } from '@waiter/base'
import { replaceFile } from '@waiter/base/node'
import { FILE_BYTES_MAX, readTextFile } from '../documents/read-text.ts'
import { cliError } from '../errors.ts'
import type { Io } from '../io.ts'
import type { Login } from './cluster.ts'
import { parseClusterUrl } from './cluster-url.ts'
import { warnIfOthersMayRead } from './readable-secret.ts'

/** Matches an API key or a web token that fits into a header. */
export const KEY: RegExp = /^[\x21-\x7e]{1,8192}$/
/** A new login displaces the oldest one beyond this number. */
const LOGINS_MAX = 100

type LoginIo = Pick<Io, 'environment' | 'homeDirectory' | 'system' | 'err'>

export function loginsFileOf({ environment, homeDirectory }: LoginIo): string {
  const { XDG_CONFIG_HOME: chosen = '' } = environment
  return join(isAbsolute(chosen) ? chosen : join(homeDirectory, '.config'), 'waiter', 'logins.json')
}

/**
 * Reads the logins, the latest one first.
 *
 * @throws WaiterError if the file is damaged, because a command would otherwise act on another Waiter
 */
export function readLogins(io: LoginIo): readonly Login[] {
  const file = loginsFileOf(io)
  let logins: unknown
  try {
    logins = JSON.parse(readTextFile(file, FILE_BYTES_MAX))?.logins
  } catch (error) {
    // Service accounts often have no home directory, or use another user's.
    if (hasErrorCode(error, 'ENOENT', 'ENOTDIR', 'EACCES')) return []
  }
  // The message of a syntax error is left out, because it may quote a key.
  if (!Array.isArray(logins) || !logins.every(isLogin))
    throw cliError('config', `cannot read the logins in ${file}. Remove the file, and run waiter login again.`)
  if (logins.some(({ key }) => key !== undefined)) warnIfOthersMayRead(io, file, 'a key')
  return logins
}

/** Replaces the file, which only its owner may read. An empty list removes it. */
export function writeLogins(io: LoginIo, logins: readonly Login[]): void {
  const file = loginsFileOf(io)
  const text = `${JSON.stringify({ logins: logins.slice(0, LOGINS_MAX) }, null, 2)}\n`
  try {
    mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
    if (logins.length === 0) rmSync(file, { force: true })
    else replaceFile(file, text, { mode: 0o600, isDurable: true, system: io.system })
  } catch (error) {
    throw cliError('config', `cannot write ${file}: ${(error as Error).message}`, error)
  }
}

function isLogin(value: unknown): value is Login {
  const { url, key } = (value ?? {}) as Record<string, unknown>
  const parsed = typeof url === 'string' ? parseClusterUrl(url) : undefined
  return (
    parsed?.ok === true && parsed.value === url && (key === undefined || (typeof key === 'string' && KEY.test(key)))
  )
}
