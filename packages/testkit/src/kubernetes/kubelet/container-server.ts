import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type RunningContainer, startNothing } from './container-process.ts'

interface ServerOptions {
  readonly host: string
  readonly port: number
  readonly ignoresSigterm: boolean | undefined
}

/** Starts a container as an HTTP server in this process. A signal stops it immediately and breaks its connections. */
export async function startServer(
  listener: RequestListener,
  { host, port, ignoresSigterm }: ServerOptions,
): Promise<RunningContainer> {
  const server = createServer({ keepAliveTimeout: 0 }, listener).listen(port, host)
  await once(server, 'listening')
  const container = startNothing()
  return {
    ...container,
    signal: name => {
      if (ignoresSigterm && name === 'SIGTERM') return
      server.close()
      server.closeAllConnections()
      container.signal(name)
    },
  }
}
