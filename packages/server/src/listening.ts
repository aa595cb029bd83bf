import { once } from 'node:events'
import { createServer } from 'node:net'
import { WaiterError, withBrackets, withoutBrackets } from '@waiter/base'
import type { Settings } from './config/schema.ts'
import type { Bind } from './process/messages.ts'

const PRIVILEGED_PORTS_END = 1_024
/** The errors with which a kernel without IPv6 refuses to listen on `::`. */
const NO_IPV6: ReadonlySet<string> = new Set(['EAFNOSUPPORT', 'EPROTONOSUPPORT', 'EADDRNOTAVAIL'])

/** The setting that chooses the port for HTTPS. */
export const SECURE_PORT_OPTION = 'server-options.ssl-port'
export const PUBLIC_PORT_OPTION = 'public-port'

/** The ports on which a router serves clients. */
export interface RouterPorts {
  readonly port: number
  readonly securePort: number | undefined
  readonly publicPort: number | undefined
}

/**
 * Checks that no public port of this machine's nodes is another port of theirs. Routers open their ports in shared mode,
 * so the kernel would accept that, and hand some requests from outside to a router's first port.
 *
 * @param ports those of the first node
 * @throws WaiterError WTR_CONFIG
 */
export function requireDistinctPorts({ port, securePort, publicPort }: RouterPorts, nodes: number): void {
  if (!publicPort) return
  const other = [port, securePort].find(first => first && Math.abs(first - publicPort) < nodes)
  if (other === undefined) return
  throw new WaiterError(
    `${PUBLIC_PORT_OPTION} ${publicPort} is too close to port ${other}: each node takes the next port, so keep them at least ${nodes} apart`,
    { code: 'WTR_CONFIG' },
  )
}

/**
 * Listens, or explains why that fails and how to fix it.
 *
 * @throws WaiterError WTR_LISTEN_FAILED
 */
export async function listenOrExplain<T>(attempt: () => Promise<T>, bind: Bind, option = '--port P'): Promise<T> {
  try {
    return await attempt()
  } catch (error) {
    const code = error instanceof Error && 'code' in error ? error.code : undefined
    throw new WaiterError(explain(bind, String(code ?? 'unknown error'), option), {
      code: 'WTR_LISTEN_FAILED',
      cause: error,
    })
  }
}

function explain({ host, port }: Bind, code: string, option: string): string {
  if (code === 'EADDRINUSE')
    return `port ${port} on ${host} is in use: stop what uses it, or choose another with ${option} (0: any free one)`
  if (code === 'ENOTSUP') return 'this system cannot share a port between processes: start with --workers 1'
  if (code === 'EACCES' && port < PRIVILEGED_PORTS_END)
    return (
      `only root may listen on port ${port}: choose another with ${option}, or let this user do it ` +
      '(systemd: AmbientCapabilities=CAP_NET_BIND_SERVICE)'
    )
  return `cannot listen on ${withBrackets(host)}:${port} (${code}): check host and port in the configuration`
}

/**
 * Checks that no other process listens on the port. Workers that share a port would silently share it with any such
 * program of the same user, for example a second Waiter, which would then get some of the connections.
 *
 * @throws WaiterError WTR_LISTEN_FAILED
 */
export async function requireFreePort(bind: Bind, option?: string): Promise<void> {
  if (bind.port === 0) return
  await listenOrExplain(() => listenOnce(bind), bind, option)
}

/**
 * Returns the settings with addresses that sockets accept. IPv6 addresses lose their brackets. `::` means all addresses of
 * both families, so it becomes `0.0.0.0` if the kernel has no IPv6.
 */
export async function withUsableAddresses(
  settings: Settings,
  listen: typeof listenOnce = listenOnce,
): Promise<Settings> {
  const toListen = async (text: string): Promise<string> => {
    const host = withoutBrackets(text)
    if (host !== '::') return host
    return await listen({ host, port: 0 }).then(
      () => host,
      ({ code = '' }: NodeJS.ErrnoException) => (NO_IPV6.has(code) ? '0.0.0.0' : host),
    )
  }
  const cluster = settings['cluster-config']
  return {
    ...settings,
    host: await toListen(settings.host),
    'cluster-config': {
      ...cluster,
      ...(cluster.host !== undefined && { host: await toListen(cluster.host) }),
    },
  }
}

async function listenOnce({ host, port }: Bind): Promise<void> {
  const server = createServer()
  await once(server.listen({ host, port, exclusive: true }), 'listening')
  await new Promise<void>(closed => server.close(() => closed()))
}
