import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'

export const LOOPBACK = '127.0.0.1'

export interface Address {
  readonly host: string
  readonly port: number
}

export interface Listener extends Address, Disposable {}

/** Listens, by default on a free port of the loopback address. Disposing also closes the connections. */
export async function listen(
  onConnection: (socket: Socket) => void,
  { host = LOOPBACK, port = 0 }: Partial<Address> = {},
): Promise<Listener> {
  const sockets = new Set<Socket>()
  const server = createServer({ noDelay: true }, socket => {
    sockets.add(socket)
    socket.on('error', () => undefined).on('close', () => sockets.delete(socket))
    onConnection(socket)
  })
  await once(server.listen(port, host), 'listening')
  return {
    host,
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
