import { createCookieTest } from '@waiter/base'
import { SESSION_COOKIE_PREFIX, SPLIT_COOKIE_PREFIX } from '@waiter/services'

/** Tells a router that a request is the reload of the starting page. */
export const STARTING_COOKIE = 'x-waiter-starting'

/** Name prefixes of Waiter's own cookies. Backends can neither see nor set these cookies. */
export const OWN_COOKIES: readonly string[] = [
  'x-auth-expires-at=',
  'x-waiter-auth=',
  'x-waiter-consent=',
  'x-waiter-oidc-challenge-',
  SESSION_COOKIE_PREFIX,
  SPLIT_COOKIE_PREFIX,
  `${STARTING_COOKIE}=`,
]

const isOwn = createCookieTest(OWN_COOKIES)
/** Finds any of the names in one pass over a value. */
const ANY_NAME = new RegExp(OWN_COOKIES.map(prefix => prefix.replace('=', '')).join('|'))

/** Removes Waiter's cookies from a `cookie` value. Returns the same string if it has none, or null if none remain. */
export function withoutOwnCookies(value: string): string | null {
  if (!ANY_NAME.test(value)) return value
  const kept = value.split(';').filter(entry => !isOwn(entry))
  return kept.length === 0 ? null : kept.join(';').trim()
}
