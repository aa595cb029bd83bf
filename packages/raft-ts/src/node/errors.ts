import { WaiterError } from '@waiter/base'
import type { LogIndex, NodeId } from '../index.ts'

/** The error codes of the driver, the storage and the transport. */
export type RaftNodeErrorCode =
  /** The log has lost data that was durable. The node must not vote again with these files. */
  | 'RAFT_LOG_CORRUPT'
  /** Another process has locked the directory. */
  | 'RAFT_LOG_IN_USE'
  /** A disk call failed. The content of the disk is unknown until the log is opened again. */
  | 'RAFT_LOG_FAILED'
  /** This node is not the leader. The request had no effect. */
  | 'RAFT_NOT_LEADER'
  /** The request had no effect, because of a limit, a leadership transfer or a pending membership change. */
  | 'RAFT_DROPPED'
  /** Another leader's entry replaced the proposal, so it was not committed. */
  | 'RAFT_OVERWRITTEN'
  /** The deadline passed or the caller cancelled. A proposal may still be committed. */
  | 'RAFT_TIMEOUT'
  /** A snapshot covered the proposal's index before this node learned its result. */
  | 'RAFT_OUTCOME_UNKNOWN'
  /** The node is stopping or has ended. */
  | 'RAFT_STOPPED'
  /** The options are invalid. The message has the details. */
  | 'RAFT_BAD_OPTIONS'
  /** The proposal is too large, is unknown to the state machine, or is an impossible membership change. */
  | 'RAFT_BAD_PROPOSAL'
  /** The peer violated the protocol. */
  | 'RAFT_BAD_PEER'
  /** A snapshot could not be sent, received or restored. */
  | 'RAFT_SNAPSHOT_FAILED'

/** Whether a failed proposal may still have been committed. */
export type Outcome = 'notHappened' | 'unknown'

/** The details of a `RaftNodeError`, apart from its message. */
export interface RaftNodeErrorOptions {
  readonly code: RaftNodeErrorCode
  readonly outcome?: Outcome
  /** The node to ask instead. 0 if none is known. */
  readonly leader?: NodeId
  readonly cause?: unknown
  readonly details?: Readonly<Record<string, unknown>>
}

/** An operational failure of a node. `outcome` says whether a retry could apply a proposal twice. */
export class RaftNodeError extends WaiterError {
  override readonly name: string = 'RaftNodeError'
  readonly outcome: Outcome
  readonly leader: NodeId

  constructor(message: string, options: RaftNodeErrorOptions) {
    const { code, outcome = 'notHappened', leader = 0, cause, details = {} } = options
    const isRetryable = code === 'RAFT_NOT_LEADER' || code === 'RAFT_DROPPED' || code === 'RAFT_OVERWRITTEN'
    super(message, { code, status: 503, retryable: isRetryable, details, cause })
    this.outcome = outcome
    this.leader = leader
  }
}

/** Creates the error for a corrupt log. It names the file and offset, and explains how to recover. */
export function logCorrupt(where: { readonly file: string; readonly offset: number }, what: string): RaftNodeError {
  return new RaftNodeError(
    `${where.file} is damaged at byte ${where.offset}: ${what} This node has stopped, since it could break promises ` +
      'it gave. To mend it: keep the directory for inspection, remove this node from the group, and let it join ' +
      'again with an empty directory and a new id; the leader sends it everything.',
    { code: 'RAFT_LOG_CORRUPT', details: { ...where } },
  )
}

/** Creates the error for a log that a newer release wrote. It has the same code as other unreadable logs. */
export function logTooNew(file: string, format: number): RaftNodeError {
  return new RaftNodeError(`${file} has format ${format}: a newer release wrote it. Run that release.`, {
    code: 'RAFT_LOG_CORRUPT',
    details: { file, offset: 0 },
  })
}

/** Creates the error for a log directory that is locked. Two processes that share a directory could vote twice. */
export function logInUse(directory: string, by: string | undefined): RaftNodeError {
  return new RaftNodeError(
    `The raft log in ${directory} is in use by ${by ?? 'another process'}. Two nodes on one directory would break each ` +
      "other's promises. Stop the other one, or give this one a directory and an id of its own. (A process that was " +
      'killed leaves no lock behind.)',
    { code: 'RAFT_LOG_IN_USE', details: { directory, by } },
  )
}

/** The error for exceeding the limit on pending requests. */
export function tooManyRequests(count: number): RaftNodeError {
  const message = `This node has ${count} requests open and takes no more now; try again later.`
  return new RaftNodeError(message, { code: 'RAFT_DROPPED' })
}

/** Creates the error for an invalid proposal, which must not be retried. */
export function badProposal(what: string): RaftNodeError {
  return new RaftNodeError(`The proposal was refused: ${what}`, { code: 'RAFT_BAD_PROPOSAL' })
}

/** The error for a failed disk operation. */
export function logFailed(directory: string, cause: unknown): RaftNodeError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  return new RaftNodeError(
    `The raft log in ${directory} takes nothing more since the disk failed (${reason}). The node has stopped; nothing ` +
      'that was not durable has been acknowledged. Mend the disk (is it full?) and start the node again.',
    { code: 'RAFT_LOG_FAILED', outcome: 'unknown', cause },
  )
}

/** The error for a log that ends before its own commit index. */
export function logTooShort(
  directory: string,
  { commit, lastIndex }: { readonly commit: LogIndex; readonly lastIndex: LogIndex },
): RaftNodeError {
  return new RaftNodeError(
    `The raft log in ${directory} ends at entry ${lastIndex}, but says itself that ${commit} was committed: entries ` +
      'that were durable are missing. This node has stopped, since it could break promises it gave. To mend it: remove ' +
      'this node from the group and let it join again with an empty directory and a new id.',
    { code: 'RAFT_LOG_CORRUPT', details: { directory, commit, lastIndex } },
  )
}
