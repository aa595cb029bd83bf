import { createHash } from 'node:crypto'

/** The constant of the WebSocket handshake (RFC 6455 §1.3). */
const WEBSOCKET_GUID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'

/** Computes `Sec-WebSocket-Accept` for a key. */
export function webSocketAccept(key: string): string {
  return createHash('sha1')
    .update(key + WEBSOCKET_GUID)
    .digest('base64')
}
