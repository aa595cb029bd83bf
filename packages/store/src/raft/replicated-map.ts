import type { KeyValueChange, KeyValueResult, LogIndex } from 'raft-ts'
import { KeyValueStateMachine } from 'raft-ts/node'
import { createBufferSweeper } from '../buffer-sweeper.ts'
import { createEntryPacker, unpackEntry } from '../packed-entries.ts'
import { createStoreState, type StateChange, type StoreState } from '../store-state.ts'
import type { WatchLimits } from '../watch-hub.ts'

/**
 * Extends the Raft key-value state machine with a sorted index of the entries and with watchers. Watchers are notified
 * when a change is applied on this node.
 */
export class ReplicatedMap extends KeyValueStateMachine {
  readonly state: StoreState

  constructor(options: { readonly watchLimits?: Partial<WatchLimits> } = {}) {
    // Keep only one recent change in the base class, because this store's watchers are served from `state` instead.
    super({ limits: { maxRecentChanges: 1 }, packEntry: createEntryPacker() })
    this.state = createStoreState({ watchLimits: options.watchLimits ?? {} })
  }

  override apply(index: LogIndex, data: Uint8Array): KeyValueResult {
    const applied = this.map.apply(index, data)
    for (const change of applied?.changes ?? [applied?.change])
      if (change !== undefined) this.state.apply(this.#toStateChange(change))
    if (applied?.result.kind === 'conflict' && applied.result.current !== undefined)
      return { kind: 'conflict', current: unpackEntry(applied.result.current) }
    return applied?.result ?? { kind: 'nothing' }
  }

  override capture(): Iterable<Uint8Array> {
    return sweepWritten(super.capture())
  }

  override async restore(content: AsyncIterable<Uint8Array>): Promise<void> {
    await super.restore(sweepRead(content))
    this.state.replace(this.map.list(''), this.map.version)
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
function* sweepWritten(pieces: Iterable<Uint8Array>): Generator<Uint8Array> {
  const sweep = createBufferSweeper()
  for (const piece of pieces) {
    yield piece
    sweep(piece.length)
  }
}

async function* sweepRead(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const sweep = createBufferSweeper()
  for await (const piece of pieces) {
    yield piece
    sweep(piece.length)
  }
}
