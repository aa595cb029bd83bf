import type { DataMove } from '@waiter/applications'
import { attempt } from '@waiter/base'
import { type DataRecord, dataKeyOf, type PrivateIdentity, parseDataRecord, STORE_PREFIXES } from '@waiter/services'
import type { KeyValueStore, Version, Write } from '@waiter/store/port'

export interface StoredDataRecord {
  readonly record: DataRecord
  readonly version: Version
}

/** Reads the records of all data directories. */
export async function listDataRecords(store: KeyValueStore): Promise<readonly StoredDataRecord[]> {
  const entries = await Array.fromAsync(store.list(STORE_PREFIXES.dataDirectories))
  return entries.map(({ value, version }) => ({ record: parseDataRecord(value), version }))
}

/** Returns the record in a text, or none if it is damaged. A damaged record must not prevent a restore. */
export function parseIntact(text: string): readonly DataRecord[] {
  return attempt(() => [parseDataRecord(text)]) ?? []
}

/** Reads the record of a token's directory, if that directory may contain data. */
export async function readCreatedData(
  store: KeyValueStore,
  identity: PrivateIdentity,
): Promise<DataRecord | undefined> {
  const entry = await store.get(dataKeyOf(identity))
  const record = entry && parseDataRecord(entry.value)
  return record?.state === 'created' ? record : undefined
}

/** @param read the records from which the move was planned */
export function listMoveWrites({ removed, stored }: DataMove, read: readonly StoredDataRecord[]): readonly Write[] {
  const versions = new Map(read.map(({ record, version }) => [dataKeyOf(record), version]))
  const changes = [
    ...stored.map(record => ({ key: dataKeyOf(record), value: JSON.stringify(record) })),
    ...removed.map(record => ({ key: dataKeyOf(record), value: undefined })),
  ]
  return changes.map(change => ({ ...change, expected: versions.get(change.key) ?? 0 }))
}
