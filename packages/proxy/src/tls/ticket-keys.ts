import { hkdfSync } from 'node:crypto'

/** Node expects a name, an HMAC key and an AES key of 16 bytes each. */
const TICKET_KEYS_BYTES = 48
/**
 * A stolen key decrypts the TLS 1.2 sessions that were resumed with it in this time. TLS 1.3 negotiates fresh keys
 * anyway.
 */
export const TICKET_ROTATION_MS: number = 12 * 60 * 60 * 1000

/**
 * Derives the session ticket keys of the current rotation period. All processes with the same secret get the same keys,
 * so a client can resume its session with any of them.
 */
export function deriveTicketKeys(secret: Uint8Array, nowMs: number): Buffer {
  const period = Math.floor(nowMs / TICKET_ROTATION_MS)
  return Buffer.from(hkdfSync('sha256', secret, 'waiter', `tls-tickets v1 ${period}`, TICKET_KEYS_BYTES))
}
