import { createHmac, createSecretKey, hkdfSync } from 'node:crypto'

/**
 * Derives the password that Waiter sends to a service's instances. It is an HMAC of the service id under a key derived
 * from the cluster secret, so one service's password reveals nothing about another's.
 */
export function createPasswordFor(clusterSecret: string): (serviceId: string) => string {
  return createSigner(clusterSecret, 'service-password v1')
}

/** Derives the key with which a relay proves one claim, and no other. */
export function createLinkKeyFor(clusterSecret: string): (claim: string) => string {
  return createSigner(clusterSecret, 'link-key v1')
}

function createSigner(clusterSecret: string, purpose: string): (text: string) => string {
  const bytes = Buffer.from(hkdfSync('sha256', clusterSecret, 'waiter', purpose, 32))
  const key = createSecretKey(bytes) // Node looks much longer at other keys
  return text => createHmac('sha256', key).update(text).digest('hex')
}
