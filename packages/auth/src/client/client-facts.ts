import type { Exchange } from '@waiter/proxy'
import { createAddressTest } from './address-list.ts'

/** Describes the client's original connection. Forwarded headers count only if they come from a trusted proxy. */
export interface ClientFacts {
  isHttps(exchange: Exchange): boolean
  /** Returns the https port of the requested host, or undefined for the default port. */
  httpsPort(exchange: Exchange): number | undefined
  /** Returns the protocol version, such as `HTTP/1.1` or `HTTP/2.0`. */
  protocolOf(exchange: Exchange): string
}

/**
 * @param trustedProxies addresses and networks of load balancers that set `x-forwarded-proto` themselves
 * @param isPassedOn returns true if an instance has passed a request on, with the headers that it got from a router
 */
export function createClientFacts(
  trustedProxies: readonly string[],
  ownHttpsPort: () => number | undefined = () => undefined,
  isPassedOn: (exchange: Exchange) => boolean = () => false,
): ClientFacts {
  const isTrusted = trustedProxies.length === 0 ? () => false : createAddressTest(trustedProxies)
  return {
    isHttps: exchange => {
      if (exchange.isSecure) return true
      if (exchange.head.get('x-forwarded-proto')?.toLowerCase() !== 'https') return false
      return isTrusted(exchange.remoteAddress) || isPassedOn(exchange)
    },
    httpsPort: exchange => (isTrusted(exchange.remoteAddress) ? undefined : ownHttpsPort()),
    protocolOf: exchange => {
      const version = isTrusted(exchange.remoteAddress) ? exchange.head.get('x-forwarded-proto-version') : undefined
      if (version === undefined || !/^[\w./]{1,16}$/.test(version)) return `HTTP/${exchange.head.httpVersion}`
      const upper = version.toUpperCase()
      return upper === 'HTTP/1' || upper === 'HTTP/2' ? `${upper}.0` : upper
    },
  }
}
