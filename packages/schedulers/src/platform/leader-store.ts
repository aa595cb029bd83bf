export interface StoreEntry {
  readonly key: string
  readonly value: string
  readonly version: number
}

/** The cluster's store, as schedulers use it. It refuses the writes of a deposed leader. */
export interface LeaderStore {
  list(prefix: string): AsyncIterable<StoreEntry>
  compareAndSet(
    key: string,
    expected: number,
    value: string | undefined,
  ): Promise<{ kind: 'written'; version: number } | { kind: 'conflict'; current: StoreEntry | undefined }>
}
