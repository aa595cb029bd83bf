/**
 * Which control nodes belong to the cluster, which of them vote, and which one leads.
 *
 * - `decide/`: the rules, pure.
 * - `group/`: this control node as a member of the Raft group; how others join, move and leave.
 * - `leading/`: what runs while this node leads, and how a host is emptied before it stops.
 * - `host/`: what a host keeps of this on its disk; for the launcher (`@waiter/cluster/host`).
 */
export { stampAddress } from './decide/address-book.ts'
export { MembershipRequests } from './group/membership-requests.ts'
export { Announcer } from './group/announcer.ts'
export { keepMembers } from './group/keep-members.ts'
export { RaftMember, type RaftStart } from './group/raft-member.ts'
export { watchRecordFormat } from './group/record-format.ts'
export { ClusterFleet } from './leading/cluster-fleet.ts'
export { HostDeparture } from './leading/host-departure.ts'
export { HostKeeper } from './leading/host-keeper.ts'
export { Leadership, type LeaderSession } from './leading/leadership.ts'
export { createHostSchedulerHandlers } from './remote/host-scheduler-service.ts'
export { RemoteHost } from './remote/remote-host.ts'
