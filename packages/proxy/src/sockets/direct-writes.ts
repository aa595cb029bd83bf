import { connect, createServer, type Socket } from 'node:net'
import { getSystemErrorName } from 'node:util'
import { crc32 } from 'node:zlib'
import { cacheAnswer } from './feature-probe.ts'

/** Node's record of a write that the kernel did not accept at once. */
export interface WriteRequest {
  handle?: object
  oncomplete?: (status: number) => void
}

/** The constructor of `WriteRequest`. */
export type WriteRequestConstructor = new () => WriteRequest

/** The part of a TCP handle that writes. */
export interface WritableHandle {
  /** Returns 0 or a negative system error. If the kernel accepts all bytes, `request` is left unused. */
  writeLatin1String(request: WriteRequest, text: string): number
  /** The number of queued bytes that the kernel has not accepted yet. */
  readonly writeQueueSize: number
}

/** The handle of a socket, or null once it is closed. */
export function handleOf(socket: Socket): WritableHandle | null {
  return (socket as unknown as { readonly _handle: WritableHandle | null })._handle
}

/** Creates the error that `socket.write` would have reported. */
export function writeError(status: number): NodeJS.ErrnoException {
  const code = getSystemErrorName(status)
  return Object.assign(new Error(`write ${code}`), { errno: status, code, syscall: 'write' })
}

/** The timeout of the probe. A loopback connection normally takes a millisecond. */
const PROBE_MS_MAX = 2_000
/**
 * The size and number of the writes that fill the send buffer of a socket whose peer does not read. Node copies up to
 * 16 KiB without allocating.
 */
const FILL_BYTES = 16_000
const FILLS_MAX = 4_096
const PING = 'ping'

/**
 * Probes whether this Node allows writes directly to a handle. That bypasses streams and saves two microseconds per
 * small request. The feature is undocumented, so one real connection tests delivery, reuse of a request, the order and
 * completion of pending writes, and errors. Resolves with null if `socket.write` must be used, and with undefined if
 * the probe did not finish.
 */
export const findDirectWrites: () => Promise<WriteRequestConstructor | null | undefined> = cacheAnswer(probe)

async function probe(): Promise<WriteRequestConstructor | null> {
  const { promise, resolve, reject } = Promise.withResolvers<WriteRequestConstructor | null>()
  const sockets: Socket[] = []
  const accepted = Promise.withResolvers<Socket>()
  const server = createServer({ pauseOnConnect: true }, peer => {
    sockets.push(peer)
    accepted.resolve(peer)
    peer.on('error', () => undefined)
  })
  const timer = setTimeout(() => reject(new Error('the probe timed out')), PROBE_MS_MAX)
  try {
    server.listen({ host: '127.0.0.1', port: 0 }, () => {
      const { port } = server.address() as { port: number }
      const socket = connect({ host: '127.0.0.1', port })
      sockets.push(socket)
      socket.on('error', () => undefined)
      socket.on('connect', () => {
        try {
          tryWrites(socket, accepted.promise, resolve)
        } catch {
          resolve(null)
        }
      })
    })
    server.on('error', reject)
    return await promise
  } finally {
    clearTimeout(timer)
    server.close()
    for (const socket of sockets) socket.destroy()
  }
}

function tryWrites(
  socket: Socket,
  accepted: Promise<Socket>,
  resolve: (found: WriteRequestConstructor | null) => void,
): void {
  const WriteRequest = learnConstructor(socket)
  const handle = handleOf(socket)
  if (WriteRequest === null || handle === null) {
    resolve(null)
    return
  }
  // One request object is reused as long as the writes complete synchronously.
  const spare = new WriteRequest()
  const sent = new Checksum()
  sent.add(PING + PING)
  if (handle.writeLatin1String(spare, PING) !== 0 || handle.writeQueueSize !== 0) resolve(null)
  for (let i = 0; i < FILLS_MAX && handle.writeQueueSize === 0; i++) {
    const text = String.fromCharCode(0x61 + (i % 26)).repeat(FILL_BYTES)
    sent.add(text)
    const waiting = i === 0 ? spare : new WriteRequest()
    waiting.handle = handle
    waiting.oncomplete = status => {
      // Later writes may still be pending. At the end, the peer reports whether everything arrived.
      if (status !== 0) resolve(null)
    }
    if (handle.writeLatin1String(waiting, text) !== 0) resolve(null)
  }
  if (handle.writeQueueSize === 0) {
    resolve(null)
    return
  }
  socket.write(PING, 'latin1', error => {
    if (error) resolve(null)
  })
  sent.add(PING)
  const read = (peer: Socket): void => {
    const received = new Checksum()
    peer.on('data', chunk => {
      received.add(chunk)
      if (received.bytes < sent.bytes) return
      resolve(received.crc === sent.crc && handle.writeQueueSize === 0 ? WriteRequest : null)
    })
    peer.resume()
  }
  void accepted.then(read)
}

/** A checksum of the probe's data. Keeping the data itself for a comparison would cost every process 30 MiB. */
class Checksum {
  bytes = 0
  crc = 0

  add(ascii: string | Buffer): void {
    this.bytes += ascii.length
    this.crc = crc32(ascii, this.crc)
  }
}

/** Obtains the `WriteRequest` class by intercepting an ordinary write, because Node does not export it. */
function learnConstructor(socket: Socket): WriteRequestConstructor | null {
  const handle = handleOf(socket) as (WritableHandle & Record<string, unknown>) | null
  if (handle === null || typeof handle.writeLatin1String !== 'function') return null
  let seen: WriteRequestConstructor | null = null
  const write = handle.writeLatin1String
  handle.writeLatin1String = (request: WriteRequest, text: string): number => {
    seen = request.constructor as WriteRequestConstructor
    return write.call(handle, request, text)
  }
  try {
    socket.write(PING, 'latin1')
  } finally {
    Reflect.deleteProperty(handle, 'writeLatin1String')
  }
  return seen
}
