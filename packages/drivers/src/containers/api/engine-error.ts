import { ObstacleError, refusedStart } from '@waiter/schedulers'
import type { Obstacle } from '@waiter/services'
import { parseJson } from '../../parse-json.ts'

const MESSAGE_CHARS_MAX = 2_000

/** A call that the container engine refused, or did not answer. */
export class EngineError extends ObstacleError {
  override readonly name: string = 'EngineError'
  /** The HTTP status of the response, or 0 if there was none. Without a response, the call may still take effect. */
  readonly httpStatus: number
  /** The engine's own words, or the reason why it did not answer. */
  readonly reason: string

  constructor(message: string | Obstacle, facts: { httpStatus: number; reason: string; cause?: unknown }) {
    const { httpStatus, cause } = facts
    super(typeof message === 'string' ? refusedStart(message) : message, {
      code: httpStatus === 0 ? 'WTR_PLATFORM_UNREACHABLE' : 'WTR_ENGINE_REFUSED',
      status: 503,
      retryable: httpStatus === 0,
      ...(cause === undefined ? {} : { cause }),
    })
    this.httpStatus = httpStatus
    this.reason = facts.reason
  }
}

/** Creates the error for a response with an error status. The body is usually JSON with a `message`. */
export function readEngineError(call: string, httpStatus: number, body: string): EngineError {
  const { message } = Object(parseJson(body)) as { message?: unknown }
  const reason = (typeof message === 'string' ? message : body).trim().slice(0, MESSAGE_CHARS_MAX)
  return new EngineError(`The container engine answered ${call} with ${httpStatus}: ${reason}`, { httpStatus, reason })
}

const SILENCE_BY_CODE: Readonly<Record<string, { readonly why: string; readonly advice?: string }>> = {
  ENOENT: {
    why: 'the socket does not exist',
    advice: 'Start Docker or Podman, or correct scheduler-config.containers.socket',
  },
  ECONNREFUSED: { why: 'nothing listens on the socket', advice: 'Start Docker or Podman' },
  EACCES: { why: "Waiter's account may not open the socket. Add the account to the socket's group" },
  ECONNRESET: { why: 'it closed the connection' },
  EPIPE: { why: 'it closed the connection' },
}

/** Creates the error for a call without a complete response. */
export function describeSilence(socket: string, cause: unknown): EngineError {
  const { code = '', message } = cause as NodeJS.ErrnoException
  const { why, advice } = SILENCE_BY_CODE[code] ?? { why: message }
  return new EngineError(
    {
      cause: 'engine-unreachable',
      message: `Cannot reach the container engine at ${socket}: ${why}.`,
      advice: advice && `${advice}.`,
    },
    { httpStatus: 0, reason: advice ? `${why}. ${advice}` : why, cause },
  )
}

/** Whether the engine answered with this status. The status 0 means that it did not answer. */
export function hasStatus(error: unknown, httpStatus: number): error is EngineError {
  return error instanceof EngineError && error.httpStatus === httpStatus
}

/** Returns the result of a call, or undefined if the object does not exist. */
export async function unlessGone<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call
  } catch (error) {
    if (hasStatus(error, 404)) return undefined
    throw error
  }
}
