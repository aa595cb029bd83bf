import type { Exchange } from '@waiter/proxy'

/** Returns the scheme of the connection to this router, ignoring forwarded headers. */
export function schemeOf(exchange: Pick<Exchange, 'isSecure'>): 'http' | 'https' {
  return exchange.isSecure ? 'https' : 'http'
}
