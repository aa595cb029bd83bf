import type { Exchange } from '@waiter/proxy'
import type { LinkClaim } from '@waiter/services'

/** Returns the link through which a request has come. Its connection has proved that, so no header can forge it. */
export function linkOf(exchange: Exchange): LinkClaim | undefined {
  return exchange.proof as LinkClaim | undefined
}
