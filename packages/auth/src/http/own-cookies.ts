import { createCookieTest } from '@waiter/base'
import { SPLIT_COOKIE_PREFIX } from '@waiter/services'

/** How cookies of Waiter's own begin; backends neither see nor set them. */
export const OWN_COOKIES: readonly string[] = [
  'x-auth-expires-at=',
  'x-waiter-auth=',
  'x-waiter-consent=',
  'x-waiter-oidc-challenge-',
  SPLIT_COOKIE_PREFIX,
]

const isOwn = createCookieTest(OWN_COOKIES)
const NAMES = OWN_COOKIES.map(prefix => prefix.replace('=', ''))

/** A `cookie` value without Waiter's own cookies: the very same when there is none, null when nothing else is left. */
export function withoutOwnCookies(value: string): string | null {
  if (!NAMES.some(name => value.includes(name))) return value
  const kept = value.split(';').filter(entry => !isOwn(entry))
  return kept.length === 0 ? null : kept.join(';').trim()
}
