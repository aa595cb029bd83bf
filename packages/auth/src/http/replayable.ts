import type { RequestHead } from '@waiter/proxy'

/**
 * Whether a browser can repeat this request after a redirect through another page. The browser comes back from that
 * page with a plain GET, so any other method, a body or an upgrade would be lost (RFC 9110, 15.4.4).
 */
export function isReplayable({ method, contentLength, isUpgrade }: RequestHead): boolean {
  return (method === 'GET' || method === 'HEAD') && contentLength === 0 && !isUpgrade
}
