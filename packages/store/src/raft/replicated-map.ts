import type { KeyValueChange, KeyValueResult, LogIndex } from 'raft-ts'
import { KeyValueStateMachine } from 'raft-ts/node'
import { createStoreState, type StateChange, type StoreState } from '../store-state.ts'
import type { WatchLimits } from '../watch-hub.ts'

/**
 * Extends the Raft key-value state machine with a sorted copy of the entries and with watchers. Watchers are notified
 * when a change is applied on this node.
 */
export class ReplicatedMap extends KeyValueStateMachine {
  readonly state: StoreState

  constructor(options: { readonly watchLimits?: Partial<WatchLimits> } = {}) {
    // Keep only one recent change in the base class, because this store's watchers are served from `state` instead.
    super({ limits: { maxRecentChanges: 1 } })
    this.state = createStoreState({ watchLimits: options.watchLimits ?? {} })
  }

  override apply(index: LogIndex, data: Uint8Array): KeyValueResult {
    const applied = this.map.apply(index, data)
    for (const change of applied?.changes ?? [applied?.change])
      if (change !== undefined) this.state.apply(toStateChange(change))
    return applied?.result ?? { kind: 'nothing' }
  }

  override async restore(content: AsyncIterable<Uint8Array>): Promise<void> {
    await super.restore(content)
    this.state.replace(this.map.list(''), this.map.version)
  }
}

function toStateChange(change: KeyValueChange): StateChange {
  if (change.kind === 'delete') return change
  const { key, value, version } = change
  return { kind: 'put', entry: { key, value, version } }
}
