import type { KeyValueChange, KeyValueResult, LogIndex } from 'raft-ts'
import { KeyValueStateMachine, type SnapshotId } from 'raft-ts/node'
import { createBufferSweeper } from '../buffer-sweeper.ts'
import type { Summarize } from '../key-value-store.ts'
import { EntryPacker, unpackEntry } from '../packed-entries.ts'
import { createStoreState, type StateChange, type StoreState } from '../store-state.ts'
import type { WatchLimits } from '../watch-hub.ts'
import type { Checkpoint } from './checkpoint-file.ts'

export interface ReplicatedMapOptions {
  readonly watchLimits?: Partial<WatchLimits> | undefined
  readonly summarize?: Summarize | undefined
}

/**
 * Extends the Raft key-value state machine with a sorted index of the entries and with watchers. Watchers are notified
 * when a change is applied on this node.
 */
export class ReplicatedMap extends KeyValueStateMachine {
  readonly state: StoreState
  readonly packer: EntryPacker
  /** Called with the size of each log entry and each piece of a snapshot that the next start would have to read. */
  onReplayBytes: (bytes: number) => void = () => undefined

  constructor({ watchLimits, summarize }: ReplicatedMapOptions = {}) {
    const packer = new EntryPacker(summarize)
    // The map keeps only one recent change, because this store's watchers are served from `state` instead.
    super({ limits: { maxRecentChanges: 1 }, packEntry: one => packer.pack(one) })
    this.packer = packer
    this.state = createStoreState(watchLimits)
  }

  override apply(index: LogIndex, data: Uint8Array): KeyValueResult {
    this.onReplayBytes(data.length)
    const applied = this.map.apply(index, data)
    for (const change of applied?.changes ?? [applied?.change])
      if (change !== undefined) this.state.apply(this.#toStateChange(change))
    if (applied?.result.kind === 'conflict' && applied.result.current !== undefined)
      return { kind: 'conflict', current: unpackEntry(applied.result.current) }
    return applied?.result ?? { kind: 'nothing' }
  }

  override capture(): Iterable<Uint8Array> {
    return sweepWritten(this.map.capture(), this.onReplayBytes)
  }

  override async restore(content: AsyncIterable<Uint8Array>): Promise<void> {
    await this.map.restoreFrom(sweepRead(content, this.onReplayBytes))
    this.state.replace(this.map.list(''), this.map.version)
  }

  checkpoint(id: SnapshotId): Checkpoint {
    return { id, rest: Buffer.concat([...this.map.captureWithoutEntries()]), entries: this.state.list('') }
  }

  /** Takes the state of a checkpoint. Call it before the Raft node starts. */
  recover({ id, rest, entries }: Checkpoint): void {
    this.map.restore(rest, entries)
    this.state.replace(entries, this.map.version)
    this.recovered = { applied: id.index, conf: id.conf }
  }

  /** Shares the map's entry, unless the same command has written the key again. */
  #toStateChange(change: KeyValueChange): StateChange {
    if (change.kind === 'delete') return change
    const { key, value, version } = change
    const kept = this.map.get(key)
    return { kind: 'put', entry: kept?.version === version ? kept : { key, value, version } }
  }
}

/** Dead buffers would make V8 collect the whole heap again and again, and a large leader would miss its heartbeats. */
function* sweepWritten(pieces: Iterable<Uint8Array>, count: (bytes: number) => void): Generator<Uint8Array> {
  const sweep = createBufferSweeper()
  for (const piece of pieces) {
    yield piece
    count(piece.length)
    sweep(piece.length)
  }
}

async function* sweepRead(
  pieces: AsyncIterable<Uint8Array>,
  count: (bytes: number) => void,
): AsyncGenerator<Uint8Array> {
  const sweep = createBufferSweeper()
  for await (const piece of pieces) {
    yield piece
    count(piece.length)
    sweep(piece.length)
  }
}
