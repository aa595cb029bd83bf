import type { TokenRecord } from '../model/token.ts'
import type { Entitlements } from './entitlements.ts'
import { isPermitted, roleTowardsToken } from './permissions.ts'

/**
 * Returns true if a user may start, restart and read the services of a token because the user may change it. That needs
 * a fixed `run-as-user`, as whom the user can already run any command. Without one, each requester has a service.
 */
export function mayOperate(subject: string, token: TokenRecord, entitlements: Entitlements): boolean {
  const { owner, 'run-as-user': user = '*' } = token
  if (token.deleted === true || user === '*' || !entitlements.mayRunAs(owner, user)) return false
  return isPermitted('operate', roleTowardsToken(subject, token, entitlements))
}
