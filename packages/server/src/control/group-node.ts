import type { Logger } from '@waiter/base'
import { hasProcessEnded } from '@waiter/base/node'
import { Announcer, MembershipRequests, type RaftMember, stampAddress } from '@waiter/cluster'
import {
  type ClusterCalls,
  type ClusterNode,
  type ControlReport,
  type HostState,
  type MemberAddress,
  type MembersView,
  onlyControl,
} from '@waiter/protocol'
import { callerOf } from '../cluster-access.ts'
import type { ControlStart } from '../process/messages.ts'
import type { ParentLink } from '../process/run-child.ts'
import { createEventLoopProbe } from '../telemetry/event-loop-delay.ts'

interface MemberParts {
  readonly message: ControlStart
  readonly member: RaftMember
  readonly self: MemberAddress
  readonly calls: ClusterCalls
  readonly parent: ParentLink
  readonly log: Logger
}

/** The address that this member announces. */
export function selfOf(
  { nodeId, host, raft, known }: ControlStart,
  where: { readonly grpc: string; readonly raft: string },
): MemberAddress {
  return stampAddress({ id: raft.id, nodeId, hostId: host.hostId, ...where }, known, Date.now())
}

/** Asks the leader, on whichever host it runs, for the states of the hosts and routers. */
export async function askLeader(
  member: RaftMember,
  calls: ClusterCalls,
): Promise<{ readonly hosts: readonly HostState[]; readonly routers: readonly { readonly httpUrl: string }[] }> {
  const { address } = member.leaderNews()
  return address === '' ? { hosts: [], routers: [] } : await calls.members(onlyControl(address))
}

/** Asks this process and the control nodes of other hosts which of the marked processes have ended. */
export function askForEndedProcesses(
  { message, member, calls }: Pick<MemberParts, 'message' | 'member' | 'calls'>,
  marks: readonly string[],
): readonly Promise<readonly string[]>[] {
  const others = member.places().filter(({ hostId, address }) => hostId !== message.host.hostId && address !== '')
  return [
    Promise.resolve(marks.filter(hasProcessEnded)),
    ...others.map(({ address }) => calls.findEndedProcesses(address, marks)),
  ]
}

/** Exposes the calls that other nodes may make to this member. */
export function asClusterNode(
  message: ControlStart,
  member: RaftMember,
  parts: {
    readonly calls: ClusterCalls
    /** Returns the states of the cluster's hosts and routers, which only the leader knows. */
    readonly view: () => Pick<MembersView, 'hosts' | 'routers'>
    readonly countInstances: () => ControlReport['services']
    readonly describeRedis: () => ControlReport['redis']
    readonly log: Logger
  },
): Required<ClusterNode> {
  const { calls, view, log } = parts
  const requests = new MembershipRequests({ member, group: message.raft.group, self: callerOf(message), calls, log })
  const readEventLoopDelay = createEventLoopProbe()
  return {
    propose: (command, timeoutMs) => member.propose(command, timeoutMs),
    leaderNews: () => member.leaderNews(),
    onLeaderNews: listener => member.onLeaderNews(listener),
    wallMs: () => Date.now(),
    hasProcessEnded,
    members: async () => ({ ...(await member.members()), ...view() }),
    measure: () => ({
      eventLoopDelay: readEventLoopDelay(),
      diskSyncs: member.disk.syncs,
      diskWaitMs: member.disk.waitMs,
      redis: parts.describeRedis(),
      services: parts.countInstances(),
    }),
    transferLeader: nodeId => member.transferLeader(nodeId),
    join: request => requests.join(request),
    announce: request => requests.announce(request),
    leave: request => requests.leave(request),
  }
}

/** Notifies the launcher of membership changes, and announces this member's address to the others. */
export function followMembers({ message, member, self, calls, parent, log }: MemberParts): Announcer {
  const { raft, known } = message
  let sentVersion = 0
  const tellParent = (): void => {
    const { version } = member.records
    if (version <= sentVersion) return
    sentVersion = version
    parent.tell({ kind: 'controls', members: member.book.all, version })
  }
  member.onMembersChange(tellParent)
  const tellLeader = (): void => {
    const leader = member.book.get(member.store.node.leader)
    if (leader !== undefined && leader.hostId !== self.hostId) parent.tell({ kind: 'led-elsewhere' })
  }
  member.onLeaderNews(tellLeader)
  member.learn(known)
  member.learn([self])
  tellParent()
  tellLeader()
  return new Announcer({
    member,
    self,
    group: raft.group,
    calls,
    log,
    caller: callerOf(message),
    onRemoved: () => {
      log.warn({ member: raft.id }, 'this control node was removed from the cluster')
      parent.tell({ kind: 'removed' })
    },
  })
}
