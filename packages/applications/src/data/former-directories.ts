// A new token does not inherit a data directory that Waiter alone chose. The record of that directory moves to a name
// that no token can have, such as `shop:91f3c04be6d8`. It then is listed, counted and removed like that of any deleted token.
import type { Millis } from '@waiter/base'
import { type DataRecord, type PreviousToken, readVolumePlace, writesOf } from '@waiter/services'
import { hasOnlyAutomaticData } from '@waiter/services/data'
import { NO_COPY, type TemporaryFilesRecord } from './temporary-files.ts'

/** Moves the records of one token. All changes must be stored in one step, so that each directory always has one record. */
export interface DataMove {
  readonly removed: readonly DataRecord[]
  readonly stored: readonly DataRecord[]
}

type KeepKeys = Parameters<typeof hasOnlyAutomaticData>[0]

function asksForData(keys: KeepKeys): boolean {
  return keys['data-directory'] === true && !hasOnlyAutomaticData(keys)
}

/** Returns true if the owner has asked for the directory in a version that the token's history still has. */
export function hasAskedForData(token: PreviousToken | undefined): boolean {
  return writesOf(token).some(asksForData)
}

/** @param earlier the token that has had the name so far, unless it was erased */
export function isLeftBehind(record: DataRecord, earlier: PreviousToken | undefined, newToken: KeepKeys): boolean {
  if (earlier !== undefined && earlier.deleted !== true) return false
  const wasAskedFor = hasAskedForData(earlier && { ...earlier, deleted: false })
  return record.state === 'created' && record.automatic !== undefined && !wasAskedFor && !asksForData(newToken)
}

/** Returns true if a deleted token with `auto-keep` has no directory, and the new one asks for none of its files. */
export function startsAfresh(
  record: DataRecord | undefined,
  earlier: PreviousToken | undefined,
  newToken: KeepKeys,
): boolean {
  return (
    earlier?.deleted === true && earlier['auto-keep'] === true && record?.state !== 'created' && !asksForData(newToken)
  )
}

/** Forgets what hosts have noticed of a deleted token, so that no kept path of the new one begins with its files. */
export function forgetEarlierFiles(
  { token, user, aside }: TemporaryFilesRecord,
  newToken: KeepKeys,
  nowMs: Millis,
): TemporaryFilesRecord {
  return { token, user, aside, since: nowMs, chosen: newToken['data-directory'] === true ? [NO_COPY] : undefined }
}

/** A token that runs the same release as a deleted one runs in the same directory, so the files there are its own too. */
export function isOfEarlierToken(
  files: { readonly changedAtMs: Millis; readonly release: string | undefined },
  notes: TemporaryFilesRecord | undefined,
  token: PreviousToken | undefined,
): boolean {
  return files.changedAtMs < (notes?.since ?? 0) && !writesOf(token).some(({ release }) => release === files.release)
}

/** Turns the record of a token's directory into that of a former directory, which no token uses. */
export function asFormer({ isSwapped: _, ...record }: DataRecord): DataRecord {
  return { ...record, token: nameFormer(record.token, record.name) }
}

/** Joins a token's name and the random part of its directory's name. */
export function nameFormer(token: string, directory: string): string {
  return `${token}:${directory.slice(directory.lastIndexOf('-') + 1).replace(/\..*/, '')}`
}

/** Returns the name of the token that has had a former directory, and undefined for any other name. */
export function readFormerName(name: string): string | undefined {
  return name.includes(':') ? name.slice(0, name.indexOf(':')) : undefined
}

/**
 * Gives a former directory back to its token name. The present directory becomes a former one.
 *
 * @returns undefined if one of them is being removed, or is a claim on Kubernetes, whose name is that of its token
 */
export function planTakeOver(former: DataRecord, present: DataRecord | undefined): DataMove | undefined {
  const token = readFormerName(former.token)
  if (token === undefined || former.state !== 'created' || present?.state === 'removing') return undefined
  if (present !== undefined && readVolumePlace(present.host) !== undefined) return undefined
  const displaced = present?.state === 'created' ? [asFormer(present)] : []
  return { removed: [former], stored: [{ ...former, token, isSwapped: true }, ...displaced] }
}

/**
 * Gives each token of a snapshot the directory that it had then, if that has become a former one since.
 *
 * @returns also the saved records that must not be added, because the cluster has their directories under another name
 */
export function planDataRestore(
  saved: readonly DataRecord[],
  present: readonly DataRecord[],
): DataMove & { readonly known: readonly DataRecord[] } {
  const keyOf = ({ token, owner }: DataRecord): string => JSON.stringify([token, owner])
  const identify = (record: DataRecord): string =>
    keyOf(readFormerName(record.token) === undefined ? asFormer(record) : record)
  const byKey = new Map(present.map(record => [keyOf(record), record]))
  const byDirectory = new Map(present.map(record => [identify(record), record]))
  const moves: DataMove[] = []
  const known: DataRecord[] = []
  for (const record of saved) {
    const same = byDirectory.get(identify(record))
    if (same === undefined || same.token === record.token) continue
    known.push(record)
    const move = planTakeOver(same, byKey.get(keyOf(record)))
    if (move !== undefined) moves.push(move)
  }
  return { removed: moves.flatMap(move => move.removed), stored: moves.flatMap(move => move.stored), known }
}
