import type { RequestError } from '@waiter/auth'
import type { FailureReason, Outcome, SharedResource } from '@waiter/proxy'
import { type DescriptorError, type Maintenance, REQUEST_MESSAGES, type SuspensionRecord } from '@waiter/services'
import type { ServiceFailure } from '@waiter/slots'
import { startFacts } from '../errors/visible-details.ts'
import type { ServiceRuntime } from './service-runtime.ts'

/** Builds the error for a queue timeout. It says how long the request waited and where to look. */
export function queueTimeoutError(runtime: ServiceRuntime, queueTimeoutMs: number): RequestError {
  const { summary, machine, counts } = runtime
  const slots = machine.counts()
  const trouble = summary?.startTrouble ?? null
  const progress = summary?.startProgress ?? null
  const hints = [
    trouble === null ? '' : ` No further instance can be started: ${trouble}`,
    summary !== undefined && summary.healthy === 0 && summary.unhealthy > 0
      ? ' Check that your service is able to start properly!'
      : '',
    counts.outstanding > 0 && (summary?.healthy ?? 0) > 0 ? ' Check that your service is able to scale properly!' : '',
  ]
  return {
    status: 503,
    message: `After ${Math.round(queueTimeoutMs / 1000)} seconds, no instance available to handle request.${hints.join('')}`,
    ...(progress === null ? {} : { explanation: progress }),
    errorClass: 'waiter.RequestTimeout',
    details: {
      code: 'WTR_QUEUE_TIMEOUT',
      'outstanding-requests': counts.outstanding,
      'requests-waiting-to-stream': 0,
      'service-id': runtime.id,
      ...startFacts(summary),
      'slots-assigned': slots.slotsAssigned,
      'slots-available': slots.slotsAvailable,
      'slots-in-use': slots.slotsInUse,
      'waiting-for-available-instance': slots.waiting,
      'work-stealing-offers-received': 0,
      'work-stealing-offers-sent': 0,
    },
  }
}

/**
 * Builds the error for a gRPC deadline that passed in the queue. gRPC clients expect the status DEADLINE_EXCEEDED in
 * that case.
 */
export function deadlineExceededError(error: RequestError, grpcTimeoutMs: number): RequestError {
  const details = { ...error.details, code: 'WTR_GRPC_DEADLINE', 'grpc-timeout-ms': grpcTimeoutMs }
  return { ...error, status: 504, details }
}

/** Builds the error for a gRPC call that its instance has cancelled at the deadline. */
export function cancelledAtDeadlineError(grpcTimeoutMs: number, serviceId: string): RequestError {
  const message = `The instance did not answer within the deadline of ${grpcTimeoutMs} ms (grpc-timeout)`
  return deadlineExceededError({ ...totalTimeoutError(grpcTimeoutMs, serviceId), message }, grpcTimeoutMs)
}

/** Connection errors caused by resource exhaustion on this machine. The instance may be healthy. */
const OWN_LACKS: ReadonlySet<string> = new Set(['EMFILE', 'ENFILE', 'ENOBUFS', 'ENOMEM', 'EADDRNOTAVAIL'])

/** Returns true if the request failed because of the router's own resources or a stale pooled connection. */
export function isOwnProblem({ reason, code }: Extract<Outcome, { kind: 'not-sent' }>): boolean {
  return reason === 'stale' || OWN_LACKS.has(code)
}

/** Builds the error for a request that never reached a backend and may not be retried. */
export function unsentError(
  outcome: Extract<Outcome, { kind: 'not-sent' }>,
  attempts: number,
  serviceId: string,
): RequestError {
  const code = outcome.reason === 'connect-timeout' ? 'WTR_CONNECT_TIMEOUT' : 'WTR_CONNECT_FAILED'
  const details = { code, attempts, reason: outcome.code, 'service-id': serviceId }
  if (OWN_LACKS.has(outcome.code)) {
    const message = 'This router cannot open another connection: it may need to open more files (ulimit -n)'
    return { status: 503, message, details }
  }
  const cause = outcome.code === 'ECONNREFUSED' ? { cause: 'Nothing listens on $PORT0 of the instance.' } : {}
  return { status: 502, message: REQUEST_MESSAGES['backend-connect-error'], details: { ...details, ...cause } }
}

/** Builds the error for a request that exceeded its total timeout. */
export function totalTimeoutError(timeoutMs: number, serviceId: string): RequestError {
  return {
    status: 504,
    message: 'Request took longer than its total time-out',
    details: { code: 'WTR_TOTAL_TIMEOUT', 'timeout-ms': timeoutMs, 'service-id': serviceId },
  }
}

/** Builds the error for a backend that did not respond within the socket timeout. */
export function responseTimeoutError(timeoutMs: number, serviceId: string): RequestError {
  return {
    status: 504,
    message: REQUEST_MESSAGES['backend-request-timed-out'],
    details: { code: 'WTR_RESPONSE_TIMEOUT', 'timeout-ms': timeoutMs, 'service-id': serviceId },
  }
}

const BROKEN_OFF: ReadonlySet<FailureReason> = new Set(['closed', 'reset'])

/** Checks for the failures that occur when an instance exits during a request. */
export function isBrokenOff({ reason }: { readonly reason: FailureReason }): boolean {
  return BROKEN_OFF.has(reason)
}

/**
 * Builds the error for a backend that disconnected or stopped reading the body before it responded, or whose response
 * breaks a protocol rule. The error names that rule.
 *
 * @param recentFailure a recent failure of one of the service's instances, possibly the one that had the request
 */
export function unansweredError(
  { reason, detail }: Pick<Extract<Outcome, { kind: 'failed-before-response' }>, 'reason' | 'detail'>,
  serviceId: string,
  recentFailure?: string | null,
): RequestError {
  const code = reason === 'request-stalled' ? 'WTR_STREAM_TIMEOUT' : 'WTR_BACKEND_FAILED'
  const named = reason === 'malformed-response' || reason === 'unexpected-upgrade' ? `${reason}: ${detail}` : reason
  const details = { code, reason: named, 'service-id': serviceId }
  if (reason === 'request-stalled')
    return { status: 503, message: 'unable to stream request bytes', errorClass: 'waiter.StreamTimeout', details }
  const error = { status: 502, message: REQUEST_MESSAGES['backend-request-failed'], details }
  return recentFailure && isBrokenOff({ reason })
    ? { ...error, explanation: recentFailure, details: { ...details, 'recent-failure': recentFailure } }
    : error
}

/** The failure that queued requests get when this process stops. */
export const STOPPING: ServiceFailure = {
  code: 'WTR_STOPPING',
  message: 'This Waiter is stopping, and no instance was free in time. The request was not begun: send it again.',
}
/** The failure of a request whose session the leader could not look up. */
export const SESSION_UNKNOWN: ServiceFailure = {
  code: 'WTR_SESSION_UNKNOWN',
  message: 'Waiter could not find out which instance has this session. The request was not begun: send it again.',
}
/** The value of `Retry-After`. A process replacement, and most starts and restarts, finish within this time. */
const RETRY_SECS = '5'

/**
 * Builds the error for a service that cannot run, with a one-sentence reason and the details of the newest failed
 * instance. It is also used for {@link STOPPING} and {@link SESSION_UNKNOWN}.
 */
export function serviceFailureError(runtime: ServiceRuntime, failure: ServiceFailure): RequestError {
  if (failure === STOPPING || failure === SESSION_UNKNOWN)
    return {
      status: 503,
      message: failure.message,
      details: { code: failure.code, 'service-id': runtime.id },
      headers: [['retry-after', RETRY_SECS]],
    }
  const explanation = explanationOf(failure.details)
  return {
    status: 503,
    message: `Deployment error: ${failure.message}`,
    ...(explanation === '' ? {} : { explanation }),
    errorClass: 'waiter.DeploymentError',
    details: { ...failure.details, 'deployment-error': failure.code, 'service-id': runtime.id },
  }
}

/** Returns the leader's explanation. */
function explanationOf(details: ServiceFailure['details']): string {
  return [details?.cause, details?.advice].filter(text => typeof text === 'string').join(' ')
}

/** Converts a failure to resolve a request's service into an error response. */
export function requestErrorOf(error: DescriptorError): RequestError {
  return {
    status: error.status,
    message: error.message,
    details: error.details,
    ...(error.errorClass === undefined ? {} : { errorClass: error.errorClass }),
    ...(error.errorClass === 'waiter.Maintenance' ? { title: `${error.details.token} is Down For Maintenance` } : {}),
  }
}

/** Builds the error for a token that is in maintenance. */
export function maintenanceError({ token, owner, message }: Maintenance): {
  readonly ok: false
  readonly error: DescriptorError
} {
  const details = { token, owner }
  return { ok: false, error: { kind: 'forbidden', status: 503, message, errorClass: 'waiter.Maintenance', details } }
}
export function suspendedError(runtime: ServiceRuntime, suspension: SuspensionRecord): RequestError {
  return {
    status: 503,
    message: 'Service has been suspended',
    errorClass: 'waiter.Suspended',
    details: {
      'service-id': runtime.id,
      'suspended-at': new Date(suspension.time).toISOString(),
      'last-updated-by': suspension['last-updated-by'],
    },
  }
}

const SHORTAGES: Readonly<Record<SharedResource, { readonly name: string; readonly remedy: string }>> = {
  connections: {
    name: 'connections',
    remedy: 'add routers, or raise the limit on open files (ulimit -n) if it is low',
  },
  files: { name: 'open files', remedy: 'raise the limit on open files (ulimit -n)' },
  memory: { name: 'memory for queued requests', remedy: 'raise server-options.queued-bodies-bytes-max' },
}

/** Builds the error for a request whose service has its share of a resource that is short. */
export function shareError(shortage: SharedResource, serviceId: string): RequestError {
  const { name, remedy } = SHORTAGES[shortage]
  return {
    status: 503,
    message: `This router is short of ${name}, and this service has used up its share. The request was not begun: send it again.`,
    explanation: `If the service needs more, an administrator can ${remedy}.`,
    details: { code: 'WTR_SHARE_USED_UP', resource: shortage, 'service-id': serviceId },
    headers: [['retry-after', RETRY_SECS]],
  }
}

export function queueFullError(runtime: ServiceRuntime, maxQueueLength: number): RequestError {
  return {
    status: 503,
    message: 'Max queue length exceeded',
    errorClass: 'waiter.QueueLength',
    details: {
      'current-queue-length': runtime.machine.waiting + runtime.machine.waitingElsewhere,
      'max-queue-length': maxQueueLength,
      'outstanding-requests': runtime.counts.outstanding,
      'service-id': runtime.id,
    },
  }
}
