import { withoutOwnCookies } from '@waiter/auth'

/**
 * Matches a cookie whose name does not begin with `_`, as those of analytics scripts and CDNs do. The prefixes
 * `__Host-` and `__Secure-` only tell a browser how to guard a cookie.
 */
const APPLICATION_COOKIE = /(?:^|;)\s*(?:[^\s;_]|__Host-|__Secure-)/i

/**
 * Returns true if a `cookie` header has a cookie that the application may have set earlier. Waiting for a `set-cookie`
 * would not do for such a client, because PHP, for example, adopts an unknown session id and does not send it again.
 */
export function hasApplicationCookie(cookies: string | undefined): boolean {
  return cookies !== undefined && APPLICATION_COOKIE.test(withoutOwnCookies(cookies) ?? '')
}
