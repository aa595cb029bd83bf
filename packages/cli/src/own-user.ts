// A container's user often has only a uid, so reading its name or home directory can fail.
import { homedir, userInfo } from 'node:os'
import { attempt } from '@waiter/base'

export function ownName(): string {
  return attempt(() => userInfo().username) ?? 'your user'
}

export function ownHome(): string {
  return attempt(homedir) ?? '/'
}
