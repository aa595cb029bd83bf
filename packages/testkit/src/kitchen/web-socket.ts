import type { IncomingMessage } from 'node:http'
import type { Socket } from 'node:net'
import type { WebSocket } from 'ws'
import { isAuthorized } from './authorization.ts'
import type { KitchenContext } from './context.ts'
import { requestInfo } from './request-info.ts'

/** Close codes, RFC 6455 §7.4.1. */
const TOO_LARGE = 1009
const INTERNAL_ERROR = 1011
const LETTER_A = 65
const LETTERS = 26

/** An upgrade request and its connection. */
export interface Upgrade {
  readonly request: IncomingMessage
  readonly socket: Socket
  /** The bytes that were received after the request headers. */
  readonly head: Buffer
}

/**
 * Accepts the upgrade and echoes messages, except the commands `request-info`, `kitchen-state`, `bytes-N` and
 * `chars-N`.
 */
export async function serveWebSocket(kitchen: KitchenContext, { request, socket, head }: Upgrade): Promise<void> {
  const path = (request.url ?? '/').split('?')[0] as string
  if (!isAuthorized(request, path, kitchen.options)) {
    socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\ncontent-length: 0\r\n\r\n')
    return
  }
  // The library is loaded on first use, so that it does not slow down every start of the test backend.
  const { WebSocketServer } = await import('ws')
  const { wsMaxBinaryMessageSize, wsMaxTextMessageSize } = kitchen.options
  const maxPayload = Math.max(wsMaxBinaryMessageSize, wsMaxTextMessageSize)
  const server = new WebSocketServer({ noServer: true, clientTracking: false, maxPayload })
  const cid = request.headers['x-cid']
  if (cid !== undefined) server.on('headers', lines => lines.push(`x-cid: ${String(cid)}`))
  server.handleUpgrade(request, socket, head, client => {
    // Ignore protocol errors, because the `ws` library already closes the connection with the matching close code.
    client.on('error', () => undefined)
    client.on('message', (data: Buffer, isBinary) => {
      const bytesMax = isBinary ? wsMaxBinaryMessageSize : wsMaxTextMessageSize
      if (data.length > bytesMax) client.close(TOO_LARGE, `more than ${bytesMax} bytes`)
      else if (isBinary) client.send(data)
      else answerText(client, data.toString(), kitchen, request)
      if (socket.writableNeedDrain) client.pause()
    })
    socket.on('drain', () => client.resume())
    client.send('Connected to kitchen')
  })
}

function answerText(client: WebSocket, text: string, kitchen: KitchenContext, request: IncomingMessage): void {
  const wanted = /^(bytes|chars)-(\d{1,15})$/.exec(text)
  if (wanted !== null) sendRandom(client, Number(wanted[2]), wanted[1] === 'bytes', kitchen)
  else if (text === 'request-info') client.send(JSON.stringify(requestInfo(request, 0)))
  else if (text === 'kitchen-state') client.send(JSON.stringify(kitchen.state('ws')))
  else client.send(text)
}

function sendRandom(client: WebSocket, count: number, isBinary: boolean, { options }: KitchenContext): void {
  const countMax = isBinary ? options.wsMaxBinaryMessageSize : options.wsMaxTextMessageSize
  if (count > countMax) {
    client.close(INTERNAL_ERROR, `${count} is more than ${countMax}`)
    return
  }
  const { randomFillSync } = process.getBuiltinModule('node:crypto')
  const payload = randomFillSync(Buffer.allocUnsafe(count))
  if (!isBinary) for (let at = 0; at < count; at++) payload[at] = LETTER_A + ((payload[at] as number) % LETTERS)
  client.send(payload, { binary: isBinary })
}
