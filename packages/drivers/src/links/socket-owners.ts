import type { Socket } from 'node:net'
import { networkInterfaces } from 'node:os'
import { findAccount } from '@waiter/base/socket-account'

/**
 * Any account can take the port of a router that is down. Returns false if the other end is on this host, and belongs to
 * neither this process's account nor root.
 */
export async function mayBeRouter(socket: Socket): Promise<boolean> {
  if (!isWithinHost(socket)) return true
  const uid = await findAccount(socket)
  return uid === 0 || uid === process.getuid!()
}

function isWithinHost({ remoteAddress = '', localAddress = '' }: Socket): boolean {
  if (remoteAddress === localAddress || remoteAddress.startsWith('127.')) return true
  try {
    return Object.values(networkInterfaces()).some(all => all?.some(({ address }) => address === remoteAddress))
  } catch {
    // A sandbox may forbid the question.
    return false
  }
}
