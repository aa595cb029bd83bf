import type { ServicesConfig } from '../config.ts'
import { mergeDefaults } from '../description/effective-description.ts'
import type { ServiceDescription } from '../model/description.ts'
import { type PreviousToken, writesOf } from '../model/token.ts'
import { pickParameters } from '../request/discover-service.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { canonicalJson, isJsonObject, ownValue } from '../values/json.ts'
import { type RolloutRecord, usesFallback } from '../versions/rollout-record.ts'

export interface SessionReachInput {
  /** The description of a superseded service that has `affinity`, without and with its defaults. */
  readonly core: ServiceDescription
  readonly effective: ServiceDescription
  /** The etag of a write through which requests have reached the service. */
  readonly etag: string
  /** The token as it is now, with its history. */
  readonly latest: PreviousToken
  readonly record: RolloutRecord | undefined
  readonly config: ServicesConfig
}

/**
 * Returns true if routers may still send a session through this token to an earlier version (rule RB4). They look for
 * sessions in the token's history and in its fallback, and only in versions with the `affinity` of the one that serves.
 */
export function maySessionsReach({ core, effective, etag, latest, record, config }: SessionReachInput): boolean {
  const fallback = record?.fallback
  const hasItsAffinity = (one: PreviousToken): boolean =>
    mergeDefaults(pickParameters(one), config).affinity === effective.affinity
  const writes = [...writesOf(latest), ...(fallback === undefined ? [] : [fallback.token])]
  const used = fallback?.etags.includes(etag) ? fallback.token : writes.find(one => tokenEtag(one) === etag)
  // A later write that has changed no parameter leads to the same service, although no request has used it.
  const write = used ?? writes.find(one => mayDescribe(one, core) && hasItsAffinity(one))
  if (write === undefined) return false
  // If a header or another token has set the affinity, this token cannot tell whether it has changed.
  if (hasItsAffinity(latest) || !hasItsAffinity(write)) return true
  const doesFallbackServe = record !== undefined && (record.takeover === undefined || usesFallback(record))
  return doesFallbackServe && fallback !== undefined && hasItsAffinity(fallback.token)
}

/** A request may add parameters to those of its token, and may fill in the user. */
function mayDescribe(write: PreviousToken, core: ServiceDescription): boolean {
  const { 'run-as-user': _user, 'permitted-user': _permitted, ...parameters } = pickParameters(write)
  return isPartOf(parameters, core)
}

function isPartOf(part: unknown, whole: unknown): boolean {
  if (!isJsonObject(part) || !isJsonObject(whole))
    return whole !== undefined && canonicalJson(part) === canonicalJson(whole)
  return Object.entries(part).every(([name, value]) => isPartOf(value, ownValue(whole, name)))
}
