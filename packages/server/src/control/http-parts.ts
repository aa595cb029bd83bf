import type { Logger } from '@waiter/base'
import type { RaftMember } from '@waiter/cluster'
import type { ControlReport } from '@waiter/protocol'
import type { ControlStart } from '../process/messages.ts'

export interface ControlHttpParts {
  readonly message: ControlStart
  readonly member: Pick<RaftMember, 'leaderNews' | 'onLeaderNews'>
  measure(): Promise<ControlReport>
  /** Reads this node's copy of the store. */
  peek(key: string): string | undefined
  readonly log: Logger
}
