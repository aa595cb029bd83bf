import type { KeyValueStore } from '@waiter/store'
import { unlessLate } from '../../unless-late.ts'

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
  const reading = store.get(key).then(entry => ({ text: entry?.value, isConfirmed: true }))
  const confirmed = await unlessLate(reading, CONFIRM_MS, () => undefined).catch(() => undefined)
  return confirmed ?? { text: peek(key), isConfirmed: false }
}
