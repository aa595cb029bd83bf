import type { MembersView } from '@waiter/protocol'

/** The API's interface to the control nodes. */
export interface ClusterLink {
  members(): Promise<MembersView>
  transferLeader(nodeId: string): Promise<void>
  /** Asks to remove a node, and resolves once the request is recorded. */
  leave(nodeId: string, force: boolean): Promise<void>
}
