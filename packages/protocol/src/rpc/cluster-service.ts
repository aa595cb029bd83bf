import { type Logger, WaiterError } from '@waiter/base'
import type { ProposeOutcome } from '@waiter/store'
import type {
  AnnounceRequest,
  AnnounceResponse,
  ClusterServiceServer,
  JoinRequest,
  JoinResponse,
  LeaveRequest,
  ListMembersResponse,
  MemberAddress,
  ProposeResponse,
  WatchLeaderResponse,
} from '../generated/waiter/v1/cluster.ts'
import { toServiceError } from './call-unary.ts'
import type { ControlMeasures } from './control-measures.ts'
import type { Fields } from './fields.ts'
import { createUnaryAnswer } from './unary-answer.ts'

/** The limit on open streams that watch for leader changes. Each router has two per control node. */
const WATCHES_MAX = 2_000

/** The current leader as a control node knows it. The strings are empty if it knows none. */
export interface LeaderNews extends Fields<Omit<WatchLeaderResponse, 'wallMs'>> {
  /** The addresses of all control nodes. A list with a higher version replaces one with a lower version. */
  readonly members: readonly MemberAddress[]
}

/**
 * The group of control nodes, as one of them sees it. Only the leader lists the hosts that run instances and the
 * attached routers.
 */
export type MembersView = Fields<ListMembersResponse>

export type ControlReport = MembersView & ControlMeasures

/** The operations that a control node offers to other nodes. */
export interface ClusterNode {
  propose(command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome>
  leaderNews(): LeaderNews
  /** Subscribes to leader changes. @returns a function that removes the listener */
  onLeaderNews(listener: () => void): () => void
  /** Reads the wall clock. A node with this method also calls the listeners of `onLeaderNews` when that clock is set. */
  wallMs?(): number
  members(): Promise<MembersView>
  measure?(): ControlMeasures
  /** Returns true if this node can see that a router's process has ended. */
  hasProcessEnded?(mark: string): boolean
  /** Transfers the leadership. @throws WaiterError if this node is not the leader, or the target is not a voter */
  transferLeader(nodeId: string): Promise<void>
  /** Adds a node. @throws WaiterError if it belongs to another cluster, uses another protocol, or its name is taken */
  join(request: JoinRequest): Promise<JoinResponse>
  /** Handles a member's announcement. @throws WaiterError if it belongs to another group or uses another protocol */
  announce(request: AnnounceRequest): Promise<AnnounceResponse>
  /**
   * Removes a member. @throws WaiterError if this node is not the leader, the member is unknown, or quorum would be
   * lost
   */
  leave(request: LeaveRequest): Promise<void>
}

/** Creates the gRPC handlers through which other nodes call this control node. */
export function createClusterHandlers(node: ClusterNode, log: Logger): ClusterServiceServer {
  let watches = 0
  const answer = createUnaryAnswer(err => log.warn({ err }, 'could not serve a call from another node'))
  return {
    propose: (call, callback) =>
      answer(callback, async () => toProposeResponse(await node.propose(call.request.command, call.request.timeoutMs))),
    watchLeader: call => {
      if (watches >= WATCHES_MAX) {
        const error = new WaiterError('too many watches of the leader', { code: 'WTR_TOO_MANY_WATCHERS', status: 503 })
        call.emit('error', toServiceError(error))
        return
      }
      watches += 1
      // Backpressure is not needed: messages are small and rare.
      const unsubscribe = node.onLeaderNews(() => call.write(toWatchResponse(node)))
      let isOver = false
      const end = (): void => {
        if (isOver) return
        isOver = true
        watches -= 1
        unsubscribe()
      }
      call.on('cancelled', end)
      call.on('error', end)
      call.on('close', end)
      call.write(toWatchResponse(node))
    },
    listMembers: (_call, callback) =>
      answer(callback, async () => {
        const view = await node.members()
        return { ...view, members: [...view.members], hosts: [...view.hosts], routers: [...view.routers] }
      }),
    findEndedProcesses: ({ request }, callback) =>
      answer(callback, async () => ({ marks: request.marks.filter(mark => node.hasProcessEnded?.(mark)) })),
    measureControl: (_call, callback) =>
      answer(callback, async () => ({
        reportJson: JSON.stringify({ ...(await node.members()), ...node.measure?.() }),
      })),
    transferLeader: (call, callback) =>
      answer(callback, () => node.transferLeader(call.request.nodeId).then(() => ({}))),
    join: (call, callback) => answer(callback, () => node.join(call.request)),
    announce: (call, callback) => answer(callback, () => node.announce(call.request)),
    leave: (call, callback) => answer(callback, () => node.leave(call.request).then(() => ({}))),
  }
}

function toWatchResponse(node: ClusterNode): WatchLeaderResponse {
  const news = node.leaderNews()
  return { ...news, members: [...news.members], wallMs: node.wallMs?.() }
}

function toProposeResponse(outcome: ProposeOutcome): ProposeResponse {
  if (outcome.kind === 'applied') return { outcome: { $case: 'resultJson', value: JSON.stringify(outcome.result) } }
  const { mayHaveHappened, leader, why } = outcome
  return { outcome: { $case: 'failure', value: { mayHaveHappened, leader, why } } }
}
