/** The relay of a pod. Only the pod's own containers reach its loopback address. */
import { createServer } from 'node:net'
import { CONNECTIONS_MAX, relay, type SignedLink } from './relay.ts'

export interface PodRelayPlan {
  readonly router: string
  readonly links: readonly (SignedLink & { readonly port: number })[]
}

const { router, links } = JSON.parse(process.env['WAITER_LINKS'] ?? '') as PodRelayPlan
// The first process of a container ignores this signal unless it handles it. The kubelet sends it to a sidecar last.
process.on('SIGTERM', () => process.exit(0))
for (const link of links) {
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, client => {
    void relay(
      client.on('error', () => undefined),
      link,
      { list: () => [router] },
    )
  })
  server.maxConnections = CONNECTIONS_MAX
  server.listen({ host: '127.0.0.1', port: link.port, backlog: CONNECTIONS_MAX })
}
