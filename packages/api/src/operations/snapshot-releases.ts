import { updateRecord } from '@waiter/base'
import type { ReleaseId, ReleaseRecord } from '@waiter/releases'
import { STORE_PREFIXES, type TokenRecord } from '@waiter/services'
import type { KeyValueStore, SnapshotEntry } from '@waiter/store/port'

const CONFLICTS_MAX = 10

/**
 * Adds the records of a snapshot's releases to those of the cluster. A restore never replaces or deletes such a record:
 * the archives are uploaded first and have written theirs, and the collector deletes those that nothing names.
 *
 * @returns the release of each restored token that has one
 */
export async function restoreReleaseRecords(
  store: KeyValueStore,
  entries: AsyncIterable<SnapshotEntry>,
): Promise<ReadonlyMap<string, ReleaseId>> {
  const releases = new Map<string, ReleaseId>()
  for await (const { key, value } of entries) {
    if (key.startsWith(STORE_PREFIXES.releases)) await mergeRecord(store, key, JSON.parse(value) as ReleaseRecord)
    if (!key.startsWith(STORE_PREFIXES.tokens) || !value.includes('"release"')) continue
    const { release, deleted } = JSON.parse(value) as TokenRecord
    if (release !== undefined && deleted !== true) releases.set(key.slice(STORE_PREFIXES.tokens.length), release)
  }
  return releases
}

/** Writes the record even if it does not change, because that renews its grace period. */
async function mergeRecord(store: KeyValueStore, key: string, saved: ReleaseRecord): Promise<void> {
  await updateRecord({
    store,
    key,
    update: text => {
      const stored: ReleaseRecord | undefined = text && JSON.parse(text)
      const owners = [...new Set([...saved.owners, ...(stored?.owners ?? [])])]
      return JSON.stringify({ ...saved, ...stored, owners })
    },
    needsNewVersion: true,
    attemptsMax: CONFLICTS_MAX,
    busy: 'give-up',
  })
}
