import {
  type ConfState,
  decodeCommand,
  type KeyValueEntry,
  KeyValueMachine,
  type KeyValueOptions,
  type KeyValueResult,
  type LogIndex,
  MalformedBytes,
} from '../index.ts'

/**
 * The state that a group replicates. It must be deterministic: equal entries give equal states and results on every
 * node. It must also be synchronous, so its data has to be in memory or in a synchronous store.
 */
export interface StateMachine<R> {
  /**
   * The applied index and configuration that the state machine restored from its own storage. They must be stored
   * atomically with the data (rule D6). If undefined, the machine starts empty and is restored from the newest
   * snapshot.
   */
  readonly recovered: { readonly applied: LogIndex; readonly conf: ConfState } | undefined
  /**
   * Validates data before it is proposed, and returns the problem or undefined. Every node must apply each log entry,
   * so unreadable data would stop all nodes.
   */
  faultOf?(data: Uint8Array): string | undefined
  /** Applies an entry. Entries arrive in order and without gaps. Empty data is a new leader's no-op. */
  apply(index: LogIndex, data: Uint8Array): R
  /** Applies a membership change entry. */
  applyConf(index: LogIndex, conf: ConfState): void
  /** Captures the current state as bytes. The result may be consumed later, and later entries must not affect it. */
  capture(): Iterable<Uint8Array>
  /** Replaces the whole state with a snapshot from `capture`. If it rejects, the state machine is not used again. */
  restore(content: AsyncIterable<Uint8Array>): Promise<void>
}

/** Adapts the replicated key-value map to the `StateMachine` interface. */
export class KeyValueStateMachine implements StateMachine<KeyValueResult> {
  recovered: StateMachine<KeyValueResult>['recovered']
  readonly map: KeyValueMachine

  constructor(options: KeyValueOptions = {}) {
    this.map = new KeyValueMachine(options)
  }

  /** A shorthand for the most common read. */
  get(key: string): KeyValueEntry | undefined {
    return this.map.get(key)
  }

  faultOf(data: Uint8Array): string | undefined {
    try {
      decodeCommand(data)
      return undefined
    } catch (error) {
      if (error instanceof MalformedBytes) return error.message
      throw error
    }
  }

  apply(index: LogIndex, data: Uint8Array): KeyValueResult {
    return this.map.apply(index, data)?.result ?? { kind: 'nothing' }
  }

  applyConf(index: LogIndex): void {
    this.map.skip(index)
  }

  capture(): Iterable<Uint8Array> {
    return this.map.capture()
  }

  restore(content: AsyncIterable<Uint8Array>): Promise<void> {
    return this.map.restoreFrom(content)
  }
}
