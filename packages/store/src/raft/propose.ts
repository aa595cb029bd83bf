import type { KeyValueResult, NodeId } from 'raft-ts'
import { type RaftNode, RaftNodeError } from 'raft-ts/node'

/** The outcome of a command that was sent to the leader. */
export type ProposeOutcome =
  | { readonly kind: 'applied'; readonly result: KeyValueResult }
  | {
      readonly kind: 'failed'
      /** Whether the command may have been committed despite the failure. */
      readonly mayHaveHappened: boolean
      /** The node to ask instead, or 0 if no leader is known. */
      readonly leader: NodeId
      readonly why: string
    }

/** Proposes a command on this node, which must be the leader. A stopped node or an unreadable command is an error. */
export async function proposeHere(
  node: RaftNode<KeyValueResult>,
  command: Uint8Array,
  timeoutMs: number,
): Promise<ProposeOutcome> {
  try {
    const { result } = await node.propose(command, { timeoutMs })
    return { kind: 'applied', result }
  } catch (error) {
    if (!(error instanceof RaftNodeError) || error.code === 'RAFT_BAD_PROPOSAL') throw error
    return {
      kind: 'failed',
      mayHaveHappened: error.outcome === 'unknown',
      leader: error.leader,
      why: error.message,
    }
  }
}
