import { hkdfSync } from 'node:crypto'

/** The size of the TLS session ticket keys: Node expects a name, an HMAC key and an AES key of 16 bytes each. */
const TICKET_KEYS_BYTES = 48
/**
 * The rotation period of ticket keys. A stolen key can decrypt the TLS 1.2 sessions of one period. TLS 1.3 always
 * negotiates fresh keys.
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
