import { connect, createServer, type Socket } from 'node:net'
import { withStaticReads } from './client-socket.ts'
import { cacheAnswer } from './feature-probe.ts'

/** The timeout of the self-test of shared-buffer reads. Its loopback connection normally takes a millisecond. */
const PROBE_MS_MAX = 2_000
const PROBE_BUFFER_BYTES = 64
const PING = 'ping'

/**
 * Probes whether this Node lets an accepted connection read into our own buffer, which saves about a tenth of a small
 * request. This is undocumented for accepted connections, so one real connection tests data in both directions, pause
 * and resume, the end of input and the close. Resolves with undefined if the probe did not finish.
 */
export const supportsStaticReads: () => Promise<boolean | undefined> = cacheAnswer(probe)

async function probe(): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>()
  const sockets: Socket[] = []
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, accepted => {
    try {
      sockets.push(echo(accepted, resolve))
    } catch {
      resolve(false)
    }
  })
  const timer = setTimeout(() => reject(new Error('the probe timed out')), PROBE_MS_MAX)
  try {
    server.listen({ host: '127.0.0.1', port: 0 }, () => {
      const { port } = server.address() as { port: number }
      const client = connect({ host: '127.0.0.1', port })
      sockets.push(client)
      let received = ''
      client.on('error', reject)
      client.on('data', chunk => {
        received += chunk.toString('latin1')
        if (received === PING) client.write(PING)
        if (received === PING + PING) client.end()
      })
      client.write(PING)
    })
    server.on('error', reject)
    return await promise
  } finally {
    clearTimeout(timer)
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}

/** Echoes the input and pauses once in between. Resolves with true if the client's FIN arrives after both pieces. */
function echo(accepted: Socket, resolve: (isSupported: boolean) => void): Socket {
  const buffer = Buffer.alloc(PROBE_BUFFER_BYTES)
  let received = ''
  const socket = withStaticReads(accepted, buffer, {
    onBytes: (bytes, length) => {
      received += bytes.toString('latin1', 0, length)
      socket.write(bytes.toString('latin1', 0, length), 'latin1')
      socket.pause()
      setImmediate(() => socket.resume())
    },
  })
  socket.on('error', () => resolve(false))
  socket.on('end', () => resolve(socket !== accepted && received === PING + PING))
  return socket
}
