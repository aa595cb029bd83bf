// The table of token keys. Every list of keys is derived from it: key-entry.ts explains what an entry can say.
import type { KeyEntry, ParameterEntry } from './key-entry.ts'
import { METADATA_ENTRIES } from './metadata-entries.ts'
import { PARAMETER_ENTRIES } from './parameter-entries.ts'
import type { PodFieldsConfig } from './pods/pod-checks.ts'
import { SYSTEM_ENTRIES, type SystemEntry } from './system-entries.ts'

/** The entry of a key that users set, with its name. */
export interface TokenKey<Name extends string = string> extends ParameterEntry {
  readonly name: Name
  /** True for service parameters, and false for token metadata. */
  readonly makesVersion: boolean
  /** Without `config`, the check accepts every value that some cluster may allow. */
  readonly check: KeyEntry['check'] & ((value: unknown, name: string, config?: PodFieldsConfig) => string | undefined)
}

export type ParameterName = keyof typeof PARAMETER_ENTRIES

/** All service parameters, in the order in which they are hashed into a service id. */
export const PARAMETERS: readonly TokenKey<ParameterName>[] = listKeys(PARAMETER_ENTRIES, true)

/** The token metadata that users set. */
export const USER_METADATA: readonly TokenKey[] = listKeys(METADATA_ENTRIES, false)

/** All keys that users set, sorted by name. */
export const TOKEN_KEYS: readonly TokenKey[] = [...PARAMETERS, ...USER_METADATA].sort(byName)

/** The token metadata that only Waiter or an administrator sets. */
export const SYSTEM_KEYS: readonly (SystemEntry & { readonly name: string })[] = Object.entries(SYSTEM_ENTRIES).map(
  ([name, entry]) => ({ name, ...entry }),
)

const keyByName: ReadonlyMap<string, TokenKey> = new Map(TOKEN_KEYS.map(key => [key.name, key]))

/** Returns the entry of a key that users set, or undefined if there is no such key. */
export function findKey(name: string): TokenKey | undefined {
  return keyByName.get(name)
}

/** Returns the defaults of those keys that have one. */
export function defaultsOf(keys: readonly TokenKey[]): Readonly<Record<string, unknown>> {
  return Object.fromEntries(keys.filter(key => key.default !== undefined).map(key => [key.name, key.default]))
}

export function byName(one: { readonly name: string }, other: { readonly name: string }): number {
  return one.name < other.name ? -1 : 1
}

function listKeys<Name extends string>(entries: Record<Name, ParameterEntry>, makesVersion: boolean): TokenKey<Name>[] {
  return (Object.keys(entries) as Name[]).map(name => ({ name, makesVersion, ...entries[name] }))
}
