import type { ClientFacts } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import type { ServicesConfig } from '@waiter/services'

/**
 * Creates a test for Waiter's own host names (in lower case, without a port). The machine's name is one of them unless
 * a token has that name, because the token may date from before Waiter began to serve its API under that name.
 */
export function createWaiterHostTest(
  { waiterHostnames, machineHostname }: Pick<ServicesConfig, 'waiterHostnames' | 'machineHostname'>,
  isToken: (host: string) => boolean,
): (host: string) => boolean {
  const hostnames = new Set(waiterHostnames)
  const isOwn = (host: string): boolean => hostnames.has(host) || (host === machineHostname && !isToken(host))
  // A trailing dot names the same host.
  return host => isOwn(host) || (host.endsWith('.') && isOwn(host.slice(0, -1)))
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
