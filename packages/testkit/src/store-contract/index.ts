/**
 * The contract tests of `KeyValueStore`, independent of any test runner. Each implementation's test runs all cases:
 *
 * @example for (const { name, run } of keyValueStoreContract({ create })) t.test(name, t => t.resolves(run()))
 */

export type { ContractSubject } from './contract-case.ts'
export { type ContractCase, keyValueStoreContract } from './key-value-store-contract.ts'
