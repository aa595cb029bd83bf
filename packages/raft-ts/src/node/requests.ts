import { RaftNodeError } from './errors.ts'

/** The timeout and the cancellation of a request. */
export interface RequestOptions {
  /** The timeout, rounded up to whole ticks. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
}

/** A pending request and its promise. Only the first `resolve` or `reject` has an effect. */
export class Request<T> {
  readonly #outcome = Promise.withResolvers<T>()
  readonly promise: Promise<T> = this.#outcome.promise
  readonly deadlineTick: number
  /**
   * Whether the request has been passed to the Raft state machine (`RawNode`). After that, it may take effect even if
   * its promise is rejected.
   */
  isUnderWay = false
  #isSettled = false
  readonly #onSettled: () => void

  constructor(deadlineTick: number, onSettled: () => void) {
    this.deadlineTick = deadlineTick
    this.#onSettled = onSettled
  }

  get isSettled(): boolean {
    return this.#isSettled
  }

  resolve(value: T): void {
    if (this.#settle()) this.#outcome.resolve(value)
  }

  reject(error: RaftNodeError): void {
    if (this.#settle()) this.#outcome.reject(error)
  }

  #settle(): boolean {
    if (this.#isSettled) return false
    this.#isSettled = true
    this.#onSettled()
    return true
  }
}

/** The part of a request that is needed to expire or reject it. */
export type OpenRequest = Pick<Request<never>, 'deadlineTick' | 'isUnderWay' | 'reject'>

/** The pending requests of a node. Each one settles with its result, at its deadline, or when the node stops. */
export class Requests {
  readonly #tickMs: number
  readonly #open = new Set<OpenRequest>()
  #tick = 0

  constructor(tickMs: number) {
    this.#tickMs = tickMs
  }

  get count(): number {
    return this.#open.size
  }

  open<T>(options: Required<Pick<RequestOptions, 'timeoutMs'>> & RequestOptions): Request<T> {
    const { timeoutMs, signal } = options
    const deadlineTick = this.#tick + Math.max(1, Math.ceil(timeoutMs / this.#tickMs))
    const onAbort = (): void => request.reject(expired(request, 'The caller gave up'))
    const request = new Request<T>(deadlineTick, () => {
      this.#open.delete(request)
      signal?.removeEventListener('abort', onAbort)
    })
    this.#open.add(request)
    if (signal?.aborted === true) onAbort()
    else signal?.addEventListener('abort', onAbort, { once: true })
    return request
  }

  /** Advances one tick, and fails the requests that have timed out. */
  tick(): void {
    this.#tick++
    for (const request of this.#open) {
      if (request.deadlineTick <= this.#tick) request.reject(expired(request, 'The time-out passed'))
    }
  }

  /** Rejects all pending requests when the node stops. */
  rejectAll(reasonOf: (request: OpenRequest) => RaftNodeError): void {
    for (const request of this.#open) request.reject(reasonOf(request))
  }
}

function expired(request: OpenRequest, what: string): RaftNodeError {
  const outcome = request.isUnderWay ? 'unknown' : 'notHappened'
  const consequence = request.isUnderWay ? 'it may still happen' : 'nothing happened'
  return new RaftNodeError(`${what} before the raft group answered; ${consequence}.`, { code: 'RAFT_TIMEOUT', outcome })
}
