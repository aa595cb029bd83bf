import { hostKey, TOKEN_GATE_PREFIX } from '@waiter/services'
import type { KeyValueStore, Write } from '@waiter/store/port'

/**
 * Limits the recent names in a gate. Routers learn of a new token within milliseconds, so they know older ones anyway.
 */
const NAMES_MAX = 8

/**
 * A record that every creation of a token for one host name must change together with the token. So only one succeeds
 * at a time, and the next one sees its result even if watches lag.
 */
export interface NameGate {
  /** Tokens that were created for this host lately, by any owner. */
  readonly names: readonly string[]
  /** Returns the gate update to write together with the token, or undefined if none is needed. */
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
