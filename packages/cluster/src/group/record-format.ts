import { describeNewerFormat, type Logger } from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import { type KeyValueStore, StoreMirror } from '@waiter/store/port'

/** The version of all records in the store: tokens, overrides, members and the rest. */
export const RECORD_FORMAT = 1
/** A release sets this key before it writes the first record of a later format. Without the key the format is 1. */
export const RECORD_FORMAT_KEY: string = STORE_PREFIXES.recordFormat

/**
 * Reports when the cluster uses a record format that is too new for this release. A host that missed an upgrade
 * receives such records through Raft, so checking its data directory is not enough.
 *
 * @returns a function that ends the watch
 */
export function watchRecordFormat(store: KeyValueStore, onNewer: (why: string) => void, log: Logger): () => void {
  const mirror = new StoreMirror({
    store,
    prefix: RECORD_FORMAT_KEY,
    log,
    parse: text => Number(text),
    onChange: (_name, _before, format = RECORD_FORMAT) => {
      const message = describeNewerFormat("The cluster's store", format, RECORD_FORMAT)
      if (format > RECORD_FORMAT) onNewer(message)
    },
  })
  void mirror.run()
  return () => mirror.stop()
}
