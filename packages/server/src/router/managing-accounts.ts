import { release } from 'node:os'
import { findAccount } from '@waiter/base/socket-account'
import type { ManagingAccounts } from '@waiter/router'
import { hasLogins } from '../config/login-defaults.ts'
import type { Settings } from '../config/schema.ts'

/** Returns the accounts of this machine that may manage Waiter, or undefined if a caller's account does not matter. */
export function findManagingAccounts(settings: Settings): ManagingAccounts | undefined {
  const allowed = settings['authenticator-config']['one-user']
  if (hasLogins(settings) || allowed['allow-remote-access'] || allowed['allow-other-accounts']) return undefined
  // Under WSL, the user's browser runs on Windows, and its sockets have no account in Linux.
  if (process.platform !== 'linux' || /microsoft/i.test(release())) return undefined
  const own = process.getuid!()
  const starter = own === 0 ? Number(process.env['SUDO_UID'] ?? own) : own
  return { uids: [0, starter], find: findAccount }
}
