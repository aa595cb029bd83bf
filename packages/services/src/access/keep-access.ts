import type { ServicesConfig } from '../config.ts'
import { profileParameters } from '../description/effective-description.ts'
import type { PreviousToken } from '../model/token.ts'

/** These keys decide together who may call a service. */
const CALLER_KEYS = ['authentication', 'permitted-user', 'run-as-user'] as const

/** Returns true if the earlier write admits a caller whom the later one excludes. */
export function admitsMore(earlier: PreviousToken, later: PreviousToken, config: ServicesConfig): boolean {
  const [before, after] = [accessOf(earlier, config), accessOf(later, config)]
  return (before.isAnonymous && !after.isAnonymous) || (after.user !== '*' && after.user !== before.user)
}

/**
 * Returns an earlier write in the form in which a rollback restores it: it admits only callers whom the latest write
 * admits too. Narrower access returns with the write, because its code may rely on Waiter to keep callers out.
 */
export function keepAccess(earlier: PreviousToken, latest: PreviousToken, config: ServicesConfig): PreviousToken {
  const write = latest.internal === true ? { ...earlier, internal: true } : earlier
  // `run-as-user: '*'` would give each caller a copy with the values of `env`.
  const own = write['run-as-user'] === '*' ? copyKeys(write, latest, ['run-as-user']) : write
  if (!admitsMore(own, latest, config)) return own
  const kept = copyKeys(own, latest, CALLER_KEYS)
  if (!admitsMore(kept, latest, config)) return kept
  // The two writes have different profiles, which only the token's own keys override.
  const { isAnonymous, user } = accessOf(latest, config)
  return { ...kept, authentication: isAnonymous ? 'disabled' : 'standard', 'permitted-user': user }
}

function copyKeys(to: PreviousToken, from: PreviousToken, keys: readonly string[]): PreviousToken {
  return Object.fromEntries([
    ...Object.entries(to).filter(([key]) => !keys.includes(key)),
    ...Object.entries(from).filter(([key]) => keys.includes(key)),
  ])
}

function accessOf(write: PreviousToken, config: ServicesConfig): { isAnonymous: boolean; user: string } {
  const merged = { ...profileParameters(write.profile, config), ...write }
  return {
    isAnonymous: merged.authentication === 'disabled',
    user: merged['permitted-user'] ?? merged['run-as-user'] ?? '*',
  }
}
