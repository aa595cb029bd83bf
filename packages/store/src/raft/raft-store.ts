import { setImmediate as nextTurn } from 'node:timers/promises'
import { assert, type Logger, type Term } from '@waiter/base'
import { encodeCommand, type KeyValueResult, type NodeId, type SessionId } from 'raft-ts'
import { RaftNode, RaftNodeError, type RaftNodeLimits, type RaftNodeOptions } from 'raft-ts/node'
import { ENTRIES_PER_TURN } from '../digests.ts'
import { storeUnavailable } from '../errors.ts'
import type {
  Key,
  KeyValueStore,
  OnceOutcome,
  Outcome,
  Summarize,
  Version,
  Write,
  WriteId,
  WriteSessions,
} from '../key-value-store.ts'
import { bytesOf, checkKey, checkValue, checkWrites, VALUE_BYTES_MAX } from '../limits.ts'
import { unpackEntry } from '../packed-entries.ts'
import type { WatchLimits } from '../watch-hub.ts'
import type { CheckpointFile } from './checkpoint-file.ts'
import { Checkpoints } from './checkpoints.ts'
import { createLeaderWait, type LeaderWait } from './leader-wait.ts'
import { type ProposeOutcome, proposeHere } from './propose.ts'
import { ReplicatedMap } from './replicated-map.ts'
import { WriteSession } from './write-session.ts'

/** How long a call waits for a leader. It covers an election, and is below the caller's own timeout. */
const PATIENCE_MS = 3_000
/** The timeout of one attempt. A leader that has lost its quorum does not respond. */
const ATTEMPT_MS = 1_000
/**
 * The total timeout and the timeout per attempt for writing a large Raft log entry, which needs longer to reach the
 * disks of a quorum.
 */
const LARGE_PATIENCE_MS = 30_000
const LARGE_ATTEMPT_MS = 10_000
/** The delay before a retry, unless leadership changes sooner. */
const RETRY_MS = 50
/**
 * How long a new watch waits for the Raft leader to confirm that this node's data is up to date. After that, the watch
 * starts from the local data, which may be stale.
 */
const WATCH_BARRIER_MS = 1_000

/**
 * Snapshots are taken early, because the log is held in memory and replayed at startup. Members take them after different
 * numbers of entries, because a large snapshot keeps a core and the disk busy for seconds.
 */
function limitsOfNode(id: NodeId): Partial<RaftNodeLimits> {
  return { snapshotEveryEntries: 20_000 - (id % 5) * 1_000, snapshotEveryBytes: 2 ** 20, trailingEntries: 2_000 }
}

export interface RaftStoreOptions
  extends Pick<
    RaftNodeOptions<KeyValueResult>,
    'id' | 'storage' | 'transport' | 'bootstrap' | 'bootstrapTerm' | 'raft' | 'ticker' | 'limits' | 'onEvent'
  > {
  /** Forwards a command to the leader on another node. Rejects only if the command could not be sent. */
  readonly forward: (leader: NodeId, command: Uint8Array, timeoutMs: number) => Promise<ProposeOutcome>
  readonly watchLimits?: Partial<WatchLimits>
  readonly summarize?: Summarize
  /** Where a large store caches its state for the next start. */
  readonly checkpoint?: CheckpointFile
  readonly patienceMs?: number
  readonly log: Logger
}

/** One member's handle on the replicated store. It also exposes the member's Raft node. */
export interface RaftStore extends KeyValueStore, WriteSessions {
  readonly node: RaftNode<KeyValueResult>
  /** The number of entries in this node's copy of the store. */
  readonly size: number
  /** Reads a value from this node's copy of the store. That needs no leader, but the value may be outdated. */
  peek(key: Key): string | undefined
  /** Lists the entries under a prefix in the same way. */
  peekAll(prefix: Key): Iterable<{ readonly key: Key; readonly value: string }>
  /** Proposes a command that another member has forwarded. This node must be the leader. */
  propose(command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome>
  /**
   * Like `compareAndSet`, for writes that only the leader of this term may make. They are never forwarded to a later
   * leader.
   *
   * @throws {WaiterError} `WTR_STORE_UNAVAILABLE` also when this node does not lead in that term any more
   */
  compareAndSetAsLeader(term: Term, write: Write): Promise<Outcome>
}

/** The options for submitting a command. */
interface Submission {
  readonly isLarge?: boolean
  /** If set, the command is not forwarded, and is only proposed while this node leads in this term. */
  readonly term?: Term | undefined
}

/**
 * A store that a Raft group replicates. Every member serves all calls. Writes are forwarded to the leader and applied
 * once, even after retries. Reads are linearizable. Watches deliver the changes that this node applies.
 *
 * Without a majority, reads and writes fail with `WTR_STORE_UNAVAILABLE` after a few seconds. Watches continue with
 * local data.
 *
 * @throws {RaftNodeError} `RAFT_LOG_CORRUPT`, `RAFT_LOG_IN_USE` or `RAFT_LOG_FAILED`
 */
export async function openRaftStore(options: RaftStoreOptions): Promise<RaftStore> {
  const { forward, watchLimits, summarize, checkpoint: file, patienceMs, log, limits, ...rest } = options
  const machine = new ReplicatedMap({ watchLimits, summarize })
  const checkpoints = file && new Checkpoints({ file, machine, storage: options.storage, log })
  await checkpoints?.load()
  const node = await RaftNode.start({ ...rest, machine, limits: { ...limitsOfNode(options.id), ...limits } })
  await checkpoints?.follow(node)
  return new Member({ node, machine, checkpoints, forward, patienceMs: patienceMs ?? PATIENCE_MS, log })
}

interface Parts {
  readonly node: RaftNode<KeyValueResult>
  readonly machine: ReplicatedMap
  readonly checkpoints: Checkpoints | undefined
  readonly forward: RaftStoreOptions['forward']
  readonly patienceMs: number
  readonly log: Logger
}

class Member implements RaftStore {
  readonly node: RaftNode<KeyValueResult>
  readonly #parts: Parts
  readonly #leaders: LeaderWait
  readonly #session = new WriteSession({ open: () => this.openSession() })
  #closing: Promise<void> | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.node = parts.node
    this.#leaders = createLeaderWait(parts.node)
  }

  async get(key: Key): ReturnType<KeyValueStore['get']> {
    await this.#barrier(this.#parts.patienceMs)
    const entry = this.#parts.machine.state.get(key)
    return entry && unpackEntry(entry)
  }

  get size(): number {
    return this.#parts.machine.state.size()
  }

  peek(key: Key): string | undefined {
    return this.#parts.machine.state.get(key)?.value
  }

  peekAll(prefix: Key): Iterable<{ readonly key: Key; readonly value: string }> {
    return this.#parts.machine.state.list(prefix)
  }

  async compareAndSet(key: Key, expected: Version, value: string | undefined): Promise<Outcome> {
    return await this.#write({ key, expected, value })
  }

  async compareAndSetAsLeader(term: Term, write: Write): Promise<Outcome> {
    return await this.#write(write, { term })
  }

  async #write(write: Write, how?: Submission): Promise<Outcome> {
    this.#checkOpen()
    return await this.#inSession(id => this.compareAndSetOnce(write, id, how))
  }

  async compareAndSetAll(writes: readonly Write[]): Promise<Outcome> {
    this.#checkOpen()
    checkWrites(writes)
    const isLarge = bytesOf(writes) > VALUE_BYTES_MAX
    return await this.#inSession(id => this.#once(encodeCommand({ kind: 'writeAll', ...id, writes }), { isLarge }))
  }

  async *list(prefix: Key): ReturnType<KeyValueStore['list']> {
    await this.#barrier(this.#parts.patienceMs)
    let count = 0
    for (const entry of this.#parts.machine.state.list(prefix)) {
      yield unpackEntry(entry)
      if (++count % ENTRIES_PER_TURN === 0) await nextTurn()
    }
  }

  async *watch(
    prefix: Key,
    signal: AbortSignal,
    known?: readonly number[],
    takesBulk?: boolean,
  ): ReturnType<KeyValueStore['watch']> {
    this.#checkOpen()
    if (signal.aborted) return
    try {
      await this.#barrier(WATCH_BARRIER_MS)
    } catch (error) {
      this.#checkOpen()
      this.#parts.log.warn({ err: error, prefix }, 'no leader confirmed the read; starting the watch from local data')
    }
    yield* this.#parts.machine.state.watch(prefix, signal, known, takesBulk)
  }

  close(): Promise<void> {
    this.#closing ??= (async () => {
      this.#parts.machine.state.endWatches()
      this.#leaders.end()
      // The checkpoint comes first, because the node holds the lock of the directory.
      if (this.#parts.checkpoints !== undefined) await this.#parts.checkpoints.close()
      await this.node.stop()
    })()
    return this.#closing
  }

  async propose(command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome> {
    this.#checkOpen()
    return await proposeHere(this.node, command, timeoutMs)
  }

  #checkOpen(): void {
    if (this.#closing !== undefined) throw storeUnavailable('The store is closed.')
  }

  async openSession(): Promise<SessionId> {
    this.#checkOpen()
    const { result } = await this.#submit(encodeCommand({ kind: 'openSession' }))
    assert(result.kind === 'opened', `opening a session came to ${result.kind}`)
    return result.session
  }

  async compareAndSetOnce(write: Write, id: WriteId, how?: Submission): Promise<OnceOutcome> {
    this.#checkOpen()
    checkKey(write.key)
    if (write.value !== undefined) checkValue(write.value)
    return await this.#once(encodeCommand({ kind: 'write', ...id, ...write }), how)
  }

  async #once(command: Uint8Array, how?: Submission): Promise<OnceOutcome> {
    const { result, isRetried } = await this.#submit(command, how)
    if (result.kind === 'written') return { kind: 'written', version: result.version }
    if (result.kind === 'conflict') return { kind: 'conflict', current: result.current }
    assert(result.kind === 'refused', `a write came to ${result.kind}`)
    // Raft has evicted this client session, along with the results that it kept to detect duplicate writes. So if this
    // was a retry, an earlier attempt may have been applied.
    return { kind: 'refused', mayHaveHappened: isRetried }
  }

  #inSession(send: (id: WriteId) => Promise<OnceOutcome>): Promise<Outcome> {
    return this.#session.write((session, sequence) =>
      send({ session, sequence, firstPending: this.#session.firstPending }),
    )
  }

  /** Sends a command to the current leader until it is applied. Sessions ensure that it is applied once. */
  async #submit(
    command: Uint8Array,
    { isLarge = false, term }: Submission = {},
  ): Promise<{ result: KeyValueResult; isRetried: boolean }> {
    const giveUpAtMs = performance.now() + (isLarge ? LARGE_PATIENCE_MS : this.#parts.patienceMs)
    const attemptMs = isLarge ? LARGE_ATTEMPT_MS : ATTEMPT_MS
    let mayHaveHappened = false
    for (;;) {
      if (term !== undefined) this.#checkLeads(term)
      const leftMs = giveUpAtMs - performance.now()
      const outcome = await this.#attempt(command, Math.min(attemptMs, Math.max(leftMs, 1)))
      if (outcome.kind === 'applied') return { result: outcome.result, isRetried: mayHaveHappened }
      mayHaveHappened ||= outcome.mayHaveHappened
      this.#checkOpen()
      if (giveUpAtMs - performance.now() <= RETRY_MS) throw this.#noMajority(mayHaveHappened, outcome.why)
      await this.#leaders.change(RETRY_MS)
    }
  }

  #checkLeads(term: Term): void {
    if (this.node.role === 'leader' && this.node.status().hardState.term === term) return
    throw storeUnavailable(`This control node does not lead in term ${term} any more.`)
  }

  async #attempt(command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome> {
    const { leader, id } = this.node
    if (leader === 0) return { kind: 'failed', mayHaveHappened: false, leader: 0, why: 'no leader is known' }
    if (leader === id) return await proposeHere(this.node, command, timeoutMs)
    return await this.#forward(leader, command, timeoutMs)
  }

  /**
   * Forwards a command to the leader. Gives up as soon as another leader is known, because a partitioned one never
   * responds.
   */
  async #forward(leader: NodeId, command: Uint8Array, timeoutMs: number): Promise<ProposeOutcome> {
    const { promise: outdated, resolve } = Promise.withResolvers<ProposeOutcome>()
    const stopListening = this.#leaders.onChange(() => {
      if (this.node.leader === leader || this.node.leader === 0) return
      resolve({ kind: 'failed', mayHaveHappened: true, leader: this.node.leader, why: 'another node leads by now' })
    })
    try {
      return await Promise.race([this.#parts.forward(leader, command, timeoutMs), outdated])
    } finally {
      stopListening()
    }
  }

  /** Resolves when this node has applied everything that was committed at the time of the call. */
  async #barrier(patienceMs: number): Promise<void> {
    this.#checkOpen()
    const giveUpAtMs = performance.now() + patienceMs
    for (;;) {
      // If the leader changes, abort the read and retry it with the new leader immediately.
      const isOutdated = new AbortController()
      const stopListening = this.#leaders.onChange(() => isOutdated.abort())
      try {
        await this.node.read({ timeoutMs: Math.min(ATTEMPT_MS, patienceMs), signal: isOutdated.signal })
        return
      } catch (error) {
        this.#checkOpen()
        if (!(error instanceof RaftNodeError)) throw error
        if (giveUpAtMs - performance.now() <= RETRY_MS) throw this.#noMajority(false, error.message)
        if (isOutdated.signal.aborted && this.node.leader !== 0) continue
      } finally {
        stopListening()
      }
      await this.#leaders.change(RETRY_MS)
    }
  }

  #noMajority(mayHaveHappened: boolean, why: string): Error {
    const { voters } = this.node.conf
    const needed = Math.floor(voters.length / 2) + 1
    const members =
      voters.length === 1
        ? 'The control node does not answer'
        : `${needed} of the ${voters.length} control nodes must answer, and they do not`
    return storeUnavailable(
      `${members}: tokens and services cannot be changed now, requests are served as before. Try again shortly. ` +
        `(${mayHaveHappened ? 'This write may still take effect: ' : ''}${why})`,
    )
  }
}
