import type { MembersView } from '@waiter/control'

/** The control nodes, as the API needs them. */
export interface ClusterLink {
  members(): Promise<MembersView>
  transferLeader(nodeId: string): Promise<void>
  /** Resolves when it is noted. */
  leave(nodeId: string, force: boolean): Promise<void>
}
