import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import {
  logVerbosity,
  Server,
  type ServiceDefinition,
  setLogVerbosity,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js'
import { WaiterError } from '@waiter/base'
import { formatAddress, type HostAndPort } from './address.ts'
import { pingOnBeat } from './keepalive-beat.ts'
import type { NodeAuth } from './node-auth.ts'
import { PENDING_LIMITS, PendingConnections, type PendingLimits } from './pending-connections.ts'

/** The maximum message size. Data that grows with the number of services is split (`pieces.ts`). */
export const RPC_MESSAGE_BYTES_MAX: number = 64 * 1024 * 1024

const SERVER_OPTIONS = {
  'grpc.max_receive_message_length': RPC_MESSAGE_BYTES_MAX,
  'grpc.max_send_message_length': RPC_MESSAGE_BYTES_MAX,
  // Detect an unresponsive peer within 15 s. A half-open TCP connection would otherwise look alive for minutes.
  'grpc.keepalive_time_ms': 10_000,
  'grpc.keepalive_timeout_ms': 5_000,
}

/** A running control-plane listener. */
export interface RpcServer {
  /** The address at which other nodes reach this listener, such as `127.0.0.1:41234`. */
  readonly address: string
  /** Closes the listener and all open streams immediately. Callers reconnect to another node. */
  close(): void
}

/** A gRPC service to serve: its generated definition and its handlers. */
export interface RpcService {
  readonly definition: ServiceDefinition
  readonly handlers: UntypedServiceImplementation
}

/** Converts a failure to listen into a `WaiterError`. The system's error code appears only in the error's text. */
function listenFailed({ host, port }: HostAndPort, cause: Error): WaiterError {
  const why = cause.message.includes('EADDRINUSE')
    ? 'the port is in use: stop what uses it, or choose others with --cluster-port (cluster-config.port)'
    : cause.message.includes('EADDRNOTAVAIL')
      ? 'this machine does not have that address: --advertise one that it has, or say with cluster-config.host where to listen'
      : 'is the port in use, and the address ours? See --cluster-port, --advertise and cluster-config.host'
  return new WaiterError(`cannot listen for nodes on ${formatAddress(host, port)}: ${why}`, {
    code: 'WTR_LISTEN_FAILED',
    cause,
  })
}

/**
 * Opens the control-plane listener. Every call must be authenticated with the cluster secret.
 *
 * @param bind the address; port 0 picks a free port, and `advertise` overrides the host that other nodes use
 * @throws WaiterError WTR_LISTEN_FAILED if the address is in use or does not belong to this machine
 */
export async function startRpcServer(
  bind: HostAndPort & { readonly advertise?: string },
  services: readonly RpcService[],
  auth: NodeAuth,
  pendingLimits: PendingLimits = PENDING_LIMITS,
): Promise<RpcServer> {
  // The log of grpc-js adds nothing to the errors that it returns.
  setLogVerbosity(logVerbosity.NONE)
  const pending = new PendingConnections(pendingLimits)
  const servers: Server[] = []
  const take = auth.accept((credentials, around) => {
    const checks = around ? [around.before, auth.serverInterceptor, around.after] : [auth.serverInterceptor]
    const server = new Server({ ...SERVER_OPTIONS, interceptors: [...checks, pending.interceptor] })
    servers.push(server)
    pingOnBeat(server)
    for (const service of services) server.addService(service.definition, service.handlers)
    const injector = server.createConnectionInjector(credentials)
    return socket => injector.injectConnection(socket)
  })
  const shutDown = (): void => {
    for (const server of servers) server.forceShutdown()
  }
  const sockets = new Set<Socket>()
  // Accept connections on a plain TCP server and hand them to grpc-js, because the listener of grpc-js accepts any
  // number of idle connections.
  const listener = createServer({ noDelay: true }, socket => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
    pending.admit(socket)
    take(socket)
  })
  try {
    listener.listen(bind.port, bind.host)
    await once(listener, 'listening')
  } catch (error) {
    shutDown()
    throw listenFailed(bind, error as Error)
  }
  const { port } = listener.address() as AddressInfo
  return {
    address: formatAddress(bind.advertise ?? bind.host, port),
    close: () => {
      listener.close()
      shutDown()
      for (const socket of sockets) socket.destroy()
    },
  }
}
