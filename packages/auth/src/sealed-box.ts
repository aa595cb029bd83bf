import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto'

const VERSION = 'v1'
const ALGORITHM = 'aes-256-gcm'
const KEY_BYTES = 32
const KEY_ID_BYTES = 6
const NONCE_BYTES = 12
const TAG_BYTES = 16

/** Encrypts and authenticates small values, so that clients can store them but neither read nor change them. */
export interface SealedBox {
  /** @param context data bound to the value, such as its owner; `open` needs the same context */
  seal(value: unknown, context?: string): string
  /** Decrypts a value. Returns undefined unless this cluster sealed it for the same purpose and context. */
  open(sealed: string, context?: string): unknown
}

export interface SealedBoxOptions {
  /** The cluster's secrets. The first encrypts and all decrypt, which allows secrets to be rotated. */
  readonly secrets: readonly string[]
  /** Part of the key derivation, so that another cluster's values cannot be decrypted even if it shares a secret. */
  readonly clusterName: string
  /**
   * Names what the values are used for, so that a value encrypted for one use (a consent cookie) is rejected for
   * another (a login cookie).
   */
  readonly purpose: string
  /** Longer input is rejected. */
  readonly charsMax: number
}

/**
 * Encrypts with AES-256-GCM, using keys derived (HKDF) from the cluster's secrets. The format is `v1.<key id>.<nonce,
 * ciphertext and tag>`. The key id is also derived, and reveals nothing about the key.
 */
export function createSealedBox(options: SealedBoxOptions): SealedBox {
  const keys = options.secrets.map(secret => deriveKey(secret, options))
  const [newest] = keys
  if (newest === undefined) throw new RangeError('a sealed box needs a secret')
  const byId = new Map(keys.map(key => [key.id, key]))
  return {
    seal: (value, context = '') => {
      const nonce = randomBytes(NONCE_BYTES)
      const cipher = createCipheriv(ALGORITHM, newest.bytes, nonce, { authTagLength: TAG_BYTES })
      cipher.setAAD(Buffer.from(context))
      const text = Buffer.concat([nonce, cipher.update(JSON.stringify(value)), cipher.final(), cipher.getAuthTag()])
      return `${VERSION}.${newest.id}.${text.toString('base64url')}`
    },
    open: (sealed, context = '') => {
      if (sealed.length > options.charsMax) return undefined
      const [version, id, text, ...rest] = sealed.split('.')
      const key = byId.get(id ?? '')
      if (version !== VERSION || key === undefined || text === undefined || rest.length > 0) return undefined
      return open(key.bytes, Buffer.from(text, 'base64url'), context)
    },
  }
}

function open(key: Buffer, bytes: Buffer, context: string): unknown {
  if (bytes.length < NONCE_BYTES + TAG_BYTES) return undefined
  const decipher = createDecipheriv(ALGORITHM, key, bytes.subarray(0, NONCE_BYTES), { authTagLength: TAG_BYTES })
  decipher.setAAD(Buffer.from(context))
  decipher.setAuthTag(bytes.subarray(-TAG_BYTES))
  try {
    const text = Buffer.concat([decipher.update(bytes.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
    return JSON.parse(text.toString('utf8'))
  } catch {
    // The value was modified, truncated, or sealed with another key or context.
    return undefined
  }
}

function deriveKey(secret: string, { clusterName, purpose }: SealedBoxOptions): { id: string; bytes: Buffer } {
  const derive = (label: string, bytes: number): Buffer =>
    Buffer.from(hkdfSync('sha256', secret, clusterName, `sealed box v1 ${label} ${purpose}`, bytes))
  return { id: derive('key id', KEY_ID_BYTES).toString('base64url'), bytes: derive('key', KEY_BYTES) }
}
