import type { IncomingMessage, RequestOptions } from 'node:http'

export interface HttpRequest extends RequestOptions {
  /** Selects HTTPS. */
  readonly isSecure: boolean
  readonly body?: string | undefined
  /**
   * Limits the wait for the response headers. Time spent waiting for a free connection in the HTTP agent's pool does
   * not count.
   */
  readonly responseTimeout?: { readonly ms: number; createError(): Error }
}

/** Sends one HTTP/1.1 request, without retries or redirects. Resolves with the headers; the caller reads the body. */
export function sendRequest({ isSecure, body, responseTimeout, ...options }: HttpRequest): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    // Use `getBuiltinModule`, because importing `node:http` would also load Node's WebSocket client, which is slow.
    const protocol = isSecure ? process.getBuiltinModule('node:https') : process.getBuiltinModule('node:http')
    const request = protocol.request(options, resolve)
    if (responseTimeout !== undefined) {
      request.once('socket', () => {
        const timer = setTimeout(() => request.destroy(responseTimeout.createError()), responseTimeout.ms)
        for (const event of ['response', 'close']) request.once(event, () => clearTimeout(timer))
      })
    }
    request.on('error', reject)
    // Without this listener, Node closes the connection after status 101, and emits neither a response nor an error.
    request.on('upgrade', (_, socket) => {
      socket.destroy()
      reject(new Error('the server switched protocols without being asked to'))
    })
    request.end(body)
  })
}

/**
 * Reads a stream to its end, and keeps at most `bytesMax` bytes.
 *
 * @param onExcess `'truncate'` discards further bytes. A function creates the error to throw, which destroys the stream.
 */
export async function readBody(
  stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  bytesMax: number,
  onExcess: 'truncate' | (() => Error),
): Promise<Buffer> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of stream) {
    if (bytes < bytesMax) chunks.push(chunk)
    bytes += chunk.length
    if (bytes > bytesMax && onExcess !== 'truncate') throw onExcess()
  }
  return Buffer.concat(chunks, Math.min(bytes, bytesMax))
}
