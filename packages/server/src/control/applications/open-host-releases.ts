import type { Logger } from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import { asHoldingMember, type RaftMember } from '@waiter/cluster'
import { openReleases, type Releases } from '@waiter/cluster/releases'
import type { NodeAuth } from '@waiter/protocol'
import { ReleaseClients } from '@waiter/protocol/releases'
import { ArchiveDirectory } from '@waiter/releases'
import type { ControlStart } from '../../process/messages.ts'

/** Opens this host's archives as configured, and starts to keep them in step with the cluster. */
export async function openHostReleases(
  message: ControlStart,
  member: RaftMember,
  auth: NodeAuth,
  log: Logger,
): Promise<Releases> {
  const config = message.settings['release-config']
  const clients = new ReleaseClients(auth)
  const releases = openReleases({
    member: asHoldingMember(member, message.host.hostId),
    directory: await ArchiveDirectory.open({ path: message.archiveDirectory, writer: message.nodeId }),
    connect: address => clients.host(address),
    settings: { ownerBytesMax: config['limit-bytes-per-owner'], keepUnusedMs: config['keep-unused-secs'] * 1000 },
    clock: systemClock,
    log,
  })
  return {
    ...releases,
    stop: () => {
      releases.stop()
      clients.close()
    },
  }
}
