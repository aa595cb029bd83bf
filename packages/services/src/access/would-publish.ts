import type { ServicesConfig } from '../config.ts'
import type { PreviousToken } from '../model/token.ts'

/**
 * Returns true if the requests that one version has admitted must not go to a guarded one, because that is internal or
 * needs a login, and they did not have to pass this check.
 */
export function wouldPublish(
  guarded: PreviousToken,
  admitting: PreviousToken,
  config: Pick<ServicesConfig, 'oneUser'>,
): boolean {
  if (guarded.internal === true && admitting.internal !== true) return true
  const needsLogin = guarded.authentication !== 'disabled' && config.oneUser === undefined
  return needsLogin && admitting.authentication === 'disabled'
}
