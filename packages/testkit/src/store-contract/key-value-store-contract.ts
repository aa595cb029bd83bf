import type { KeyValueStore } from '@waiter/store'
import { concurrencyCases } from './concurrency-cases.ts'
import type { ContractSubject } from './contract-case.ts'
import { readAndWriteCases } from './read-and-write-cases.ts'
import { watchCases } from './watch-cases.ts'

/** One case of the contract. `run` rejects with an `AssertionError` if the store violates it. */
export interface ContractCase {
  readonly name: string
  run(): Promise<void>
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
