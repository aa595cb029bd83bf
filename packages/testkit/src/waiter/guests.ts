import { statSync } from 'node:fs'
import { dirname } from 'node:path'
import { fileURLToPath } from 'node:url'

const ACCOUNTS = fileURLToPath(new URL('../accounts', import.meta.url))
const OTHERS_ENTER = 0o001

/** Returns true if every user may enter the directory and all its parents. */
export function isOpenToAll(directory: string): boolean {
  const isOpen = (statSync(directory).mode & OTHERS_ENTER) !== 0
  return isOpen && (directory === '/' || isOpenToAll(dirname(directory)))
}

/**
 * Returns the environment for a Waiter that runs as root, which would refuse the test services' users because they have
 * no account. The services run as `nobody`, or as root if `nobody` cannot read the test programs.
 */
export function guestEnvironment(checkout: string): Readonly<Record<string, string>> {
  if (process.getuid?.() !== 0) return {}
  if (isOpenToAll(checkout)) return { WAITER_SCHEDULER_CONFIG__PROCESS__GUEST_ACCOUNT: 'nobody' }
  return { PATH: `${ACCOUNTS}:${process.env['PATH']}` }
}
