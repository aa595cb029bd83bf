import type { HistoryFolder, HistoryHosts } from '@waiter/protocol'
import { type HoldingMember, listKeepingHosts } from '../decide/release-holders.ts'

export type HistoryMember = Pick<HoldingMember, 'hostId' | 'holders' | 'onHoldersChange'>

/**
 * Lists the hosts for the history. Those that keep every release keep the history, too: every host with a voter, so that
 * any new leader has it. The processes of a host share their files, so the first one stands for its host.
 */
export function findHistoryHosts(
  member: HistoryMember,
  local: HistoryFolder,
  connect: (address: string) => HistoryFolder,
): HistoryHosts {
  return {
    local,
    peers: () => {
      const holders = member.holders()
      const keeping = listKeepingHosts(holders)
      const others = holders.all.filter(({ hostId }) => hostId !== member.hostId)
      return [...Map.groupBy(others, ({ hostId }) => hostId)].map(([hostId, [first]]) => ({
        hostId,
        keeps: keeping.includes(hostId),
        folder: connect(first!.address),
      }))
    },
    onPeersChange: listener => member.onHoldersChange(listener),
  }
}
