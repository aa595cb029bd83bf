import type { Millis, ServiceId } from '@waiter/base'
import type { Descriptor } from '../request/descriptor.ts'
import type { FindRollout } from '../rollout/rollout-record.ts'
import type { SourceToken } from '../tokens/token.ts'

/** Why a version was withdrawn. */
export type WithdrawalCode = 'crash-loop' | 'error-rate' | 'latency'

/** A service of a token that was judged bad. `version` is the etag of the newest write that describes it. */
export interface Withdrawal extends SourceToken {
  readonly serviceId: ServiceId
  /** The service that served in its place when it was withdrawn. Empty if the leader did not know that service. */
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

/** Returns the withdrawal that bars this service from serving the request's tokens, if there is one. */
export function findWithdrawal(
  { serviceId, tokens }: Pick<Descriptor, 'serviceId' | 'tokens'>,
  findRollout: FindRollout,
): Withdrawal | undefined {
  for (const { token } of tokens) {
    const found = findRollout(token)?.withdrawn.find(one => one.serviceId === serviceId)
    if (found !== undefined) return found
  }
  return undefined
}
