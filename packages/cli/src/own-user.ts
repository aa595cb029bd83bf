import { homedir, userInfo } from 'node:os'

/**
 * Returns the result of `read`, or `otherwise` if it throws. A container's user often has only a uid, so reading its
 * name or home directory can fail.
 */
function known(read: () => string, otherwise: string): string {
  try {
    return read()
  } catch {
    return otherwise
  }
}

export function ownName(): string {
  return known(() => userInfo().username, 'your user')
}

export function ownHome(): string {
  return known(homedir, '/')
}
