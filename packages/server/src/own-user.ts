import { userInfo } from 'node:os'
import { attempt } from '@waiter/base'

/** Returns the name of the user who started Waiter, or the uid if the user has no name, as is common in containers. */
export function ownUserName(): string {
  return attempt(() => userInfo().username) ?? String(process.getuid?.() ?? 'waiter')
}
