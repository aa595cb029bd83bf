import type { HoldingMember } from '../decide/release-holders.ts'
import type { RaftMember } from './raft-member.ts'

/** Shows a member of the Raft group to the code that keeps copies of releases and of the history. */
export function asHoldingMember(member: RaftMember, hostId: string): HoldingMember {
  const { store, book } = member
  const { node } = store
  return {
    id: node.id,
    hostId,
    store,
    holders: () => ({
      all: book.all
        .filter(({ grpc }) => grpc !== '')
        .map(({ id, hostId, grpc }) => ({ id, hostId, address: grpc }))
        .sort((a, b) => a.id - b.id),
      voterSets: [node.conf.voters, node.conf.votersOutgoing].filter(voters => voters.length > 0),
      leavingHosts: member.leavingHosts(),
    }),
    onHoldersChange: listener => {
      const ends = [
        member.onMembersChange(listener),
        node.subscribe(({ kind }) => {
          if (kind === 'confApplied' || kind === 'snapshotReceived') listener()
        }),
      ]
      return () => {
        for (const end of ends) end()
      }
    },
    revision: () => node.status().applied,
  }
}
