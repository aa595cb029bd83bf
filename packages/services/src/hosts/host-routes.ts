/** Sends the requests for one host to a token if their path is `prefix` or lies below it. An empty prefix takes all. */
export interface HostRoute {
  readonly prefix: string
  readonly token: string
}

const SLASH = 0x2f
/** Matches a path that may have another spelling: one with an escape, or with a segment that begins with a dot. */
const MAY_BE_UNUSUAL = /%|\/\./
const UNRESERVED = /^[\w.~-]$/

/**
 * Returns the token of the first route that matches a path. Prefixes match whole segments, so `/api` does not match
 * `/apix`.
 */
export function matchRoute(routes: readonly HostRoute[], rawPath: string): string | undefined {
  if (routes[0]?.prefix === '') return routes[0].token
  const path = MAY_BE_UNUSUAL.test(rawPath) ? normalizePath(rawPath) : rawPath
  for (const { prefix, token } of routes) {
    if (prefix === '') return token
    if (path.startsWith(prefix) && (path.length === prefix.length || path.charCodeAt(prefix.length) === SLASH))
      return token
  }
  return undefined
}

/**
 * Decodes needless escapes and resolves `.` and `..` (RFC 3986, section 6.2.2), so that all spellings of a path reach
 * the same token. `%2F` stays as it is, because it does not separate segments.
 */
function normalizePath(path: string): string {
  const decoded = path.replaceAll(/%[0-9a-f]{2}/gi, escaped => {
    const character = String.fromCharCode(Number.parseInt(escaped.slice(1), 16))
    return UNRESERVED.test(character) ? character : escaped
  })
  const segments: string[] = []
  for (const segment of decoded.split('/').slice(1)) {
    if (segment === '..') segments.pop()
    else if (segment !== '.') segments.push(segment)
  }
  return `/${segments.join('/')}`
}
