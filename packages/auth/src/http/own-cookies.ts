import { createCookieTest } from '@waiter/base'
import { SESSION_COOKIE_PREFIX, SPLIT_COOKIE_PREFIX } from '@waiter/services'

/** Name prefixes of Waiter's own cookies. Backends can neither see nor set these cookies. */
export const OWN_COOKIES: readonly string[] = [
  'x-auth-expires-at=',
  'x-waiter-auth=',
  'x-waiter-consent=',
  'x-waiter-oidc-challenge-',
  SESSION_COOKIE_PREFIX,
  SPLIT_COOKIE_PREFIX,
]

const isOwn = createCookieTest(OWN_COOKIES)
const NAMES = OWN_COOKIES.map(prefix => prefix.replace('=', ''))

/** Removes Waiter's cookies from a `cookie` value. Returns the same string if it has none, or null if none remain. */
export function withoutOwnCookies(value: string): string | null {
  if (!NAMES.some(name => value.includes(name))) return value
  const kept = value.split(';').filter(entry => !isOwn(entry))
  return kept.length === 0 ? null : kept.join(';').trim()
}
