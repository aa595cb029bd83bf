export interface StoreEntry {
  readonly key: string
  readonly value: string
  readonly version: number
}

export type StoreOutcome =
  | { readonly kind: 'written'; readonly version: number }
  | { readonly kind: 'conflict'; readonly current: StoreEntry | undefined }

/** The cluster's Raft store, as the leader of one term sees it. It refuses every write once that term has ended. */
export interface LeaderStore {
  get(key: string): Promise<StoreEntry | undefined>
  list(prefix: string): AsyncIterable<StoreEntry>
  compareAndSet(key: string, expected: number, value: string | undefined): Promise<StoreOutcome>
}
