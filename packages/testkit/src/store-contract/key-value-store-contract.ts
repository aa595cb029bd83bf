import type { KeyValueStore } from '@waiter/store'
import { concurrencyCases } from './concurrency-cases.ts'
import { readAndWriteCases } from './read-and-write-cases.ts'
import { watchCases } from './watch-cases.ts'

/** The hooks through which the suite creates the store under test. */
export interface ContractSubject {
  /** Creates an empty store whose watch queues hold `watchQueueChangesMax` changes. The suite closes it. */
  create(): Promise<KeyValueStore>
  /** Closes the store and reopens the same data. Omit it for a store that does not persist data. */
  reopen?(store: KeyValueStore): Promise<KeyValueStore>
  /** The capacity of a watch queue. Keep it small, so that a few writes make a watcher lag. */
  readonly watchQueueChangesMax: number
}

/** One case of the contract. `run` rejects with an `AssertionError` if the store violates it. */
export interface ContractCase {
  readonly name: string
  run(): Promise<void>
}

/** The definition of a test case, before it is bound to a store. */
export interface CaseBody {
  readonly name: string
  readonly needsReopen?: boolean
  run(store: KeyValueStore, subject: ContractSubject): Promise<KeyValueStore | undefined>
}

/** Returns all cases of the contract. Each uses its own store. */
export function keyValueStoreContract(subject: ContractSubject): readonly ContractCase[] {
  return [...readAndWriteCases, ...concurrencyCases, ...watchCases]
    .filter(({ needsReopen }) => needsReopen !== true || subject.reopen !== undefined)
    .map(({ name, run }) => ({
      name,
      run: async () => {
        const store = await subject.create()
        let last: KeyValueStore | undefined
        try {
          last = await run(store, subject)
        } finally {
          await (last ?? store).close()
        }
      },
    }))
}
