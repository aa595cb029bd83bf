import { userInfo } from 'node:os'

/** The user who started Waiter. In a container the user often has a number and no name. */
export function ownUserName(): string {
  try {
    return userInfo().username
  } catch {
    return String(process.getuid?.() ?? 'waiter')
  }
}
