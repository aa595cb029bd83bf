import { WaiterError } from '@waiter/base'
import type { ReleaseId } from '@waiter/releases'
import { type DataRecord, findRestoreRule, STORE_PREFIXES } from '@waiter/services'
import {
  frameSnapshot,
  type KeyValueStore,
  renderSnapshotEntry,
  type SnapshotEntry,
  SnapshotReader,
} from '@waiter/store/port'
import { parseIntact } from './data-records.ts'
import { parseLiveToken, requireFreeNames } from './restored-names.ts'
import { restoreReleaseRecords } from './snapshot-releases.ts'
import { type Restored, SnapshotRestorer } from './snapshot-restorer.ts'
import { SpoolFile } from './spool-file.ts'

/** How many characters are buffered before each disk write. */
const SPOOL_CHARS = 256 * 1024

/** A snapshot that is ready to be sent. */
export interface TakenSnapshot {
  /** The file's content, in chunks. */
  readonly content: AsyncIterable<Uint8Array>
  close(): Promise<void>
}

/**
 * Takes a consistent snapshot of the users' data. The snapshot is buffered in a file in `directory`, so that the client
 * can download it as slowly as it likes.
 */
export async function takeSnapshot(
  store: KeyValueStore,
  header: { readonly cluster: string; readonly release: string },
  directory: string,
): Promise<TakenSnapshot> {
  const spool = await SpoolFile.create(directory)
  try {
    const created = new Date().toISOString()
    let entries = 0
    let lines = ''
    for await (const entry of store.list('')) {
      if (findRestoreRule(entry.key) === undefined) continue
      entries += 1
      lines += renderSnapshotEntry(entry)
      if (lines.length < SPOOL_CHARS) continue
      await spool.write(Buffer.from(lines))
      lines = ''
    }
    await spool.write(Buffer.from(lines))
    return { content: frameSnapshot({ ...header, created, entries }, spool.read()), close: () => spool.close() }
  } catch (error) {
    await spool.close()
    throw error
  }
}

/** A snapshot that has been fully received and verified. */
export interface ReceivedSnapshot extends AsyncDisposable {
  /** Restores the snapshot into the cluster. See `SnapshotRestorer`. */
  restore(store: KeyValueStore, force: boolean): Promise<Restored>
  /**
   * Replaces the records of one token, and leaves all others alone.
   *
   * @throws WaiterError WTR_NOT_IN_SNAPSHOT or WTR_NAME_TAKEN
   */
  restoreToken(store: KeyValueStore, token: string): Promise<Restored>
  /** Restores the records of releases, and returns the release of each token that has one. Call it after `restore`. */
  restoreReleases(store: KeyValueStore): Promise<ReadonlyMap<string, ReleaseId>>
}

/**
 * Receives a snapshot file. No part of it is used until all of it has arrived and been verified.
 *
 * @param send calls its argument with each chunk, and resolves after the last one
 * @throws WaiterError WTR_SNAPSHOT_CORRUPT, WTR_NO_SPACE, or the error with which `send` rejects
 */
export async function receiveSnapshot(
  send: (take: (piece: Uint8Array) => Promise<void>) => Promise<void>,
  directory: string,
): Promise<ReceivedSnapshot> {
  const spool = await SpoolFile.create(directory)
  try {
    const reader = new SnapshotReader()
    let stranger: string | undefined
    const directories: DataRecord[] = []
    await send(async piece => {
      const entries = reader.push(Buffer.from(piece.buffer, piece.byteOffset, piece.length))
      stranger ??= entries.find(({ key }) => findRestoreRule(key) === undefined)?.key
      for (const { key, value } of entries)
        if (key.startsWith(STORE_PREFIXES.dataDirectories)) directories.push(...parseIntact(value))
      await spool.write(piece)
    })
    reader.finish()
    if (stranger !== undefined) throw foreign(stranger)
    const entries = { [Symbol.asyncIterator]: () => entriesOf(spool, isKept) }
    return {
      restore: (store, force) =>
        new SnapshotRestorer({ store, isKept, force, directories }).restore(reader.keys, entries),
      restoreToken: async (store, token) => {
        const keys = listKeysOfToken(token)
        if (!reader.keys.has(keys[0]!)) throw lacksToken(token)
        for await (const { value } of entriesOf(spool, key => key === keys[0]))
          await requireFreeNames(store, token, parseLiveToken(value))
        // A digest does not name its token. One that is added for another service does no harm.
        const isOfToken = (key: string): boolean => keys.includes(key) || key.startsWith(STORE_PREFIXES.imagePins)
        const own = directories.filter(record => record.token === token)
        const restorer = new SnapshotRestorer({
          store,
          isKept: isOfToken,
          force: true,
          isPartial: true,
          directories: own,
        })
        const saved = new Set(keys.filter(key => reader.keys.has(key)))
        return await restorer.restore(saved, { [Symbol.asyncIterator]: () => entriesOf(spool, isOfToken) })
      },
      restoreReleases: store =>
        restoreReleaseRecords(
          store,
          entriesOf(spool, () => true),
        ),
      [Symbol.asyncDispose]: () => spool.close(),
    }
  } catch (error) {
    await spool.close()
    throw error
  }
}

async function* entriesOf(spool: SpoolFile, isWanted: (key: string) => boolean): AsyncGenerator<SnapshotEntry> {
  const reader = new SnapshotReader()
  for await (const piece of spool.read()) yield* reader.push(piece).filter(({ key }) => isWanted(key))
  reader.finish()
}

/** Returns true for the keys that `SnapshotRestorer` replaces or adds. The records of releases are merged later. */
function isKept(key: string): boolean {
  const rule = findRestoreRule(key)
  return rule === 'replace' || rule === 'add'
}

/** Returns the keys of the records that a snapshot has of one token. The first is the token itself. */
function listKeysOfToken(token: string): readonly string[] {
  const { tokens, rollouts, withdrawals, releaseSteps, statusPages, secrets } = STORE_PREFIXES
  return [tokens, rollouts, withdrawals, releaseSteps, statusPages, secrets].map(prefix => prefix + token)
}

function lacksToken(token: string): WaiterError {
  return new WaiterError(
    `The snapshot has no token ${JSON.stringify(token)}. Check the name, or try another snapshot.`,
    {
      code: 'WTR_NOT_IN_SNAPSHOT',
      status: 400,
    },
  )
}

function foreign(key: string): WaiterError {
  return new WaiterError(
    `The snapshot has the key ${JSON.stringify(key.slice(0, 64))}, which this Waiter does not know: a newer one took it.`,
    { code: 'WTR_SNAPSHOT_CORRUPT', status: 400 },
  )
}
