import { type Hash, timingSafeEqual } from 'node:crypto'
import { DOWNLOAD_USER, type ReleaseRecord } from '@waiter/services/release-record'

const SIGNED_SUFFIX = 'waiter release download v1'
const SIGNATURE = /^[0-9a-f]{64}$/

/**
 * Computes the signature that allows the download of one archive: the SHA-256 hash of its bytes and a fixed suffix.
 *
 * It can be computed from the archive, but not from the id, which every user can read. A length extension of the id
 * would need a suffix that begins with the padding of SHA-256. No key is involved, so the signature in a pod template
 * stays valid after a rotation of the cluster secret and after a restore.
 *
 * @param hash the unfinished hash over the archive. It is not changed.
 */
export function signArchive(hash: Hash): string {
  return hash.copy().update(SIGNED_SUFFIX).digest('hex')
}

/** Returns the signature in an `authorization` header, or undefined if it has none. */
export function readSignature(authorization = ''): string | undefined {
  const encoded = /^Basic (\S+)$/i.exec(authorization)?.[1] ?? ''
  const [user, signature = ''] = Buffer.from(encoded, 'base64').toString().split(':')
  return user === DOWNLOAD_USER && SIGNATURE.test(signature) ? signature : undefined
}

/** @param signature a result of `readSignature` */
export function isSignatureOf(record: ReleaseRecord | undefined, signature: string): boolean {
  return record?.signature !== undefined && timingSafeEqual(Buffer.from(record.signature), Buffer.from(signature))
}
