import { isIP } from 'node:net'
import type { ClientFacts } from '@waiter/auth'
import { withoutBrackets } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import type { ServicesConfig } from '@waiter/services'

const LOWER_A = 0x61

/**
 * Creates a test for Waiter's own host names (in lower case, without a port). The machine's name and the short name of
 * the routers' Kubernetes Service are among them unless a token has that name, because the token may date from before
 * Waiter began to serve its API there.
 */
export function createWaiterHostTest(
  {
    waiterHostnames,
    machineHostname,
    routerService,
  }: Pick<ServicesConfig, 'waiterHostnames' | 'machineHostname' | 'routerService'>,
  isToken: (host: string) => boolean,
): (host: string) => boolean {
  const hostnames = new Set(waiterHostnames)
  const shortName = routerService?.name
  const isOwn = (host: string): boolean =>
    hostnames.has(host) || ((host === machineHostname || host === shortName) && !isToken(host))
  // A trailing dot names the same host.
  return host => isOwn(host) || (host.endsWith('.') && isOwn(host.slice(0, -1)))
}

/**
 * Extends a test of host names to all IP addresses if the routers are behind a Kubernetes Service, because they do not
 * know its addresses. No token is named like an IP address.
 */
export function withServiceAddresses(
  isOwnName: (host: string) => boolean,
  { routerService }: Pick<ServicesConfig, 'routerService'>,
): (host: string) => boolean {
  if (routerService === undefined) return isOwnName
  // Token names begin with a letter, so one comparison spares their requests the rest.
  return host => isOwnName(host) || (host.charCodeAt(0) < LOWER_A && isIP(withoutBrackets(host)) !== 0)
}

/**
 * Creates a function that returns the URL at which a client reaches Waiter's API. It never uses the host of a service, because
 * the API's paths belong to the application there.
 */
export function createApiUrlBuilder(
  { waiterHostnames }: Pick<ServicesConfig, 'waiterHostnames'>,
  isWaiterHost: (host: string) => boolean,
  clientFacts: Pick<ClientFacts, 'isHttps'>,
): (exchange: Exchange) => string {
  return exchange => {
    const { head } = exchange
    const scheme = clientFacts.isHttps(exchange) ? 'https' : 'http'
    if (head.host !== '' && isWaiterHost(head.host)) return `${scheme}://${head.authority}`
    const isDirect = (head.get('x-forwarded-proto') ?? head.get('x-forwarded-for')) === undefined
    const port = /:\d+$/.exec(head.authority)?.[0] ?? (isDirect ? `:${exchange.localPort}` : '')
    return `${scheme}://${waiterHostnames[0]}${port}`
  }
}
