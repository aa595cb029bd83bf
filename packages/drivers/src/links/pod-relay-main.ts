/** The relay of a pod. Only the pod's own containers reach its loopback address. */
import { readFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { CONNECTIONS_MAX, relay } from './relay.ts'

export interface PodRelayPlan {
  readonly router: string
  /** Each `keyFile` belongs to a Secret. The kubelet replaces it after a change of the cluster secret. */
  readonly links: readonly { readonly claim: string; readonly keyFile: string; readonly port: number }[]
}

const { router, links } = JSON.parse(process.env['WAITER_LINKS'] ?? '') as PodRelayPlan
// The first process of a container ignores this signal unless it handles it. The kubelet sends it to a sidecar last.
process.on('SIGTERM', () => process.exit(0))
for (const { claim, keyFile, port } of links) {
  let key = readFileSync(keyFile, 'utf8')
  const server = createServer({ allowHalfOpen: true, noDelay: true, pauseOnConnect: true }, client => {
    try {
      key = readFileSync(keyFile, 'utf8')
    } catch {
      // The kubelet is replacing the file.
    }
    client.on('error', () => undefined)
    void relay(client, { claim, key }, { list: () => [router], isBalanced: true })
  })
  server.maxConnections = CONNECTIONS_MAX
  server.listen({ host: '127.0.0.1', port, backlog: CONNECTIONS_MAX })
}
