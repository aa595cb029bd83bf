import { WaiterError } from '@waiter/base'
import { parseJson } from '../../parse-json.ts'
import type { Status } from './objects.ts'

const MESSAGE_CHARS_MAX = 2_000
/**
 * The longest `Retry-After` delay that is honored, so that a proxy in front of the API server cannot make Waiter wait
 * for hours before it reopens a watch.
 */
const RETRY_AFTER_MS_MAX = 60_000

/** A call that the API server refused, or did not answer. */
export class ApiError extends WaiterError {
  override readonly name: string = 'ApiError'
  /** The HTTP status of the response, or 0 if there was no response. */
  readonly httpStatus: number
  /** The Kubernetes reason, such as `AlreadyExists` or `Conflict`. Empty if the server gave none. */
  readonly reason: string
  /** How long the server asks clients to wait. */
  readonly retryAfterMs: number

  constructor(message: string, facts: { httpStatus: number; reason?: string; retryAfterMs?: number; cause?: unknown }) {
    const { httpStatus, cause } = facts
    const isUnavailable = httpStatus === 0 || httpStatus === 429 || httpStatus >= 500
    super(message, {
      code: isUnavailable ? 'WTR_KUBERNETES_UNAVAILABLE' : 'WTR_KUBERNETES_REFUSED',
      status: 503,
      // A conflict (409) is transient, and expired credentials (401) are reloaded, so both can be retried.
      retryable: isUnavailable || httpStatus === 409 || httpStatus === 401,
      ...(cause === undefined ? {} : { cause }),
    })
    this.httpStatus = httpStatus
    this.reason = facts.reason ?? ''
    this.retryAfterMs = facts.retryAfterMs ?? 0
  }
}

/** Parses the API server's error response. The body is not always a `Status` object: a 429 is plain text. */
export function readApiError(call: string, httpStatus: number, body: string, retryAfter: string | undefined): ApiError {
  const status: Status = Object(parseJson(body))
  const text = String(status.message ?? body)
    .trim()
    .slice(0, MESSAGE_CHARS_MAX)
  const seconds = Number(retryAfter ?? status.details?.retryAfterSeconds ?? 0)
  return new ApiError(`Kubernetes answered ${call} with ${httpStatus}: ${text}`, {
    httpStatus,
    reason: status.reason ?? '',
    retryAfterMs: Number.isFinite(seconds) ? Math.min(seconds * 1000, RETRY_AFTER_MS_MAX) : 0,
  })
}

/** Whether the server refused with this reason: `NotFound`, `AlreadyExists`, `Conflict`. */
export function hasReason(error: unknown, reason: string): boolean {
  return error instanceof ApiError && error.reason === reason
}

export function hasStatus(error: unknown, httpStatus: number): boolean {
  return error instanceof ApiError && error.httpStatus === httpStatus
}

/** Returns the result of a call, or undefined if the object does not exist. */
export async function unlessGone<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (error) {
    if (hasReason(error, 'NotFound')) return undefined
    throw error
  }
}
