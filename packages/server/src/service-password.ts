import { createHmac, createSecretKey, hkdfSync } from 'node:crypto'

/**
 * Derives the password that Waiter sends to a service's instances. It is an HMAC of the service id under a key derived
 * from the cluster secret, so one service's password reveals nothing about another's.
 */
export function createPasswordFor(clusterSecret: string): (serviceId: string) => string {
  const bytes = Buffer.from(hkdfSync('sha256', clusterSecret, 'waiter', 'service-password v1', 32))
  const key = createSecretKey(bytes) // Node looks much longer at other keys
  return serviceId => createHmac('sha256', key).update(serviceId).digest('hex')
}
