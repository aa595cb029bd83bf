import { keepAccess } from '../access/keep-access.ts'
import type { ServicesConfig } from '../config.ts'
import { type PreviousToken, type SourceToken, writesOf } from '../model/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { carryKeptPaths } from '../versions/carry-kept-paths.ts'
import { type FindRollout, keyWithoutSecrets, type RolloutRecord, usesFallback } from '../versions/rollout-record.ts'

/**
 * Returns the etags of the writes that this one leaves by returning to an earlier description (rule RB1). A rollback
 * keeps the secrets, so descriptions that differ only in having them count as the same.
 *
 * @param record the record before the write
 */
export function findLeftWrites(
  { latest, fallback }: RolloutRecord,
  write: PreviousToken,
  config: ServicesConfig,
): readonly string[] {
  const key = keyWithoutSecrets(write)
  const isRestored = (one: PreviousToken): boolean =>
    [one, keepAccess(carryKeptPaths(one, latest.token), latest.token, config)].some(
      form => keyWithoutSecrets(form) === key,
    )
  if (isRestored(latest.token) || isOfFirstSecret(write, latest.token)) return []
  const earlier = writesOf(write).slice(1)
  const restored = earlier.findIndex(isRestored)
  if (restored < 0 && !(fallback !== undefined && isRestored(fallback.token))) return []
  const left = restored < 0 ? earlier : earlier.slice(0, restored)
  return [...latest.etags, ...left.map(one => tokenEtag(one))]
}

/** The first secret may write the fallback and then the latest version again (`addSecretsId`). Neither write goes back. */
function isOfFirstSecret(write: PreviousToken, before: PreviousToken): boolean {
  const isSecond = before['last-update-time'] === write['last-update-time']
  const original = isSecond ? write.previous?.previous : before
  return write['secrets-id'] !== undefined && original?.['secrets-id'] === undefined
}

/** Returns true if a rollback has left one of these writes, and it gets no requests for a split or a withdrawal. */
export function isRolledBack(sources: readonly SourceToken[], findRollout: FindRollout): boolean {
  return sources.some(({ token, version }) => {
    const record = findRollout(token)
    if (!record?.rolledBack?.includes(version)) return false
    return !(usesFallback(record) && record.fallback?.etags.includes(version))
  })
}
