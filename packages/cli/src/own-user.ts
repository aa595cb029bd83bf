import { homedir, userInfo } from 'node:os'

/** Falls back to a default, because a container's user often has only a uid, without a name or home directory. */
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
