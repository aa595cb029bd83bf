import { listUnkept, noteUnkeptPaths } from '@waiter/applications'
import { updateRecord } from '@waiter/base'
import { dataKeyOf, parseDataRecord, type TokenRecord } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'

/** Lists the paths that a token has stopped keeping in the last week, and whose data directory still exists. */
export async function readUnkeptPaths(
  store: KeyValueStore,
  token: string,
  record: TokenRecord,
): Promise<readonly string[]> {
  const entry = await store.get(dataKeyOf({ token, owner: record.owner }))
  return entry === undefined ? [] : listUnkept(record, parseDataRecord(entry.value), Date.now()).map(({ path }) => path)
}

/** Call this before a token loses history. The note is harmless if the token then stays as it is. */
export async function rememberUnkeptPaths(
  store: KeyValueStore,
  token: string,
  before: TokenRecord,
  after: TokenRecord = before,
): Promise<void> {
  await updateRecord({
    store,
    key: dataKeyOf({ token, owner: before.owner }),
    update: stored => stored && JSON.stringify(noteUnkeptPaths(parseDataRecord(stored), { before, after }, Date.now())),
    busy: 'give-up',
  })
}
