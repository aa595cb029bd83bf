/**
 * What a host's launcher needs to know of its cluster: its identity, which control nodes run here, and how to join.
 * Small: nothing here loads gRPC or Raft before it is used.
 */
export { countControlNodes, type Newcomer } from '../decide/plan-members.ts'
export { HOST_NAME, type HostIdentity, nameHost, noteLeft, openHost } from './host-file.ts'
export { type ClusterAccess, joinGroup, leaveGroup } from './join-group.ts'
export { AddressFile } from './address-file.ts'
export { readMembersFile } from './members-file.ts'
export { type Members, membersFileOf, openMembers } from './open-members.ts'
export { writeDurably } from './write-durably.ts'
