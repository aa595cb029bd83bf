import { WaiterError } from '@waiter/base'
import type { ProposeOutcome } from '@waiter/store'
import type {
  AnnounceRequest,
  AnnounceResponse,
  JoinRequest,
  JoinResponse,
  LeaveRequest,
  ProposeResponse,
} from '../generated/waiter/v1/cluster.ts'
import { callMethod } from './call-unary.ts'
import { ClientPool } from './client-pool.ts'
import { createRpcClients } from './clients.ts'
import type { ControlReport, MembersView } from './cluster-service.ts'
import { type ControlLocator, leaderChange } from './control-locator.ts'
import type { NodeAuth } from './node-auth.ts'

/** Extra time for the network and the remote timer, added to a call's own timeout. */
const ANSWER_SLACK_MS = 500
/** How long a call waits for an election to finish. */
const LEADER_WAIT_MS = 1_500

/** The timeout of one `announce` call from a member to another control node. The call is retried until it succeeds. */
const ANNOUNCE_MS = 1_000

/**
 * The timeout for fetching a control node's metrics. It is shorter than a Prometheus scrape's timeout, but longer than
 * the 1 s for which a leader itself waits for another control node's response.
 */
const MEASURE_MS = 3_000

/** The leader repeats its question about lost routers every second. */
const FIND_ENDED_MS = 1_000

/** Calls to the group of control nodes. */
export interface ClusterCalls {
  /** Proposes a command to the member at this address. A failure of that member is returned, not thrown. */
  propose(address: string, command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome>
  /** Returns the leader's view of the group, or another member's view if there is no leader. */
  members(locator: ControlLocator): Promise<MembersView>
  measure(address: string): Promise<ControlReport>
  /** Returns the marks of those processes that the member at this address can see to have ended. */
  findEndedProcesses(address: string, marks: readonly string[]): Promise<readonly string[]>
  transferLeader(locator: ControlLocator, nodeId: string): Promise<void>
  leave(locator: ControlLocator, request: LeaveRequest): Promise<void>
  /** Asks the member at this address to add this node to the group. */
  join(address: string, request: JoinRequest): Promise<JoinResponse>
  announce(address: string, request: AnnounceRequest): Promise<AnnounceResponse>
  close(): void
}

/** Creates the cluster calls. Connections are opened on first use. */
export function createClusterCalls(auth: NodeAuth): ClusterCalls {
  const clients = new ClientPool(createRpcClients(auth).cluster)
  return {
    propose: async (address, command, timeoutMs) => {
      try {
        const request = { command, timeoutMs: Math.ceil(timeoutMs) }
        return toOutcome(await callMethod(clients.get(address), 'propose', request, timeoutMs + ANSWER_SLACK_MS))
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error)
        return { kind: 'failed', mayHaveHappened: true, leader: 0, why }
      }
    },
    members: async locator => await callMethod(clients.get(locator.any()), 'listMembers', {}),
    measure: async address => {
      const { reportJson } = await callMethod(clients.get(address), 'measureControl', {}, MEASURE_MS)
      return JSON.parse(reportJson) as ControlReport
    },
    findEndedProcesses: async (address, marks) => {
      const request = { marks: [...marks] }
      return (await callMethod(clients.get(address), 'findEndedProcesses', request, FIND_ENDED_MS)).marks
    },
    transferLeader: async (locator, nodeId) => {
      const leader = await leaderOf(locator)
      await callMethod(clients.get(leader), 'transferLeader', { nodeId })
    },
    leave: async (locator, request) => {
      const leader = await leaderOf(locator)
      await callMethod(clients.get(leader), 'leave', request)
    },
    join: async (address, request) => await callMethod(clients.get(address), 'join', request),
    announce: async (address, request) => await callMethod(clients.get(address), 'announce', request, ANNOUNCE_MS),
    close: () => clients.close(),
  }
}

async function leaderOf(locator: ControlLocator): Promise<string> {
  if (locator.leader() === undefined) await leaderChange(locator, LEADER_WAIT_MS)
  return locator.leader() ?? locator.any()
}

function toOutcome({ outcome }: ProposeResponse): ProposeOutcome {
  switch (outcome?.$case) {
    case 'resultJson':
      return { kind: 'applied', result: JSON.parse(outcome.value) }
    case 'failure':
      return { kind: 'failed', ...outcome.value }
    default:
      throw new WaiterError('the control node speaks a newer protocol: upgrade this node', { code: 'WTR_PROTOCOL' })
  }
}
