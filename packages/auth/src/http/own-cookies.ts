import { createCookieTest } from '@waiter/base'

/** Tells a router that a request is the reload of the starting page. */
export const STARTING_COOKIE = 'x-waiter-starting'

/**
 * Name prefixes of the cookies that backends can neither see nor set. The cookies that choose an instance or a version
 * grant nothing, and are hidden only from their own service, because a front end must pass on those of its callees.
 */
export const OWN_COOKIES: readonly string[] = [
  'x-auth-expires-at=',
  'x-waiter-auth=',
  'x-waiter-consent=',
  'x-waiter-oidc-challenge-',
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
