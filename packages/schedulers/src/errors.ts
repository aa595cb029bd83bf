import { type Term, WaiterError, type WaiterErrorOptions } from '@waiter/base'
import { type DataProblem, describeObstacle, type Obstacle } from '@waiter/services'

/** Why a platform cannot start a service, for example because its image cannot be pulled. */
export interface StartError {
  readonly code: string
  /** The message from the platform. */
  readonly message: string
  readonly advice: string
}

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
  WTR_NO_SUCH_HOST: { status: 404, retryable: false },
  WTR_NO_TASKS: { status: 400, retryable: false },
  WTR_NO_SUCH_TASK: { status: 404, retryable: false },
  WTR_MARATHON_BUSY: { status: 503, retryable: true },
  WTR_MARATHON_REFUSED: { status: 503, retryable: false },
  WTR_TOO_MANY_WATCHERS: { status: 503, retryable: true },
} as const

/** Codes of the failures that schedulers report. */
export type SchedulerErrorCode = keyof typeof ERRORS

/** A failure that keeps instances from starting, and knows its cause. */
export class ObstacleError extends WaiterError {
  readonly obstacle: Obstacle

  constructor(obstacle: Obstacle, options: WaiterErrorOptions) {
    super(describeObstacle(obstacle), options)
    this.obstacle = obstacle
  }
}

/** Returns the obstacle that a failure of a start stands for. */
export function obstacleOf(error: Error): Obstacle {
  return error instanceof ObstacleError ? error.obstacle : refusedStart(error.message)
}

/** Creates an obstacle of which nothing is known but a message. */
export function refusedStart(message: string): Obstacle {
  return { cause: 'start-refused', message }
}

/** Creates the error for a code. `message` tells users what is wrong, where, and how to fix it. */
export function schedulerError(code: SchedulerErrorCode, message: string | Obstacle, cause?: unknown): WaiterError {
  const options = { code, ...ERRORS[code], ...(cause === undefined ? {} : { cause }) }
  return typeof message === 'string' ? new WaiterError(message, options) : new ObstacleError(message, options)
}

/** Creates the error for a service that cannot get its data directory. Requests for it fail with the same problem. */
export function dataUnavailable(problem: DataProblem): WaiterError {
  const code = 'WTR_DATA_UNAVAILABLE'
  return new ObstacleError(obstacleOfProblem(problem), { code, ...ERRORS[code], details: { problem } })
}

export function obstacleOfProblem({ code, message, advice }: StartError): Obstacle {
  return { cause: code, message, advice }
}

export function fencedError(term: Term, highest: Term): WaiterError {
  return schedulerError('WTR_FENCED', `A leader of term ${highest} has acted already; this one has term ${term}.`)
}
