// Moves the records of data directories between a token and its former directories. The rules are in `@waiter/applications`.
import {
  asFormer,
  type DataMove,
  forgetEarlierFiles,
  isLeftBehind,
  readFormerName,
  startsAfresh,
  temporaryFilesKeyOf,
} from '@waiter/applications'
import { quoteWord, updateRecord, WaiterError } from '@waiter/base'
import { type DataClaim, dataKeyOf, type JsonObject, type PrivateIdentity, parseDataRecord } from '@waiter/services'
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
 * @param user the user as whom the new token runs
 * @returns true if the directory of an earlier token has become a former one
 */
export async function leaveDataBehind(
  parts: ApiParts,
  { user, ...identity }: DataClaim,
  body: JsonObject,
): Promise<boolean> {
  const { store, log } = parts.options
  const entry = await store.get(dataKeyOf(identity))
  const stored = entry && { record: parseDataRecord(entry.value), version: entry.version }
  const earlier = stored
    ? (await parts.tokenService.read(identity.token)).record
    : parts.tokens.find(identity.token)?.record
  const isLeft = stored !== undefined && isLeftBehind(stored.record, earlier, body)
  // The notes go first, because after a crash only the directory would show that they are outdated.
  if (isLeft || startsAfresh(stored?.record, earlier, body)) {
    const tenant = { token: identity.token, user }
    const update = (text: string | undefined): string =>
      JSON.stringify(forgetEarlierFiles(text === undefined ? tenant : JSON.parse(text), body, Date.now()))
    await updateRecord({ store, key: temporaryFilesKeyOf(tenant), update, busy: 'give-up' })
  }
  if (!isLeft) return false
  await moveRecords(store, { removed: [stored.record], stored: [asFormer(stored.record)] }, [stored])
  log.info({ ...identity, name: stored.record.name }, 'a new token does not inherit an automatic data directory')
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
