import { randomUUID } from 'node:crypto'
import type { InstanceNetwork } from '@waiter/drivers/process'
import type { Settings } from './config/schema.ts'
import type { HostContext } from './process/messages.ts'

/** Names that mean a different machine on each host. */
const OWN_MACHINE = new Set(['127.0.0.1', 'localhost', '::1'])
const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|::1)$/i
/** The default for the node ports that other hosts connect to. */
const PORT_DEFAULT = 9190
/** Two for each control node of a host. */
const CONTROL_PORTS = 20

/** Whether only this machine can reach that. */
export function isLoopback(address: string): boolean {
  return LOOPBACK.test(address)
}

/** This start of a host. */
export function createHostContext(
  hostId: string,
  { 'cluster-config': config }: Settings,
  startId: string = randomUUID(),
): HostContext {
  const { advertise } = config
  return { hostId, startId, listen: config.host ?? advertise, advertise }
}

/** How other hosts reach instances of this one: nothing, unless another address than the usual one is advertised. */
export function instanceNetworkOf({ advertise, listen }: HostContext): { readonly network?: InstanceNetwork } {
  return OWN_MACHINE.has(advertise) ? {} : { network: { advertise, listen } }
}

/** Ports by which nodes of this host call each other and are called. 0: any that is free. */
export interface NodePorts {
  readonly isFixed: boolean
  /** The gRPC port of the control node on this seat. Seats count from 0. */
  grpc(seat: number): number
  raft(seat: number): number
  /** Of a router, from 0, where others borrow slots. */
  peers(router: number): number
  /** The gossip port of a router, for UDP and TCP. */
  gossip(router: number): number
}

/** In one piece from the first port on: a firewall can let them through. */
export function planNodePorts({ 'cluster-config': { port, advertise } }: Settings): NodePorts {
  const first = port ?? (isLoopback(advertise) ? 0 : PORT_DEFAULT)
  const at = (offset: number): number => (first === 0 ? 0 : first + offset)
  return {
    isFixed: first !== 0,
    grpc: seat => at(2 * seat),
    raft: seat => at(2 * seat + 1),
    peers: router => at(CONTROL_PORTS + 2 * router),
    gossip: router => at(CONTROL_PORTS + 2 * router + 1),
  }
}
