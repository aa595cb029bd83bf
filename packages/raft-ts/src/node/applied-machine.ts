import { assert } from '@waiter/base'
import { payloadBytes } from '../entry-size.ts'
import {
  type ConfState,
  EMPTY_CONF,
  type Entry,
  type HardState,
  isMember,
  type LogIndex,
  type LogReader,
  NONE,
  type NodeId,
  type RawNode,
  type Snapshot,
} from '../index.ts'
import type { RaftNodeEvent, RaftNodeMetrics } from './events.ts'
import type { LogStorage } from './log-storage.ts'
import type { RaftNodeLimits } from './raft-node-options.ts'
import type { StateMachine } from './state-machine.ts'

export interface AppliedMachineOptions<R> {
  readonly storage: LogStorage
  readonly machine: StateMachine<R>
  readonly limits: Pick<RaftNodeLimits, 'snapshotEveryBytes' | 'snapshotEveryEntries' | 'trailingEntries'>
  readonly metrics: RaftNodeMetrics
  readonly tell: (event: RaftNodeEvent) => void
  /**
   * A number from 0 to 1 that differs between members, so that they do not all take large snapshots at the same time.
   */
  readonly spread: number
}

/**
 * Wraps the state machine and tracks its applied index and configuration. It starts from a snapshot or from the
 * machine's own durable state, and takes snapshots as the log grows (rules D6, D9, S6).
 */
export class AppliedMachine<R> {
  readonly #options: AppliedMachineOptions<R>
  #applied: LogIndex = 0
  #conf: ConfState = EMPTY_CONF
  #sinceSnapshot = { entries: 0, bytes: 0 }
  /** The size of the last snapshot, or 0 if none is known. */
  #snapshotBytes = 0
  #isSnapshotRunning = false
  #isSnapshotWanted = false

  constructor(options: AppliedMachineOptions<R>) {
    this.#options = options
  }

  /** The index of the last applied entry. */
  get applied(): LogIndex {
    return this.#applied
  }

  /** The configuration as of the last applied entry. */
  get conf(): ConfState {
    return this.#conf
  }

  /** Reads the durable log, but reports the state machine's configuration, which may be newer than the snapshot's. */
  get reader(): LogReader {
    const { reader } = this.#options.storage
    const conf = this.#conf
    return {
      initialState: () => ({ hardState: reader.initialState().hardState, conf }),
      firstIndex: () => reader.firstIndex(),
      lastIndex: () => reader.lastIndex(),
      term: index => reader.term(index),
      entries: (from, to, maxBytes) => reader.entries(from, to, maxBytes),
      snapshot: () => reader.snapshot(),
    }
  }

  /**
   * Bootstraps a new group with an identical snapshot at index 1 on each initial member. Members that join later learn
   * the initial configuration from that snapshot.
   */
  async bootstrap(members: readonly NodeId[] | undefined, term: number): Promise<void> {
    const { storage, machine } = this.#options
    const { hardState } = storage.reader.initialState()
    const isEmpty = storage.snapshot === undefined && storage.reader.lastIndex() === 0
    if (members === undefined || !isEmpty || hardState.term > 0) return
    const conf = { ...EMPTY_CONF, voters: [...members].sort((a, b) => a - b) }
    machine.applyConf(1, conf)
    await storage.saveSnapshot({ index: 1, term, conf }, machine.capture())
    const first: HardState = { term, vote: NONE, commit: 1 }
    await storage.write({ hardState: first, snapshot: undefined, entries: [] })
  }

  /** Restores the state after a start. */
  async recover(): Promise<void> {
    const { storage, machine } = this.#options
    const { snapshot } = storage
    const { recovered } = machine
    if (recovered !== undefined && recovered.applied >= (snapshot?.index ?? 0)) {
      this.#applied = recovered.applied
      this.#conf = recovered.conf
      await this.#countSkipped()
    } else if (snapshot !== undefined) await this.#restore(snapshot)
  }

  /** Counts what a replay would have counted. Otherwise each restart would put off the next snapshot. */
  async #countSkipped(): Promise<void> {
    const { storage } = this.#options
    const { snapshot, reader } = storage
    const [first, last] = [(snapshot?.index ?? 0) + 1, Math.min(this.#applied, reader.lastIndex())]
    const skipped = first > last ? [] : (reader.entries(first, last + 1, Number.POSITIVE_INFINITY) ?? [])
    this.#sinceSnapshot = { entries: skipped.length, bytes: skipped.reduce((sum, one) => sum + payloadBytes(one), 0) }
    const source = snapshot && (await storage.openSnapshot(snapshot))
    this.#snapshotBytes = source?.totalBytes ?? 0
    await source?.close()
  }

  /** Replaces the state machine's state with a received snapshot. */
  async install(snapshot: Snapshot): Promise<void> {
    await this.#restore(snapshot)
    this.#sinceSnapshot = { entries: 0, bytes: 0 }
  }

  /** @returns the state machine's result, or the new configuration */
  apply(entry: Entry, raw: RawNode): R | ConfState {
    const { machine, tell } = this.#options
    let result: R | ConfState
    if (entry.kind === 'confChange') {
      this.#conf = raw.applyConfChange(entry.change)
      machine.applyConf(entry.index, this.#conf)
      result = this.#conf
      tell({ kind: 'confApplied', index: entry.index, conf: this.#conf })
    } else result = machine.apply(entry.index, entry.data)
    this.#applied = entry.index
    this.#sinceSnapshot.entries++
    this.#sinceSnapshot.bytes += payloadBytes(entry)
    return result
  }

  get isSnapshotDue(): boolean {
    const { limits, storage, spread } = this.#options
    const { entries, bytes } = this.#sinceSnapshot
    // The byte limit is at least the size of the last snapshot, so it saves a large state less often. The entry limit
    // is fixed. Where it triggers the snapshots, their cost per write grows with the size of the state.
    const bytesMax = Math.max(limits.snapshotEveryBytes, this.#snapshotBytes * (1 + spread))
    const isLong = entries >= limits.snapshotEveryEntries || bytes >= bytesMax
    // Take a snapshot if the newest one lacks a member, because a member can only be sent a snapshot whose
    // configuration includes it (rule S6).
    const newest = storage.snapshot
    const hasNewcomer = newest !== undefined && memberIds(this.#conf).some(id => !isMember(newest.conf, id))
    if (!isLong && !hasNewcomer && !this.#isSnapshotWanted) return false
    return !this.#isSnapshotRunning && this.#applied > (newest?.index ?? 0)
  }

  /** Takes a snapshot and compacts the log, except for the trailing entries. If one is running, schedules another. */
  async takeSnapshot(): Promise<void> {
    const { storage, machine, metrics, tell } = this.#options
    const index = this.#applied
    const term = storage.reader.term(index)
    if (this.#isSnapshotRunning || term === undefined || index <= (storage.snapshot?.index ?? 0)) {
      this.#isSnapshotWanted ||= this.#isSnapshotRunning
      return
    }
    this.#isSnapshotWanted = false
    this.#isSnapshotRunning = true
    this.#sinceSnapshot = { entries: 0, bytes: 0 }
    try {
      const content = counted(machine.capture())
      await storage.saveSnapshot({ index, term, conf: this.#conf }, content)
      this.#snapshotBytes = content.bytes
      metrics.snapshotsCreated++
      tell({ kind: 'snapshotCreated', index })
      const through = this.#lastToForget(index)
      if (through < storage.reader.firstIndex()) return
      await storage.compact(through)
      tell({ kind: 'compacted', through })
    } finally {
      this.#isSnapshotRunning = false
    }
  }

  /**
   * Returns the last index to compact. Entries kept before the snapshot let a slightly lagging follower catch up
   * without it. They cost memory, so their size is limited to `snapshotEveryBytes` or a share of the snapshot's size,
   * whichever is larger.
   */
  #lastToForget(snapshotIndex: LogIndex): LogIndex {
    const { storage, limits } = this.#options
    const first = storage.reader.firstIndex()
    const from = Math.max(first, snapshotIndex + 1 - limits.trailingEntries)
    const trailing = storage.reader.entries(from, snapshotIndex + 1, Number.POSITIVE_INFINITY) ?? []
    let bytesLeft = Math.max(limits.snapshotEveryBytes, this.#snapshotBytes * TRAILING_SHARE)
    const dropped = trailing.findLastIndex(entry => {
      bytesLeft -= payloadBytes(entry)
      return bytesLeft < 0
    })
    return from + dropped
  }

  async #restore(id: Pick<Snapshot, 'index' | 'term' | 'conf'>): Promise<void> {
    const source = await this.#options.storage.openSnapshot(id)
    assert(source !== undefined, `the snapshot at ${id.index} is not there`)
    try {
      await this.#options.machine.restore(source.chunks())
    } finally {
      await source.close()
    }
    this.#snapshotBytes = source.totalBytes
    this.#applied = id.index
    this.#conf = id.conf
  }
}

/** How much log is kept before the snapshot of a large state, as a share of the state's size. */
const TRAILING_SHARE = 0.25

/** Wraps the pieces to count their bytes as they are consumed. */
function counted(content: Iterable<Uint8Array>): Iterable<Uint8Array> & { readonly bytes: number } {
  let bytes = 0
  return {
    get bytes() {
      return bytes
    },
    *[Symbol.iterator]() {
      for (const piece of content) {
        bytes += piece.length
        yield piece
      }
    },
  }
}

function memberIds(conf: ConfState): NodeId[] {
  return [...conf.voters, ...conf.votersOutgoing, ...conf.learners, ...conf.learnersNext]
}
