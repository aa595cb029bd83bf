import { createServer } from 'node:net'
import { WaiterError } from '@waiter/base'
import type { Bind } from './process/messages.ts'

const PRIVILEGED_PORTS_END = 1_024

/** The setting that chooses the port for HTTPS. */
export const SECURE_PORT_OPTION = 'server-options.ssl-port'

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
  return `cannot listen on ${host}:${port} (${code}): check host and port in the configuration`
}

/**
 * Checks that no other process listens on the port. Workers that share a port would silently share it with any such
 * program of the same user, for example a second Waiter, which would then get some of the connections.
 *
 * @throws WaiterError WTR_LISTEN_FAILED
 */
export async function requireFreePort(bind: Bind, option?: string): Promise<void> {
  if (bind.port === 0) return
  await listenOrExplain(
    async () => {
      const server = createServer()
      const { promise, resolve, reject } = Promise.withResolvers<void>()
      server.once('error', reject)
      server.listen({ host: bind.host, port: bind.port, exclusive: true }, resolve)
      await promise
      await new Promise<void>(closed => server.close(() => closed()))
    },
    bind,
    option,
  )
}
