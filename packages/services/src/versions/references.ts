import type { Millis, ServiceId } from '@waiter/base'
import type { ServicesConfig } from '../config.ts'
import { pickParameters, RAW_SERVICE_ID_PREFIX } from '../request/discover-service.ts'
import { canonicalJson } from '../values/json.ts'
import { type PreviousToken, previousOf, type SourceToken, type TokenRecord } from '../tokens/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'
import { computeTokenMetadata } from '../tokens/token-metadata.ts'
import type { FindWithdrawals, Withdrawal } from './withdrawal.ts'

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
  readonly findWithdrawals: FindWithdrawals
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

const MS_PER_SECOND = 1_000
const MS_PER_MINUTE = 60_000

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
  const source = history.find(record => tokenEtag(record) === version)
  // The token version has dropped out of the stored history, so the time at which it was replaced is unknown. Use the
  // time of the token's latest write as an estimate.
  if (source === undefined) return latest['last-update-time']
  // Later writes may have left the service unchanged, so find the newest token version that still describes it.
  const description = describe(source)
  const position = history.findIndex(record => record.deleted !== true && describe(record) === description)
  const withdrawals = input.findWithdrawals(token)?.withdrawals ?? []
  const etag = position < 0 ? undefined : tokenEtag(history[position]!)
  const own = withdrawals.find(one => one.version === etag && one.serviceId === input.serviceId)
  if (own !== undefined) return own.atMs
  const newer = position < 0 ? history : history.slice(0, position)
  const { serviceId } = input
  const last = newer.findLast(
    (record, index) => !leadsOn(record, latest, { since: newer.slice(0, index + 1), withdrawals, serviceId }),
  )
  return last === undefined ? 'current' : (last['last-update-time'] ?? 0)
}

type Version = TokenRecord | PreviousToken

function historyOf(latest: TokenRecord): readonly Version[] {
  const history: Version[] = []
  for (let record: Version | undefined = latest; record !== undefined; record = previousOf(record)) history.push(record)
  return history
}

interface Succeeding {
  /** The newer version and all that came after it, newest first. */
  readonly since: readonly Version[]
  readonly withdrawals: readonly Withdrawal[]
  readonly serviceId: ServiceId
}

/**
 * Returns true if this token version still sends requests to the version before it. That is so if it splits traffic
 * with that version, or if it was withdrawn and has not been retried. Writing the same description again counts as a
 * retry.
 */
function leadsOn(version: Version, latest: TokenRecord, { since, withdrawals, serviceId }: Succeeding): boolean {
  if (version.deleted === true) return false
  const description = describe(version)
  const isWithdrawn = since.some(
    one =>
      describe(one) === description &&
      withdrawals.some(({ version: etag, predecessorId }) => predecessorId === serviceId && etag === tokenEtag(one)),
  )
  if (isWithdrawn) return true
  const percent = latest['traffic-split']?.percent ?? 100
  return percent < 100 && description === describe(latest)
}

/** Serializes the parts of a token on which its service id depends. */
function describe(record: TokenRecord | PreviousToken): string {
  return canonicalJson([pickParameters(record), record['service-mapping'] ?? null])
}

/**
 * Returns how long a stale service is kept for fallback, by its tokens' current metadata. The result is 0 for a deleted
 * token, because no request can name it.
 */
function computeKeepMs({ sources }: ServiceReference, { findToken, config }: StalenessInput): Millis {
  if (sources.some(({ token }) => findToken(token)?.deleted === true)) return 0
  const merged = Object.assign({}, ...sources.map(({ token }) => findToken(token) ?? {})) as PreviousToken
  const metadata = computeTokenMetadata(merged, config)
  return metadata['fallback-period-secs'] * MS_PER_SECOND + metadata['stale-timeout-mins'] * MS_PER_MINUTE
}
