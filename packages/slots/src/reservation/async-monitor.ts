import type { Millis } from '@waiter/base'

/** The timeout and check interval of an asynchronous request. */
export interface AsyncTimes {
  /**
   * How long the finished result of an asynchronous request waits for the client to fetch it, and how long the instance
   * may leave status checks unanswered.
   */
  readonly requestTimeoutMs: number
  readonly checkIntervalMs: number
}

/** Where a response's `location` header points: nowhere, to the instance itself, or elsewhere. */
export type LocationKind = 'none' | 'own' | 'foreign'

/** The result of a status check of an asynchronous request. */
export type StatusCheck =
  | { readonly kind: 'answered'; readonly status: number; readonly location: LocationKind }
  /** The check timed out. The instance may be busy with the request itself. */
  | { readonly kind: 'unanswered' }
  /** The connection failed or broke. */
  | { readonly kind: 'unreachable' }

/** The next step: check again at the given time, or release the slot with the given status. */
export type AsyncVerdict =
  | { readonly kind: 'check'; readonly atMs: Millis }
  | { readonly kind: 'end'; readonly status: 'success' | 'instance-error' }

/** A client's status or result call for an asynchronous request, with the instance's response. */
export interface AsyncCall {
  readonly about: 'status' | 'result'
  readonly method: string
  readonly status: number
  readonly location: LocationKind
}

/** The limit on status checks within the request's timeout. */
export const ASYNC_CHECKS_MAX = 50
/** The minimum interval between status checks, whatever the request asks for. */
export const ASYNC_CHECK_INTERVAL_MS_MIN = 50
/** An asynchronous request holds its slot for at most four hours, whatever the instance responds. */
export const ASYNC_SLOT_MS_MAX = 14_400_000

const ENDED: AsyncVerdict = { kind: 'end', status: 'success' }
const LOST: AsyncVerdict = { kind: 'end', status: 'instance-error' }

/**
 * Decides how long the slot of one asynchronous request stays in use (rules AS1 to AS6). It does no I/O: the caller
 * polls the instance, and passes in the time and the result.
 */
export class AsyncMonitor {
  readonly #times: AsyncTimes
  readonly #startedAtMs: Millis

  constructor(times: AsyncTimes, startedAtMs: Millis) {
    this.#times = times
    this.#startedAtMs = startedAtMs
  }

  /** When the first status check is due. */
  get firstCheckAtMs(): Millis {
    return this.#startedAtMs + this.#intervalMs(this.#startedAtMs)
  }

  /** Handles the result of a status check. */
  onCheck(check: StatusCheck, nowMs: Millis): AsyncVerdict {
    const ageMs = nowMs - this.#startedAtMs
    if (check.kind === 'unreachable') return LOST
    if (ageMs >= ASYNC_SLOT_MS_MAX) return ENDED
    const isInTime = ageMs < this.#times.requestTimeoutMs
    if (check.kind === 'unanswered') return isInTime ? this.#again(nowMs) : LOST
    if (isWorking(check.status)) return this.#again(nowMs)
    return isReady(check) && isInTime ? this.#again(nowMs) : ENDED
  }

  #again(nowMs: Millis): AsyncVerdict {
    return { kind: 'check', atMs: Math.min(nowMs + this.#intervalMs(nowMs), this.#startedAtMs + ASYNC_SLOT_MS_MAX) }
  }

  /** Returns the check interval. It grows with age, so that the longest request costs a few hundred checks. */
  #intervalMs(nowMs: Millis): number {
    const { requestTimeoutMs, checkIntervalMs } = this.#times
    const spreadMs = Math.max(requestTimeoutMs, nowMs - this.#startedAtMs) / ASYNC_CHECKS_MAX
    return Math.max(ASYNC_CHECK_INTERVAL_MS_MIN, Math.min(Math.max(checkIntervalMs, spreadMs), requestTimeoutMs))
  }
}

/** Returns true if this response to the client ends the asynchronous request (rule AS6). */
export function endsAsyncRequest({ about, method, status, location }: AsyncCall): boolean {
  if (about === 'result') return true
  if (method === 'DELETE') return status === 200 || status === 204
  return status === 410 || (status === 303 && location === 'foreign')
}

function isWorking(status: number): boolean {
  return status === 200 || status === 202
}

/** Returns true if the response says that the result can be fetched from the instance. */
function isReady({ status, location }: { readonly status: number; readonly location: LocationKind }): boolean {
  return status === 303 && location === 'own'
}
