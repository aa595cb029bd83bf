import type { Millis, ServiceId } from '@waiter/base'
import type { SourceToken } from '../model/token.ts'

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
