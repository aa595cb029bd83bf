/**
 * Tracks which control nodes belong to the cluster, which of them vote, and which one leads.
 *
 * `decide/` has the rules, as pure functions. `group/` runs this control node as a member of the Raft group, and
 * handles other members joining, moving and leaving. `leading/` has the components that run on the leader, and drains a
 * host before it stops. `host/` has a host's on-disk membership state, for the launcher (`@waiter/cluster/host`).
 * `releases/` keeps the archives of deployed code on enough hosts, and collects the unused ones (`@waiter/cluster/releases`).
 * `data/` has the records and files of the tokens' data directories (`@waiter/cluster/data`).
 * `history/` has this host's files of the services' history, and finds the other hosts that keep them.
 */
export { stampAddress } from './decide/address-book.ts'
export { Announcer } from './group/announcer.ts'
export { asHoldingMember } from './group/holding-member.ts'
export { keepMembers } from './group/keep-members.ts'
export { MembershipRequests } from './group/membership-requests.ts'
export { RaftMember, type RaftStart } from './group/raft-member.ts'
export { watchRecordFormat } from './group/record-format.ts'
export { HistoryDirectory } from './history/history-directory.ts'
export { findHistoryHosts } from './history/history-hosts.ts'
export { ClusterFleet } from './leading/cluster-fleet.ts'
export { HostDeparture } from './leading/host-departure.ts'
export { HostKeeper } from './leading/host-keeper.ts'
export { type LeaderSession, Leadership } from './leading/leadership.ts'
export { stepAsideIfRefused } from './leading/step-aside.ts'
export { createHostSchedulerHandlers } from './remote/host-scheduler-service.ts'
export { RemoteHost } from './remote/remote-host.ts'
