import { WaiterError } from '@waiter/base'
import type { KeyValueStore, StoreMirror } from '@waiter/store/port'

const CONFLICTS_MAX = 10

export interface RecordChange<T> {
  readonly store: KeyValueStore
  /** The local mirror, which is updated immediately after the write. */
  readonly mirror: StoreMirror<T>
  readonly prefix: string
  readonly name: string
  /** Returns the new value, or undefined to delete it. It is called again after a conflicting write. */
  readonly change: (stored: T | undefined) => T | undefined
}

/**
 * Changes one JSON record of the store.
 *
 * @throws WaiterError WTR_RECORD_BUSY (503) when others write it all the time
 */
export async function changeRecord<T>({ store, mirror, prefix, name, change }: RecordChange<T>): Promise<void> {
  const key = prefix + name
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const entry = await store.get(key)
    const changed = change(entry === undefined ? undefined : (JSON.parse(entry.value) as T))
    const text = changed === undefined ? undefined : JSON.stringify(changed)
    if (text === entry?.value) return
    const outcome = await store.compareAndSet(key, entry?.version ?? 0, text)
    if (outcome.kind !== 'written') continue
    mirror.learn(name, text, outcome.version)
    return
  }
  throw new WaiterError(`could not change ${key} in the store: others write it all the time`, {
    code: 'WTR_RECORD_BUSY',
    status: 503,
    retryable: true,
  })
}
