import { createSecretKey, hkdfSync, type KeyObject } from 'node:crypto'

/** The values derived from one cluster secret: an id, a key for packets and a key for streams. */
export interface ClusterKey {
  /** Eight hexadecimal digits that identify the secret without revealing it. */
  readonly name: string
  /** Node takes five times as long for an HMAC if the key is a Buffer. */
  readonly packets: KeyObject
  readonly streams: Buffer
}

/** The minimum length of a secret. Shorter secrets can be guessed. */
export const SECRET_BYTES_MIN = 16
const KEY_BYTES = 32
const NAME_BYTES = 4

/** Derives the keys from the cluster's name too, so that clusters that share a secret cannot talk to each other. */
export function deriveKey(secret: string, cluster: string): ClusterKey {
  const derive = (purpose: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, `waiter gossip ${purpose}`, cluster, bytes))
  return {
    name: derive('name', NAME_BYTES).toString('hex'),
    packets: createSecretKey(derive('packets', KEY_BYTES)),
    streams: derive('streams', KEY_BYTES),
  }
}
