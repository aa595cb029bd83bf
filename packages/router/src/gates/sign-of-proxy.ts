/**
 * Recognises the requests that a proxy on this machine has passed on. A Waiter without logins listens on loopback, so
 * such a proxy is the only way in for other machines.
 */

/** The headers in which proxies and tunnels name their client. `x-forwarded-proto` is none, because local clients send it too. */
const CLIENT_HEADERS: readonly string[] = [
  'x-forwarded-for',
  'forwarded',
  'x-real-ip',
  'x-client-ip',
  'true-client-ip',
  'cf-connecting-ip',
  'x-envoy-external-address',
]
/** Matches the names and addresses that lead to the client's own machine, and the names below them. */
const OWN_MACHINE = /(?:^|\.)(?:localhost|localtest\.me|127(?:\.\d{1,3}){3})\.?$|^(?:0\.0\.0\.0|\[::1?\])$/
/** Matches IP addresses, and names that end like a top-level domain. Others, such as `shop` and `shop.v2`, only name tokens. */
const REACHABLE = /\.(?:[a-z]{2,}|xn--[\w-]+)\.?$|^[\d.]+$|:/

interface Head {
  /** The host in lower case, without a port. */
  readonly host: string
  readonly httpVersion?: string
  get(name: string): string | undefined
}

/** Returns the header that shows that a request may come from another machine, or undefined if none does. */
export function findSignOfProxy(head: Head, isWaiterHost: (host: string) => boolean): string | undefined {
  const isLocal = (host: string): boolean => OWN_MACHINE.test(host) || !(REACHABLE.test(host) || isWaiterHost(host))
  if (head.host !== '' && !isLocal(head.host)) return 'host'
  const original = head.get('x-forwarded-host')?.toLowerCase().replace(/:\d+$/, '')
  if (original !== undefined && !isLocal(original)) return 'x-forwarded-host'
  // A bare `proxy_pass` of nginx shows only this sign. Other clients of HTTP/1.0 omit the header, which is its default.
  const isNginx = head.httpVersion === '1.0' && head.get('connection') === 'close'
  return CLIENT_HEADERS.find(name => head.get(name) !== undefined) ?? (isNginx ? 'connection' : undefined)
}
