import type { BuildCall, MembersView, RunningBuilds, TaskClients } from '@waiter/protocol'
import type { BuildEvent } from '@waiter/services'
import type { HostAsideCalls, HostDiskCalls } from '@waiter/services/data'

/** The API's interface to the control nodes. */
export interface ClusterLink {
  members(): Promise<MembersView>
  /** Reaches the disk of a host through its control nodes. */
  diskOf(hostId: string, addresses: readonly string[]): HostDiskCalls & HostAsideCalls
  transferLeader(nodeId: string): Promise<void>
  /** Asks to remove a node, and resolves once the request is recorded. */
  leave(nodeId: string, force: boolean): Promise<void>
  /** Starts or joins a build on one of the hosts, and yields its events. */
  build(call: BuildCall): AsyncGenerator<BuildEvent>
  readonly builds: RunningBuilds
  /** Reaches a task on its host, without the leader. */
  readonly tasks: Pick<TaskClients, 'read' | 'send' | 'stop' | 'findMissingProof'>
}
