import type { Exchange } from '@waiter/proxy'

const ABSOLUTE_URL = /^https?:\/\/([^/?#]+)(.*)$/i
/** A 201 response has a `location` that the client may follow, as redirects do. */
const CREATED = 201

/** True for a status with a `location` that a client may follow. */
export function hasLocation(status: number): boolean {
  return status === CREATED || (status >= 300 && status < 400)
}

/**
 * Rewrites a redirect that leaks the instance's port. Some servers, such as nginx, combine the requested host with
 * their own port: `http://shop.example:10043/docs/`. Clients do not know that port, so the URL must mean the public
 * address.
 *
 * @param port the port of the responding instance
 * @returns the location with the address that the client used, or undefined if it points elsewhere
 */
export function locationForClient(
  location: string | undefined,
  { head, isSecure }: Pick<Exchange, 'head' | 'isSecure'>,
  port: number,
): string | undefined {
  const [, authority, rest] = ABSOLUTE_URL.exec(location ?? '') ?? []
  if (authority === undefined || authority.toLowerCase() !== `${head.host}:${port}`) return undefined
  // Accept `x-forwarded-proto` even from an untrusted peer, because a forged value changes only the redirect that the
  // same peer gets back.
  const isHttps = isSecure || head.get('x-forwarded-proto')?.toLowerCase() === 'https'
  return `${isHttps ? 'https' : 'http'}://${head.authority}${rest}`
}
