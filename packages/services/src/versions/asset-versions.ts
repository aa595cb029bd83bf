import { HOUR_MS, type Millis, quoteWord } from '@waiter/base'
import { admitsMore } from '../access/keep-access.ts'
import { wouldPublish } from '../access/would-publish.ts'
import { type PreviousToken, type TokenRecord, writesOf } from '../model/token.ts'
import { type KnownVersion, listKnownVersions, listOwnWrites, versionIdOf } from '../tokens/addressed-version.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { findFormerEditor, type PresentToken, refuseFormerEditor, refuseVersion } from './refuse-version.ts'
import { descriptionKey, keyWithoutSecrets, splitsTraffic } from './rollout-record.ts'

/** Open pages get the assets of their version for so long after it was replaced. */
export const ASSET_HOURS = 24
const ALL = 'all'

/** A version whose assets the token's callers may get. */
export interface AssetVersion {
  readonly version: KnownVersion
  /** True if its code may run beside the latest version, as under a tag. */
  readonly mayRun: boolean
}

/**
 * Lists the versions whose assets stand in for those that the serving version lacks, newest first, and each code once.
 * Only the token's history counts, so no trial is among them.
 */
export function listAssetVersions(present: PresentToken, serving: PreviousToken, nowMs: Millis): AssetVersion[] {
  const { record, rollout, config } = present
  const writes = listOwnWrites(record)
  // The write that removes an editor, or hands the token over, carries that user's code on under another name.
  const foreign = [...writesOf(record)].filter(write => write.owner !== record.owner || findFormerEditor(write, record))
  const passed = new Set([serving, ...listEnded(writes), ...foreign].map(codeOf))
  const found: AssetVersion[] = []
  let replacedAtMs = Number.POSITIVE_INFINITY
  for (const write of writes) {
    if (nowMs >= replacedAtMs + ASSET_HOURS * HOUR_MS) break
    const hasFailed =
      rollout?.withdrawn.some(({ key }) => key === descriptionKey(write)) ||
      rollout?.failedStarts?.includes(keyWithoutSecrets(write))
    if (hasFailed || write['traffic-split']?.percent === 0) continue
    // Until another write has got all requests, the one before it goes on serving.
    if (!splitsTraffic(write)) replacedAtMs = write['last-update-time'] ?? 0
    const version = listKnownVersions(record).find(({ id }) => id === versionIdOf(write))
    const wasPrivate = admitsMore(record, write, config) || wouldPublish(write, record, config)
    if (version === undefined || wasPrivate || passed.has(codeOf(write))) continue
    if (rollout?.rolledBack?.includes(tokenEtag(version.write)) || refuseFormerEditor(version, present)) continue
    passed.add(codeOf(write))
    found.push({ version, mayRun: refuseVersion(version, present) === undefined })
  }
  return found
}

/** Returns the reason if a write adds a name to `end-old-assets` that would end nothing. */
export function refuseEndedAssets(token: string, live: TokenRecord, written: PreviousToken): string | undefined {
  const writes = [written, ...writesOf(live)]
  const isKnown = (name: string): boolean =>
    name === ALL || live['end-old-assets']?.includes(name) || writes.some(write => isNamed(write, name))
  const unknown = written['end-old-assets']?.find(name => !isKnown(name))
  return (
    unknown &&
    `end-old-assets names ${JSON.stringify(unknown)}, which is no version of ${token}. See: waiter history ${quoteWord(token)}`
  )
}

/** The key counts in every write of the history, so that a later list cannot bring a version back by omitting it. */
function listEnded(writes: readonly PreviousToken[]): readonly PreviousToken[] {
  return writes.flatMap(({ 'end-old-assets': names = [] }, index) =>
    names.includes(ALL) ? writes.slice(index) : writes.filter(write => names.some(name => isNamed(write, name))),
  )
}

function isNamed(write: PreviousToken, name: string): boolean {
  return name === write.version || name === versionIdOf(write)
}

/** Versions that differ only in their settings have the same assets. */
function codeOf({ release, image, cmd, version }: PreviousToken): string {
  return release ?? JSON.stringify([image, cmd, version])
}
