import { type Term, WaiterError } from '@waiter/base'
import type { DataProblem } from '@waiter/services'

/** The errors that a scheduler reports, each with its HTTP status and whether a retry may help. */
const ERRORS = {
  WTR_FENCED: { status: 409, retryable: false },
  WTR_NO_SUCH_SERVICE: { status: 404, retryable: false },
  WTR_NO_SUCH_INSTANCE: { status: 404, retryable: false },
  WTR_UNSUPPORTED_SERVICE: { status: 400, retryable: false },
  WTR_NO_ACCOUNT: { status: 400, retryable: false },
  WTR_SECRETS_UNAVAILABLE: { status: 503, retryable: false },
  WTR_UNFIT_HOST: { status: 503, retryable: false },
  WTR_BAD_PATH: { status: 400, retryable: false },
  WTR_NO_FREE_PORT: { status: 503, retryable: true },
  WTR_DATA_UNAVAILABLE: { status: 503, retryable: false },
  WTR_START_FAILED: { status: 503, retryable: true },
  WTR_STATE_NOT_WRITTEN: { status: 503, retryable: true },
  WTR_SCHEDULER_STOPPED: { status: 503, retryable: true },
  WTR_HOST_UNREACHABLE: { status: 503, retryable: true },
  WTR_PLATFORM_UNREACHABLE: { status: 503, retryable: true },
  WTR_NO_HOST: { status: 503, retryable: true },
  WTR_MARATHON_BUSY: { status: 503, retryable: true },
  WTR_MARATHON_REFUSED: { status: 503, retryable: false },
  WTR_TOO_MANY_WATCHERS: { status: 503, retryable: true },
} as const

/** Codes of the failures that schedulers report. */
export type SchedulerErrorCode = keyof typeof ERRORS

/** Creates the error for a code. `message` tells users what is wrong, where, and how to fix it. */
export function schedulerError(code: SchedulerErrorCode, message: string, cause?: unknown): WaiterError {
  return new WaiterError(message, { code, ...ERRORS[code], ...(cause === undefined ? {} : { cause }) })
}

/** Creates the error for a service that cannot get its data directory. Requests for it fail with the same problem. */
export function dataUnavailable(problem: DataProblem): WaiterError {
  const code = 'WTR_DATA_UNAVAILABLE'
  return new WaiterError(`${problem.message} ${problem.advice}`, { code, ...ERRORS[code], details: { problem } })
}

export function fencedError(term: Term, highest: Term): WaiterError {
  return schedulerError('WTR_FENCED', `A leader of term ${highest} has acted already; this one has term ${term}.`)
}
