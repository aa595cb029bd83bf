import { assert } from '@waiter/base'
import { applyConfChange } from './config-change.ts'
import type { LogReader } from './log-storage.ts'
import { Machine } from './machine.ts'
import { switchToConf } from './membership.ts'
import { isLocalMessage, isResponseMessage, type Message } from './message.ts'
import type { ProposeOutcome } from './proposal.ts'
import type { ReadOutcome } from './reads.ts'
import { acceptReady, collectReady, hasReady, type Ready, type ReadyBaseline } from './ready.ts'
import type { RaftOptions } from './settings.ts'
import { computeStatus, type Status } from './status.ts'
import { step, tick } from './step.ts'
import {
  APPEND_THREAD,
  APPLY_THREAD,
  type ConfChange,
  type ConfState,
  type Entry,
  type LogIndex,
  type NodeId,
  type ProposedEntry,
} from './types.ts'

/** The outcome of a message from the network. */
export type StepOutcome =
  | { readonly kind: 'stepped' }
  /** The message was ignored, because it is local-only or comes from an unknown peer. */
  | { readonly kind: 'ignored'; readonly reason: 'localMessage' | 'unknownPeer' }
  | ProposeOutcome

/**
 * One Raft node as a deterministic, synchronous machine: feed it ticks, messages and requests, then do what `ready()`
 * says and call `advance()`. Between `ready()` and `advance()` more input may be fed; at most one Ready is pending.
 * Equal inputs (and an equal `random`) give equal outputs.
 *
 * @example
 * ```ts
 * const node = new RawNode({ id: 1, random: createPrng(1) }, new MemoryStorage({ conf }))
 * node.tick()
 * while (node.hasReady()) {
 *   const ready = node.ready()
 *   // … persist, send, apply: see Ready …
 *   node.advance()
 * }
 * ```
 */
export class RawNode {
  readonly #machine: Machine
  #baseline: ReadyBaseline
  /** The messages that this node sends itself when the pending Ready is done. Undefined if no Ready is pending. */
  #stepsOnAdvance: readonly Message[] | undefined

  constructor(options: RaftOptions, storage: LogReader) {
    this.#machine = new Machine(options, storage)
    // Compare with the state on disk, so that a commit index raised by the restart counts as a change.
    const { hardState } = storage.initialState()
    this.#baseline = { softState: this.#machine.softState, hardState }
  }

  get id(): NodeId {
    return this.#machine.id
  }

  /** Advances the logical clock by one tick. */
  tick(): void {
    tick(this.#machine)
  }

  /** Starts an election now (with a pre-vote if so configured). */
  campaign(): void {
    step(this.#machine, this.#local('MsgHup'))
  }

  /** Makes the leader send heartbeats immediately. */
  beat(): void {
    step(this.#machine, this.#local('MsgBeat'))
  }

  /** Proposes to append `data` to the log. See `ProposeOutcome` for the possible results. */
  propose(data: Uint8Array): ProposeOutcome {
    return this.#propose([{ kind: 'normal', data }])
  }

  /**
   * Proposes several entries at once. They are sent in one message per follower, or are all dropped. They get
   * consecutive indexes, and an `appended` outcome has the last one.
   */
  proposeAll(datas: readonly Uint8Array[]): ProposeOutcome {
    assert(datas.length > 0, 'a proposal of no entries')
    const entries = datas.map(data => ({ kind: 'normal', data }) as const)
    return this.#propose(entries)
  }

  /** Proposes a membership change. It takes effect when it is applied. */
  proposeConfChange(change: ConfChange): ProposeOutcome {
    return this.#propose([{ kind: 'confChange', change }])
  }

  /**
   * Asks for the index that makes a read linearizable. `readId` is returned in `Ready.reads`, or in
   * `Ready.droppedReads` if the request was dropped. Messages may also be lost silently, so the caller needs a timeout.
   *
   * @param readId must never be reused, not even for a retry
   */
  readIndex(readId: string): ReadOutcome {
    return step(this.#machine, { type: 'MsgReadIndex', from: this.id, to: this.id, term: 0, readId }) as ReadOutcome
  }

  /**
   * Transfers leadership to a voter. A follower forwards the request to the leader. Gives up after an election timeout.
   */
  transferLeader(to: NodeId): void {
    step(this.#machine, { type: 'MsgTransferLeader', from: to, to: this.#machine.id, term: 0 })
  }

  /** Makes a follower forget its leader, so that it may vote immediately. */
  forgetLeader(): void {
    step(this.#machine, this.#local('MsgForgetLeader'))
  }

  /** Reports that the transport could not reach a member. */
  reportUnreachable(peer: NodeId): void {
    step(this.#machine, { type: 'MsgUnreachable', from: peer, to: this.#machine.id, term: 0 })
  }

  /**
   * Reports that a member's process has certainly exited, for example because its host refuses connections. If it was
   * the leader, the next one is elected at once (rule E10). A false report costs an election at worst, and none while
   * most voters reach the leader. It has no effect without `preVote` or `checkQuorum`.
   */
  reportGone(peer: NodeId): void {
    step(this.#machine, { type: 'MsgGone', from: peer, to: this.#machine.id, term: 0 })
  }

  /** Reports the outcome of a snapshot transfer. Call it for every MsgSnap, or the member waits forever. */
  reportSnapshot(peer: NodeId, isDelivered: boolean): void {
    step(this.#machine, { type: 'MsgSnapStatus', from: peer, to: this.#machine.id, term: 0, reject: !isDelivered })
  }

  /** Processes a message from the network. */
  step(message: Message): StepOutcome {
    const isFromStorage = message.from === APPEND_THREAD || message.from === APPLY_THREAD
    if (isLocalMessage(message.type) && !isFromStorage) return { kind: 'ignored', reason: 'localMessage' }
    const { tracker, electors } = this.#machine
    // A candidate also accepts responses from voters that its uncommitted entries add (rule E11).
    const isKnown = tracker.progressById.has(message.from) || electors.has(message.from)
    if (isResponseMessage(message.type) && !isKnown) {
      return { kind: 'ignored', reason: 'unknownPeer' }
    }
    const answer = step(this.#machine, message)
    return answer === undefined || typeof answer === 'string' ? { kind: 'stepped' } : answer
  }

  hasReady(): boolean {
    return this.#stepsOnAdvance === undefined && hasReady(this.#machine, this.#baseline)
  }

  /** Returns the pending work. Call `advance()` when it is done. */
  ready(): Ready {
    assert(this.#stepsOnAdvance === undefined, 'ready() before advance()')
    const ready = collectReady(this.#machine, this.#baseline)
    const steps = acceptReady(this.#machine, ready)
    // With asynchronous storage there is no `advance()`. The storage responses report completion instead.
    this.#stepsOnAdvance = this.#machine.settings.asyncStorageWrites ? undefined : steps
    this.#baseline = {
      softState: ready.softState ?? this.#baseline.softState,
      hardState: ready.hardState ?? this.#baseline.hardState,
    }
    return ready
  }

  /** Returns the next `ready()` without consuming it. */
  peekReady(): Ready {
    return collectReady(this.#machine, this.#baseline)
  }

  /** Reports that all work of the last Ready is done. */
  advance(): void {
    const steps = this.#stepsOnAdvance
    assert(steps !== undefined, 'advance() without ready()')
    this.#stepsOnAdvance = undefined
    for (const message of steps) step(this.#machine, message)
  }

  /**
   * Makes a committed membership change effective: call it for each `confChange` entry while applying. A driver may
   * refuse a change by applying one without changes and with `update` only.
   *
   * @returns the configuration as of this entry, to be stored with snapshots
   */
  applyConfChange(change: ConfChange): ConfState {
    const machine = this.#machine
    const { outrunConf } = machine
    const conf = outrunConf?.conf ?? machine.tracker.conf
    const before = conf.voters.length === 0 ? (change.before ?? conf) : conf
    const next = applyConfChange(before, change)
    assert(next.ok, `a committed membership change cannot be applied: ${next.ok ? '' : next.error}`)
    if (outrunConf === undefined) switchToConf(machine, next.value)
    else machine.outrunConf = { ...outrunConf, conf: next.value }
    return next.value
  }

  /** Sets the election timeout until the next change of term or role randomizes it again. For tests and scripts. */
  setRandomizedElectionTicks(ticks: number): void {
    assert(Number.isSafeInteger(ticks) && ticks > 0, `an election after ${ticks} ticks`)
    this.#machine.randomizedElectionTicks = ticks
  }

  status(): Status {
    return computeStatus(this.#machine)
  }

  /**
   * Returns the term of an entry, or undefined if it is compacted or does not exist. Meant for checkers and operators.
   */
  logTerm(index: LogIndex): number | undefined {
    return this.#machine.log.term(index)
  }

  /** All entries that can still be read, durable or not. */
  logEntries(): readonly Entry[] {
    const { log } = this.#machine
    return log.entriesFrom(log.firstIndex(), Number.POSITIVE_INFINITY) ?? []
  }

  #local<T extends Message['type']>(type: T): { type: T; from: NodeId; to: NodeId; term: number } {
    return { type, from: this.#machine.id, to: this.#machine.id, term: 0 }
  }

  #propose(entries: readonly ProposedEntry[]): ProposeOutcome {
    return step(this.#machine, { type: 'MsgProp', from: this.id, to: this.id, term: 0, entries }) as ProposeOutcome
  }
}
