import { randomUUID } from 'node:crypto'
import { dirname, join } from 'node:path'
import type { InstanceNetwork } from '@waiter/drivers/process'
import { isLoopback } from './config/loopback.ts'
import type { Settings } from './config/schema.ts'
import type { HostContext } from './process/messages.ts'

/** Loopback addresses, which refer to a different machine on each host. */
const OWN_MACHINE = new Set(['127.0.0.1', 'localhost', '::1'])
/** The default first port for traffic between nodes of different hosts. */
const PORT_DEFAULT = 9190
/**
 * How many ports of a host's range are reserved for its control nodes. Each node needs two: one for gRPC, one for Raft.
 */
const CONTROL_PORTS = 20

/** Creates the context for one start of this host. */
export function createHostContext(
  hostId: string,
  { 'cluster-config': config }: Settings,
  startId: string = randomUUID(),
): HostContext {
  const { advertise } = config
  return { hostId, startId, listen: config.host ?? advertise, advertise }
}

/**
 * Returns the addresses that this host's instances listen on and advertise to other hosts. The result is empty if the
 * host advertises only the default loopback address.
 */
export function instanceNetworkOf({ advertise, listen }: HostContext): { readonly network?: InstanceNetwork } {
  return OWN_MACHINE.has(advertise) ? {} : { network: { advertise, listen } }
}

/** The ports for traffic between nodes. 0 means any free port. */
export interface NodePorts {
  readonly isFixed: boolean
  /** The gRPC port of the control node with this index on the host. Indexes start at 0. */
  grpc(control: number): number
  raft(control: number): number
  /** The port at which other routers borrow slots from this router. Routers count from 0. */
  peers(router: number): number
  /** The gossip port of a router, for UDP and TCP. */
  gossip(router: number): number
}

/** Assigns the ports as one contiguous range, so that a single firewall rule can allow them. */
export function planNodePorts({ 'cluster-config': { port, advertise } }: Settings): NodePorts {
  const first = port ?? (isLoopback(advertise) ? 0 : PORT_DEFAULT)
  const at = (offset: number): number => (first === 0 ? 0 : first + offset)
  return {
    isFixed: first !== 0,
    grpc: control => at(2 * control),
    raft: control => at(2 * control + 1),
    peers: router => at(CONTROL_PORTS + 2 * router),
    gossip: router => at(CONTROL_PORTS + 2 * router + 1),
  }
}

/** Returns the directory in which a host's routers leave their URLs for the relays of links. */
export function routersDirectoryOf(schedulerDirectory: string): string {
  return join(dirname(schedulerDirectory), 'routers')
}
