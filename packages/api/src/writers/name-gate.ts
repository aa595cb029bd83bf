import { hostKey, TOKEN_GATE_PREFIX } from '@waiter/services'
import type { KeyValueStore, Write } from '@waiter/store/port'

/**
 * How many recently created token names are stored per host name. Older names can be dropped, because every router
 * learns of a new token within milliseconds through its store watch.
 */
const NAMES_MAX = 8

/**
 * A store record that serializes the creation of tokens whose names match the same host name. Each creation must update
 * the record together with the token. So only one succeeds at a time, and the next creation sees the new name even if
 * its router's store watch lags.
 */
export interface NameGate {
  /** The tokens that were recently created for this host, by any owner. */
  readonly names: readonly string[]
  /**
   * Returns the update of this host name's record that must be written atomically with the token, or undefined if none
   * is needed.
   */
  passedBy(token: string, isCreated: boolean): Write | undefined
}

export async function readNameGate(store: KeyValueStore, token: string): Promise<NameGate> {
  const key = TOKEN_GATE_PREFIX + hostKey(token)
  const entry = await store.get(key)
  const names = entry === undefined ? [] : entry.value.split(',')
  return {
    names,
    passedBy: (passing, isCreated) => {
      const others = names.filter(name => name !== passing)
      const next = isCreated ? [passing, ...others].slice(0, NAMES_MAX) : others
      if (next.length === 0 && entry === undefined) return undefined
      return { key, expected: entry?.version ?? 0, value: next.length === 0 ? undefined : next.join(',') }
    },
  }
}
