import { withoutOwnCookies } from '@waiter/auth'
import type { RequestHead } from '@waiter/proxy'
import { FORWARDED_FIELDS } from '@waiter/router'

/** Headers that Waiter sets itself, and those about the caller's connection and body. */
const NOT_PASSED =
  /^(?:(?:x-waiter|proxy|content)-.*|authorization|host|connection|expect|http2-settings|keep-alive|te|trailers?|transfer-encoding|upgrade)$/
/**
 * Request headers that could make the health check response partial or compressed. They are dropped, because the ping
 * returns that response's body as text.
 */
const CHANGES_PAGE = /^(?:accept-encoding|range|if-.*)$/

interface PingHeaderSources {
  readonly head: RequestHead
  readonly cid: string
  /** The headers that Waiter adds to every request to this service. */
  readonly added: Readonly<Record<string, string>>
  /** Headers that authenticate the caller to Waiter. */
  readonly privateHeaders: readonly string[]
}

/** Builds a ping's headers: the caller's, except those that the proxy would remove, plus Waiter's own. */
export function pingHeaders({ head, cid, added, privateHeaders }: PingHeaderSources): Record<string, string> {
  const hopByHop = (head.get('connection') ?? '').split(',').map(name => name.trim().toLowerCase())
  const dropped = new Set([...privateHeaders, ...FORWARDED_FIELDS, ...hopByHop].map(withHyphens))
  const headers = new Map<string, string>()
  const append = (name: string, value: string | null): void => {
    if (value === null) return
    const earlier = headers.get(name)
    headers.set(name, earlier === undefined ? value : `${earlier}${name === 'cookie' ? ';' : ','} ${value}`)
  }
  head.forEach((written, value) => {
    const name = written.toLowerCase()
    const meant = withHyphens(name)
    if (dropped.has(meant) || NOT_PASSED.test(meant) || CHANGES_PAGE.test(meant)) return
    append(name, name === 'cookie' ? withoutOwnCookies(value) : value)
  })
  for (const [name, value] of Object.entries(added)) append(name.toLowerCase(), value)
  return {
    ...Object.fromEntries(headers),
    accept: 'application/json;q=1.0, */*;q=0.9',
    'user-agent': 'waiter-ping',
    'x-cid': cid,
    'x-waiter-request-type': 'ping',
  }
}

/**
 * Normalizes a header name for comparison, because CGI and WSGI applications read `x_waiter_token` as `x-waiter-token`.
 */
function withHyphens(name: string): string {
  return name.replaceAll('_', '-')
}
