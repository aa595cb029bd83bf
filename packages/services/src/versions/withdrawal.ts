import type { Millis, ServiceId } from '@waiter/base'
import type { Descriptor } from '../request/descriptor.ts'
import type { PreviousToken, SourceToken, TokenRecord } from '../tokens/token.ts'
import { tokenEtag } from '../tokens/token-etag.ts'

/** Why a version was withdrawn. */
export type WithdrawalCode = 'crash-loop' | 'error-rate' | 'latency'

/** A token version that was judged bad. Its requests go to the previous version until the token is written again. */
export interface Withdrawal extends SourceToken {
  readonly serviceId: ServiceId
  /** The service that serves in place of the withdrawn version. */
  readonly predecessorId: ServiceId
  readonly code: WithdrawalCode
  /** One sentence that gives the reason, with the measured values. */
  readonly reason: string
  readonly atMs: Millis
}

/** The stored list of a token's withdrawn versions, newest first. */
export interface WithdrawalRecord {
  readonly withdrawals: readonly Withdrawal[]
}

/**
 * The most withdrawals that are stored per token. It exceeds the length of a token's history, because a version that
 * runs as the requester has one service, and one withdrawal, per user.
 */
export const WITHDRAWALS_PER_TOKEN_MAX = 32

/** Adds a withdrawal to the record. A version of a service is withdrawn only once, so later reasons are ignored. */
export function addWithdrawal(record: WithdrawalRecord | undefined, withdrawal: Withdrawal): WithdrawalRecord {
  const known = record?.withdrawals ?? []
  const isKnown = known.some(one => one.version === withdrawal.version && one.serviceId === withdrawal.serviceId)
  if (record !== undefined && isKnown) return record
  return { withdrawals: [withdrawal, ...known].slice(0, WITHDRAWALS_PER_TOKEN_MAX) }
}

/** Drops the withdrawals of versions that are no longer in the token's history. Returns undefined if none remain. */
export function pruneWithdrawals(
  { withdrawals }: WithdrawalRecord,
  latest: TokenRecord | undefined,
): WithdrawalRecord | undefined {
  const known = new Set<string>()
  for (let record: TokenRecord | PreviousToken | undefined = latest; record !== undefined; record = record.previous)
    known.add(tokenEtag(record))
  const kept = withdrawals.filter(({ version }) => known.has(version))
  return kept.length === 0 ? undefined : { withdrawals: kept }
}

/** Looks up the stored withdrawals of a token. */
export type FindWithdrawals = (token: string) => WithdrawalRecord | undefined

/**
 * Returns the stored withdrawal (an automatic rollback) that bars this service from serving, if there is one. It must
 * match both the service id and the version of one of the request's tokens.
 */
export function findWithdrawal(
  { serviceId, tokens }: Pick<Descriptor, 'serviceId' | 'tokens'>,
  find: FindWithdrawals,
): Withdrawal | undefined {
  for (const { token, version } of tokens) {
    const found = find(token)?.withdrawals.find(one => one.version === version && one.serviceId === serviceId)
    if (found !== undefined) return found
  }
  return undefined
}
