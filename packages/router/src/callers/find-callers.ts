import type { CallSuspect } from '@waiter/protocol'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import { findLocalSockets, findOwners, type Ports } from './local-sockets.ts'

const REQUESTS_MAX = 1_000
const LOOPBACK = /^(127\.|::1$|localhost$)/
const FORWARDED_FOR = /^x-forwarded-for: (.*)\r$/m

/** The client's end of the connection on which a queued request arrived. */
export interface Origin extends Ports {
  /** The peer's address, after the addresses that trusted proxies have reported. */
  readonly addresses: readonly string[]
}

/** Returns the ids of the suspects whose instances have sent a request that waits for this service. */
export async function findCallers(
  runtime: ServiceRuntime | undefined,
  suspects: readonly CallSuspect[],
): Promise<readonly string[]> {
  const queued = runtime?.machine.queuedRequests().filter(request => request instanceof ProxiedRequest) ?? []
  return queued.length === 0 ? [] : await matchOrigins(queued.slice(0, REQUESTS_MAX).map(originOf), suspects)
}

/**
 * A connection from this machine is traced to its process, because an address cannot tell instances from other local
 * clients. Any other request counts as a call if it comes from the address of an instance.
 */
export async function matchOrigins(
  origins: readonly Origin[],
  suspects: readonly CallSuspect[],
): Promise<readonly string[]> {
  const sockets = await findLocalSockets(origins)
  const owners = await findOwners(sockets, suspects)
  const addresses = new Set(
    origins.flatMap(one => (sockets.byConnection.has(one) ? one.addresses.slice(0, -1) : one.addresses)),
  )
  const isOrigin = (host: string): boolean => addresses.has(host) && !LOOPBACK.test(host)
  return suspects.filter(suspect => owners.has(suspect) || suspect.hosts.some(isOrigin)).map(one => one.serviceId)
}

function originOf({ parts, environment }: ProxiedRequest): Origin {
  const { exchange } = parts
  // The header that the service would get lists only addresses that come from the socket or from trusted proxies.
  const chain = FORWARDED_FOR.exec(environment.requestLinesOf(parts))?.[1] ?? exchange.remoteAddress
  return {
    addresses: chain.split(',').map(address => address.trim()),
    clientPort: exchange.ends?.remotePort ?? 0,
    routerPort: exchange.localPort,
  }
}
