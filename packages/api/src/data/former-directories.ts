// Moves the records of data directories between a token and its former directories. The rules are in `@waiter/applications`.
import { asFormer, type DataMove, isLeftBehind, readFormerName } from '@waiter/applications'
import { quoteWord, WaiterError } from '@waiter/base'
import { dataKeyOf, type JsonObject, type PrivateIdentity, parseDataRecord } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store/port'
import type { ApiParts } from '../api-context.ts'
import { listDataRecords, listMoveWrites, type StoredDataRecord } from '../operations/data-records.ts'

/** @throws WaiterError WTR_CONTENDED (409) if one of the records has changed since it was read */
export async function moveRecords(
  store: KeyValueStore,
  move: DataMove,
  read: readonly StoredDataRecord[],
): Promise<void> {
  const outcome = await store.compareAndSetAll?.(listMoveWrites(move, read))
  if (outcome?.kind === 'written') return
  const message = `The data directory of ${move.removed[0]?.token} has just changed. Try again.`
  throw new WaiterError(message, { code: 'WTR_CONTENDED', status: 409 })
}

/**
 * Makes way for a new token. Call it before the token is written, so that no instance can start with the old data.
 * The token is read after the record. So if another writer creates the token meanwhile, its directory is not moved.
 *
 * @returns true if the directory of an earlier token has become a former one
 */
export async function leaveDataBehind(parts: ApiParts, identity: PrivateIdentity, body: JsonObject): Promise<boolean> {
  const { store, log } = parts.options
  const entry = await store.get(dataKeyOf(identity))
  if (entry === undefined || store.compareAndSetAll === undefined) return false
  const record = parseDataRecord(entry.value)
  if (!isLeftBehind(record, (await parts.tokenService.read(identity.token)).record, body)) return false
  await moveRecords(store, { removed: [record], stored: [asFormer(record)] }, [{ record, version: entry.version }])
  log.info({ ...identity, name: record.name }, 'a new token does not inherit an automatic data directory')
  return true
}

/** Tells the creator of a token that starts empty about the newest former directory of its name. */
export async function noticeFormerData(
  store: KeyValueStore,
  { token, owner }: PrivateIdentity,
  asker: string,
): Promise<readonly string[]> {
  const own = (await listDataRecords(store)).filter(
    ({ record }) => record.owner === owner && record.state === 'created',
  )
  const formers = own.filter(({ record }) => readFormerName(record.token) === token)
  const newest = formers.sort((a, b) => b.version - a.version)[0]?.record
  if (newest === undefined || own.some(({ record }) => record.token === token)) return []
  const target = quoteWord(newest.token) + (asker === owner ? '' : ` --owner ${quoteWord(owner)}`)
  return [
    `This is a new token, so it starts without the data of the deleted ${token}. To use that data: waiter data take-over ${target}`,
    `To delete that data: waiter data remove ${target}`,
  ]
}
