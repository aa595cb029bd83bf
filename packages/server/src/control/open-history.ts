import { dirname, join } from 'node:path'
import { asHoldingMember, findHistoryHosts, HistoryDirectory, type RaftMember } from '@waiter/cluster'
import { HistoryClients, type HistoryHosts, type NodeAuth } from '@waiter/protocol'
import type { ControlStart } from '../process/messages.ts'

/** Opens this host's history files, and the way to those of the other hosts. Nothing is read or written yet. */
export function openHistory(
  { schedulerDirectory, nodeId, host }: ControlStart,
  member: RaftMember,
  auth: NodeAuth,
): HistoryHosts & { close(): void } {
  const local = new HistoryDirectory({ path: join(dirname(schedulerDirectory), 'history'), writer: nodeId })
  const clients = new HistoryClients(auth)
  const hosts = findHistoryHosts(asHoldingMember(member, host.hostId), local, address => clients.folderAt(address))
  return { ...hosts, close: () => clients.close() }
}
