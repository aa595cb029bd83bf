import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type RunningContainer, startNothing } from './container-process.ts'

/** A container that is an HTTP server in this process. Any signal ends it at once and breaks its connections. */
export async function startServer(listener: RequestListener, host: string, port: number): Promise<RunningContainer> {
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(port, host)
  await once(server, 'listening')
  const container = startNothing()
  return {
    ...container,
    signal: name => {
      server.close()
      server.closeAllConnections()
      container.signal(name)
    },
  }
}
