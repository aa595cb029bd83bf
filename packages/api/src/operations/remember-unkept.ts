import { noteUnkeptPaths } from '@waiter/applications'
import { updateRecord } from '@waiter/base'
import { dataKeyOf, parseDataRecord, type TokenRecord } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'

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
