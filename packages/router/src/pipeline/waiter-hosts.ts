import type { ServicesConfig } from '@waiter/services'

/**
 * Tells the hosts (in lower case, without port) under which Waiter itself answers. The name of the machine is one of them, as long
 * as no token has it: tokens may be older than this rule.
 */
export function createWaiterHostTest(
  { waiterHostnames, machineHostname }: Pick<ServicesConfig, 'waiterHostnames' | 'machineHostname'>,
  isToken: (host: string) => boolean,
): (host: string) => boolean {
  const hostnames = new Set(waiterHostnames)
  const isOwn = (host: string): boolean => hostnames.has(host) || (host === machineHostname && !isToken(host))
  // With the dot of the root it is the same host.
  return host => isOwn(host) || (host.endsWith('.') && isOwn(host.slice(0, -1)))
}
