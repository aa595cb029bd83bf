import type { Entry, LogIndex, ProposedEntry, ProposeOutcome, RawNode, StepOutcome } from '../index.ts'
import { badProposal, RaftNodeError } from './errors.ts'
import type { Request } from './requests.ts'

/** The result of a committed proposal. */
export interface Committed<R> {
  readonly index: LogIndex
  readonly term: number
  readonly result: R
}

interface Waiting<R> {
  readonly term: number
  readonly request: Request<Committed<R>>
}

interface Queued<R> {
  readonly entry: ProposedEntry
  readonly request: Request<Committed<R>>
}

/** Limits on the pending proposals of one node. */
export interface ProposalLimits {
  /** The maximum number of proposals that wait to be passed to the Raft core. Further ones are dropped. */
  readonly maxQueuedProposals: number
  readonly maxQueuedBytes: number
  /** The maximum data bytes that are appended as one batch. */
  readonly maxBatchBytes: number
}

/**
 * The pending proposals. They are first queued, so that those from one event loop iteration are appended to the log as
 * one batch. Then they wait until their log index is applied.
 */
export class ProposalQueue<R> {
  readonly #limits: ProposalLimits
  #queue: Queued<R>[] = []
  #queuedBytes = 0
  /** The waiting proposals by log index. One index may have proposals from several terms. */
  readonly #waiting = new Map<LogIndex, Waiting<R>[]>()

  constructor(limits: ProposalLimits) {
    this.#limits = limits
  }

  /** Queues a proposal, or rejects it immediately if the queue is full. */
  add(entry: ProposedEntry, request: Request<Committed<R>>): void {
    const bytes = dataBytes(entry)
    const { maxQueuedProposals, maxQueuedBytes } = this.#limits
    const isFull = this.#queue.length >= maxQueuedProposals || this.#queuedBytes + bytes > maxQueuedBytes
    if (isFull && this.#queue.length > 0) {
      const message = `This node has ${this.#queue.length} proposals queued and takes no more now; try again later.`
      request.reject(new RaftNodeError(message, { code: 'RAFT_DROPPED' }))
      return
    }
    this.#queue.push({ entry, request })
    this.#queuedBytes += bytes
  }

  /** Passes all queued proposals to the Raft core. */
  flush(raw: RawNode): void {
    while (this.#queue.length > 0) {
      const batch = this.#takeBatch()
      if (batch.length > 0) this.#propose(raw, batch)
    }
  }

  /**
   * Settles the proposals that wait for this entry's index. A proposal from a different term than the entry's fails,
   * because another leader's entry has replaced it.
   */
  onApplied(entry: Entry, result: R): void {
    const waiting = this.#waiting.get(entry.index)
    if (waiting === undefined) return
    this.#waiting.delete(entry.index)
    for (const { term, request } of waiting) {
      if (term === entry.term) request.resolve({ index: entry.index, term, result })
      else request.reject(overwritten(entry))
    }
  }

  /** Rejects the proposals whose indexes a snapshot has covered, because their outcome is unknown. */
  onSnapshot(through: LogIndex): void {
    for (const [index, waiting] of this.#waiting) {
      if (index > through) continue
      this.#waiting.delete(index)
      for (const { request } of waiting) request.reject(outcomeUnknown(index))
    }
  }

  // Dequeues entries up to the byte limit, but at least one. A membership change is always in its own batch.
  #takeBatch(): Queued<R>[] {
    const batch: Queued<R>[] = []
    let bytes = 0
    let taken = 0
    for (const queued of this.#queue) {
      const size = dataBytes(queued.entry)
      const isChange = queued.entry.kind === 'confChange'
      if (batch.length > 0 && (isChange || bytes + size > this.#limits.maxBatchBytes)) break
      taken++
      this.#queuedBytes -= size
      // A proposal whose caller has cancelled is skipped.
      if (queued.request.isSettled) continue
      batch.push(queued)
      bytes += size
      if (isChange) break
    }
    this.#queue = this.#queue.slice(taken)
    return batch
  }

  #propose(raw: RawNode, batch: readonly Queued<R>[]): void {
    const entries = batch.map(({ entry }) => entry)
    const outcome = raw.step({ type: 'MsgProp', from: raw.id, to: raw.id, term: 0, entries }) as ProposeOutcome
    if (outcome.kind !== 'appended') {
      const failure = refusal(outcome)
      for (const { request } of batch) {
        request.isUnderWay = outcome.kind === 'forwarded'
        request.reject(failure)
      }
      return
    }
    const first = outcome.index - batch.length + 1
    for (const [at, { request }] of batch.entries()) {
      request.isUnderWay = true
      this.#waiting.getOrInsertComputed(first + at, () => []).push({ term: outcome.term, request })
    }
  }
}

function dataBytes(entry: ProposedEntry): number {
  return entry.kind === 'normal' ? entry.data.length : entry.change.context.length
}

function refusal(outcome: Exclude<StepOutcome, { kind: 'appended' }>): RaftNodeError {
  if (outcome.kind === 'refused') {
    if (outcome.isImpossible) return badProposal(`${outcome.reason}.`)
    return new RaftNodeError(`The membership change must wait: ${outcome.reason}.`, { code: 'RAFT_DROPPED' })
  }
  if (outcome.kind === 'forwarded') {
    const message = `The proposal was passed on to node ${outcome.to}; its outcome is not known here.`
    return new RaftNodeError(message, { code: 'RAFT_OUTCOME_UNKNOWN', outcome: 'unknown', leader: outcome.to })
  }
  if (outcome.kind !== 'dropped') return new RaftNodeError('The proposal was ignored.', { code: 'RAFT_DROPPED' })
  const { reason, leader } = outcome
  if (reason === 'notLeader' || reason === 'noLeader') {
    const whom = leader === 0 ? 'no leader is known' : `node ${leader} leads`
    return new RaftNodeError(`This node does not lead; ${whom}.`, { code: 'RAFT_NOT_LEADER', leader })
  }
  const why = {
    transferring: 'leadership is being handed over',
    uncommittedFull: 'too much waits to be committed',
    notMember: 'this node is no member of the group any more',
  }[reason]
  return new RaftNodeError(`The proposal was dropped: ${why}.`, { code: 'RAFT_DROPPED', leader })
}

function overwritten({ index, term }: Entry): RaftNodeError {
  const message = `Leadership changed: an entry of term ${term} stands at ${index} in the proposal's place.`
  return new RaftNodeError(message, { code: 'RAFT_OVERWRITTEN' })
}

function outcomeUnknown(index: LogIndex): RaftNodeError {
  const message = `A snapshot covered entry ${index} before its result was known on this node.`
  return new RaftNodeError(message, { code: 'RAFT_OUTCOME_UNKNOWN', outcome: 'unknown' })
}
