import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger, WaiterError } from '@waiter/base'
import { AddressFile, openHost } from '@waiter/cluster/host'

/** How many other hosts the message names. */
const NAMED_MAX = 3

/**
 * Refuses a data directory that has lost `cluster-secret` and knows other hosts. They would refuse a new secret.
 *
 * @throws WaiterError WTR_NO_SECRET
 */
export function refuseLostSecret(directory: string): void {
  const [file, hostFile] = [join(directory, 'cluster-secret'), join(directory, 'host.json')]
  if (existsSync(file) || !existsSync(hostFile)) return
  const others = new AddressFile(join(directory, 'controls.json'), silentLogger).others(openHost(hostFile).hostId)
  if (others.length === 0) return
  const names = others.slice(0, NAMED_MAX).map(({ nodeId, grpc }) => `${nodeId} at ${grpc}`)
  throw new WaiterError(
    `${file} is missing, and the other hosts of this cluster would refuse a new secret. Copy that file from the data ` +
      `directory of one of them (${names.join(', ')}), or give a copy with --secret-file FILE`,
    { code: 'WTR_NO_SECRET' },
  )
}
