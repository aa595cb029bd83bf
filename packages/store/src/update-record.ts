import { WaiterError } from '@waiter/base'
import type { Key, KeyValueStore } from './key-value-store.ts'
import type { StoreMirror } from './store-mirror.ts'

/** An update fails after this many compare-and-set conflicts. Writes of one record rarely conflict. */
const CONFLICTS_MAX = 10

export interface RecordUpdate {
  readonly store: KeyValueStore
  /** The local mirror of `prefix`, which is updated immediately after the write. */
  readonly mirror: Pick<StoreMirror<unknown>, 'learn'>
  readonly prefix: Key
  readonly name: string
  /** Returns the new text, or undefined to delete the record. It is called again after a conflicting write. */
  readonly update: (stored: string | undefined) => string | undefined
  /** The error to report after too many conflicts. */
  readonly busy: { readonly code: WaiterError['code']; readonly message: string }
}

/**
 * Updates one record with compare-and-set. Nothing is written if the text does not change.
 *
 * @throws WaiterError `busy` (503) after too many conflicts
 */
export async function updateRecord({ store, mirror, prefix, name, update, busy }: RecordUpdate): Promise<void> {
  const key = prefix + name
  for (let attempt = 0; attempt < CONFLICTS_MAX; attempt++) {
    const entry = await store.get(key)
    const text = update(entry?.value)
    if (text === entry?.value) return
    const outcome = await store.compareAndSet(key, entry?.version ?? 0, text)
    if (outcome.kind !== 'written') continue
    mirror.learn(name, text, outcome.version)
    return
  }
  throw new WaiterError(busy.message, { code: busy.code, status: 503, retryable: true })
}
