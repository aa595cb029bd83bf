import { setTimeout as delay } from 'node:timers/promises'
import type { KeyValueStore } from '@waiter/store'

/** How long a start waits for the leader to confirm a read, before it uses this node's copy of the store. */
const CONFIRM_MS = 1_000

export interface StoreWithCopy {
  readonly store: Pick<KeyValueStore, 'get'>
  /** Reads a value from this node's copy of the store, which may lag behind the leader's. */
  readonly peek: (key: string) => string | undefined
}

/** Reads a record for a start. Hosts restart failed instances even without a leader, so this falls back to the copy. */
export async function readConfirmed(
  { store, peek }: StoreWithCopy,
  key: string,
): Promise<{ readonly text: string | undefined; readonly isConfirmed: boolean }> {
  const done = new AbortController()
  const confirmed = await Promise.race([
    store.get(key).then(entry => ({ text: entry?.value, isConfirmed: true })),
    delay(CONFIRM_MS, undefined, { signal: done.signal }),
  ]).catch(() => undefined)
  done.abort()
  return confirmed ?? { text: peek(key), isConfirmed: false }
}
