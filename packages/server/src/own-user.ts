import { userInfo } from 'node:os'

/** Returns the name of the user who started Waiter, or the uid if the user has no name, as is common in containers. */
export function ownUserName(): string {
  try {
    return userInfo().username
  } catch {
    return String(process.getuid?.() ?? 'waiter')
  }
}
