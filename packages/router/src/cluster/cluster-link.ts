import type { MembersView } from '@waiter/protocol'

/** The control nodes, as the API needs them. */
export interface ClusterLink {
  members(): Promise<MembersView>
  transferLeader(nodeId: string): Promise<void>
  /** Resolves when it is noted. */
  leave(nodeId: string, force: boolean): Promise<void>
}
