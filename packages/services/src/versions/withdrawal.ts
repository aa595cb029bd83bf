import type { Descriptor } from '../request/descriptor.ts'
import type { FindRollout } from './rollout-record.ts'
import type { Withdrawal } from './withdrawal-record.ts'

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
