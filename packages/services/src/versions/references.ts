import { MINUTE_MS, type Millis, MS_PER_SECOND, type ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { type PreviousToken, previousOf, type SourceToken, type TokenRecord } from '../model/token.ts'
import { RAW_SERVICE_ID_PREFIX } from '../request/discover-service.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { computeTokenMetadata } from '../tokens/token-metadata.ts'
import { extendFallback } from './extend-fallback.ts'
import { descriptionKey, type FindRollout, type RolloutRecord, splitsTraffic } from './rollout-record.ts'

/** The token versions through which a service was reached. An empty list means that it was described by headers. */
export interface ServiceReference {
  readonly sources: readonly SourceToken[]
}

/** A reference as `/apps` shows it. */
export function renderReference({ sources }: ServiceReference): Readonly<Record<string, unknown>> {
  return sources.length === 0 ? {} : { token: { sources } }
}

export interface StalenessInput {
  readonly serviceId: ServiceId
  readonly references: readonly ServiceReference[]
  /** Returns the stored token with its history, even if it is marked as deleted. */
  readonly findToken: (name: string) => TokenRecord | undefined
  readonly findRollout: FindRollout
  readonly config: ServicesConfig
}

/** Describes a stale service, which no token refers to any more. */
export interface Staleness {
  /**
   * When the last token stopped referring to the service. Undefined if that is unknown because the token was removed.
   */
  readonly sinceMs: Millis | undefined
  /** How long after `sinceMs` the service is kept for fallback: the fallback period plus the stale timeout. */
  readonly keepMs: Millis
}

/**
 * Returns since when the service has been stale (rules S1 to S9). Returns undefined if a reference still points to it,
 * or if it has no known reference.
 */
export function computeStaleness(input: StalenessInput): Staleness | undefined {
  const { references } = input
  if (references.length === 0) return undefined
  let sinceMs: Millis | undefined = 0
  let keepMs = 0
  for (const reference of references) {
    const ends = reference.sources
      .filter(source => !source.token.startsWith(RAW_SERVICE_ID_PREFIX))
      .map(source => findEnd(source, input))
    if (reference.sources.length === 0 || ends.some(end => end === 'current')) return undefined
    const endedMs = latestOf(ends)
    sinceMs = sinceMs === undefined || endedMs === undefined ? undefined : Math.max(sinceMs, endedMs)
    keepMs = Math.max(keepMs, computeKeepMs(reference, input))
  }
  return { sinceMs, keepMs }
}

type End = 'current' | Millis | undefined

function latestOf(ends: readonly End[]): Millis | undefined {
  const times = ends.filter(end => typeof end === 'number')
  return times.length === 0 ? undefined : Math.max(...times)
}

/** Returns when a token stopped referring to the service, or `current` if it still does. */
function findEnd({ token, version }: SourceToken, input: StalenessInput): End {
  const latest = input.findToken(token)
  if (latest === undefined) return undefined
  const history = historyOf(latest)
  const record = input.findRollout(token)
  const recorded = [record?.latest, record?.fallback].find(one => one?.etags.includes(version))
  const withdrawal = record?.withdrawn.find(({ serviceId }) => serviceId === input.serviceId)
  if (withdrawal !== undefined) return withdrawal.atMs
  const source = recorded?.token ?? history.find(write => tokenEtag(write) === version)
  // The write has dropped out of the stored history, so the time at which it was replaced is unknown. Use the time of
  // the token's latest write as an estimate.
  if (source === undefined) return latest['last-update-time']
  const key = descriptionKey(source)
  if (key === record?.fallback?.key)
    return getsRequests(input.serviceId, record) ? 'current' : record.fallback.supersededAtMs
  // Later writes may have left the service unchanged, so find the newest write that still describes it.
  const position = history.findIndex(write => write.deleted !== true && descriptionKey(write) === key)
  if (position === 0) return 'current'
  return history.at(position < 0 ? -1 : position - 1)?.['last-update-time'] ?? 0
}

/** Returns true if a service of the fallback gets the rest of a split, or the requests of a withdrawn service. */
function getsRequests(serviceId: ServiceId, { latest, takeover, withdrawn }: RolloutRecord): boolean {
  if (splitsTraffic(latest.token)) return true
  const own = withdrawn.filter(({ key }) => key === latest.key)
  // The latest version may be withdrawn for some requesters or parameters only, and serve the others.
  const servesOthers = takeover?.serviceIds.some(id => !own.some(one => one.serviceId === id)) === true
  return own.some(({ predecessorId }) => !servesOthers || predecessorId === serviceId || predecessorId === '')
}

function historyOf(latest: TokenRecord): readonly PreviousToken[] {
  const history: PreviousToken[] = []
  for (let record: PreviousToken | undefined = latest; record !== undefined; record = previousOf(record))
    history.push(record)
  return history
}

/**
 * Returns how long a stale service is kept for fallback, by its tokens' current metadata. The result is 0 for a deleted
 * token, because no request can name it.
 */
function computeKeepMs({ sources }: ServiceReference, input: StalenessInput): Millis {
  const { serviceId, findToken, findRollout, config } = input
  if (sources.some(({ token }) => findToken(token)?.deleted === true)) return 0
  const merged = Object.assign({}, ...sources.map(({ token }) => findToken(token) ?? {})) as PreviousToken
  const metadata = computeTokenMetadata(merged, config)
  const [periodSecs, rollout] = [metadata['fallback-period-secs'], findRollout(sources[0]!.token)]
  // A withdrawn version does not serve during a release step.
  const isWithdrawn = rollout?.withdrawn.some(one => one.serviceId === serviceId)
  const fallbackSecs = isWithdrawn ? periodSecs : extendFallback(periodSecs, merged, rollout)
  return fallbackSecs * MS_PER_SECOND + metadata['stale-timeout-mins'] * MINUTE_MS
}
