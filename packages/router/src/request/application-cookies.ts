/**
 * Matches a cookie whose name contains `sess` or ends with `sid`. Waiter's own cookies do not count. A name that begins with `_`
 * belongs to an analytics script, except that the prefixes `__Host-` and `__Secure-` only tell a browser how to guard a cookie.
 */
const SESSION_ID = /(?:^|;)\s*(?:__Host-|__Secure-|(?![\s_]|x-waiter-))[^;=]*(?:sess|sid=)/i

/**
 * Returns true if a `cookie` header has a session id that the application may have set earlier. Waiting for a
 * `set-cookie` would not do for such a client, because PHP, for example, adopts an unknown id and does not send it again.
 * Other cookies prove nothing: most browsers have some from a consent banner, a load balancer or a sibling site.
 */
export function hasSessionId(cookies: string | undefined): boolean {
  return cookies !== undefined && SESSION_ID.test(cookies)
}
