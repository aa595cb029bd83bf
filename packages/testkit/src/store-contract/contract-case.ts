import type { KeyValueStore } from '@waiter/store'

/** The hooks through which the suite creates the store under test. */
export interface ContractSubject {
  /** Creates an empty store whose watch queues hold `watchQueueChangesMax` changes. The suite closes it. */
  create(): Promise<KeyValueStore>
  /** Closes the store and reopens the same data. Omit it for a store that does not persist data. */
  reopen?(store: KeyValueStore): Promise<KeyValueStore>
  /** The capacity of a watch queue. Keep it small, so that a few writes make a watcher lag. */
  readonly watchQueueChangesMax: number
}

/** The definition of a test case, before it is bound to a store. */
export interface CaseBody {
  readonly name: string
  readonly needsReopen?: boolean
  run(store: KeyValueStore, subject: ContractSubject): Promise<KeyValueStore | undefined>
}
