import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { silentLogger } from '@waiter/base'
import { AddressFile, openHost } from '@waiter/cluster/host'
import type { Settings } from '../config/schema.ts'
import { createHostContext } from '../host.ts'
import { Assistant } from '../process/assistant.ts'
import type { ChildContext, ClusterSecrets } from '../process/messages.ts'
import { peekSecret } from './data-directory.ts'
import type { MembershipFunctions } from './membership-main.ts'
import type { StartOptions } from './options.ts'

/**
 * Refuses to start beside running nodes of a release that is too old. It writes nothing, so the earlier release can go on
 * with this data directory.
 *
 * @param isReload whether the former nodes of this host still run
 * @throws WaiterError WTR_WRONG_VERSION
 */
export async function refuseOutdatedPeers(options: StartOptions, settings: Settings, isReload: boolean): Promise<void> {
  const hostFile = join(options.dataDirectory, 'host.json')
  const hostId = existsSync(hostFile) ? openHost(hostFile).hostId : ''
  const known = new AddressFile(join(options.dataDirectory, 'controls.json'), silentLogger)
  const peers = isReload ? known.all : known.others(hostId)
  const addresses = [...new Set([...peers.map(({ grpc }) => grpc), ...options.join])].filter(one => one !== '')
  if (addresses.length === 0) return
  const [newest = peekSecret(options.dataDirectory, options.secretFile), ...older] =
    settings['password-store-config'].configured.passwords
  // The start itself reports a missing secret.
  if (newest === undefined) return
  const clusterSecrets: ClusterSecrets = [newest, ...older]
  const context: ChildContext = {
    nodeId: 'launcher',
    host: createHostContext(hostId, settings),
    settings,
    clusterSecrets,
    storeSecrets: clusterSecrets,
    log: { kind: 'stderr' },
  }
  using assistant = new Assistant<MembershipFunctions>(new URL('./membership-main.ts', import.meta.url))
  await assistant.call('refuseOutdated', { context, addresses })
}
