import type { Outcome } from '@waiter/proxy'
import type { EffectiveDescription } from '@waiter/services'
import type { ReleaseStatus } from '@waiter/slots'
import { isOwnProblem } from '../services/request-errors.ts'

/** Limits the retries of a request that was never sent, unless it is younger than `REFUSED_AGE_MS_MAX`. */
const UNSENT_ATTEMPTS_MAX = 10
/**
 * Outlasts an election and the replacement of an unreachable instance. A count would not: each router with slots of the
 * instance lends one, so ten attempts can be over in two seconds.
 */
const REFUSED_AGE_MS_MAX = 30_000
/** A connection attempt that takes this long to fail indicates a host that drops packets. */
const SILENT_CONNECT_MS = 1_000

type Unsent = Extract<Outcome, { kind: 'not-sent' }>

/**
 * Classifies a failure to send. An instance that refuses connections is not listening. One that refuses streams, or
 * does not respond at all, gets the longer ejection (`instance-error`): the short one would expire while the retry
 * waits for another instance, and the request could return to the first.
 */
export function judgeUnsent(outcome: Unsent, tookMs: number): ReleaseStatus {
  if (isOwnProblem(outcome)) return 'unused'
  if (outcome.reason === 'unprocessed') return 'instance-error'
  const isSlowError = outcome.reason === 'connect-error' && tookMs >= SILENT_CONNECT_MS
  return outcome.reason === 'connect-timeout' || isSlowError ? 'instance-error' : 'connect-failed'
}

/**
 * Returns true if a request that was not sent may be retried. An instance with a separate health check port may be
 * healthy before it accepts requests, so its refused connections are retried for `grace-period-secs`.
 */
export function mayRetryUnsent(
  { reason }: Unsent,
  { attempts, ageMs, status }: { readonly attempts: number; readonly ageMs: number; readonly status: ReleaseStatus },
  { 'health-check-port-index': portIndex, 'grace-period-secs': graceSecs }: EffectiveDescription,
): boolean {
  // This status ejects even the last instance, which paces the retries.
  if (attempts <= UNSENT_ATTEMPTS_MAX || (status === 'connect-failed' && ageMs < REFUSED_AGE_MS_MAX)) return true
  return reason === 'refused' && portIndex !== 0 && (graceSecs === 0 || ageMs < graceSecs * 1_000)
}
