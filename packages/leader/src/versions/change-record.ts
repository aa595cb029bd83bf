import { type KeyValueStore, type StoreMirror, updateRecord } from '@waiter/store/port'

export interface RecordChange<T> {
  readonly store: KeyValueStore
  /** The leader's in-memory copy of the stored records. It is updated immediately after the write. */
  readonly mirror: StoreMirror<T>
  readonly prefix: string
  readonly name: string
  /** Returns the new value, or undefined to delete it. It is called again after a conflicting write. */
  readonly change: (stored: T | undefined) => T | undefined
}

/**
 * Updates one JSON record in the store with compare-and-set.
 *
 * @throws WaiterError WTR_RECORD_BUSY (503) after too many conflicts
 */
export function changeRecord<T>({ change, ...record }: RecordChange<T>): Promise<void> {
  const message = `could not change ${record.prefix}${record.name} in the store: others write it all the time`
  return updateRecord({
    ...record,
    update: stored => {
      const changed = change(stored === undefined ? undefined : (JSON.parse(stored) as T))
      return changed === undefined ? undefined : JSON.stringify(changed)
    },
    busy: { code: 'WTR_RECORD_BUSY', message },
  })
}
