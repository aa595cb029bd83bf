/** The phase of a request in which its client disconnected or stalled. */
export type ClientPhase = 'request-body' | 'waiting' | 'response' | 'tunnel'

/**
 * Why no part of a request reached a backend.
 * - `stale`: the pooled connection was dead and the method is not idempotent, or the backend sent GOAWAY before it
 *   processed the request. The instance is probably healthy, so it can be retried.
 * - `unprocessed`: the backend is overloaded and rejected the request without processing it (HTTP/2 REFUSED_STREAM).
 */
export type NotSentReason = 'refused' | 'connect-timeout' | 'connect-error' | 'stale' | 'unprocessed'

/** Why an exchange failed while the client had not yet seen a response head. */
export type FailureReason =
  | 'closed' // the backend closed before a whole response head
  | 'reset' // the connection broke with an error
  | 'gone-away' // HTTP/2: dropped unprocessed (GOAWAY), but too much of the body was sent to retry it
  | 'malformed-response' // the head breaks a rule of the README's list
  | 'unexpected-upgrade' // 101 without an upgrade request
  | 'request-stalled' // the backend stopped reading the request body (streamIdleTimeoutMs)

/** The response is no longer needed, but the backend may still be working on it. */
interface Abandoned {
  /** The backend is still busy, and `onBackendFree` will be called once. Set only for targets with that method. */
  readonly isBackendBusy?: true
}

/**
 * How one `forward()` ended; reported exactly once per call.
 *
 * After `not-sent`, `failed-before-response` and `response-timeout` the client still waits: the owner must call
 * `forward()` or `respond()`. After every other kind the exchange is over.
 */
export type Outcome =
  /**
   * Response (or, with status 101, tunnel) relayed to its end. Bytes are those on the wire, heads included; over HTTP/2
   * those of names, values and bodies.
   */
  | {
      readonly kind: 'completed'
      readonly status: number
      readonly requestBytes: number
      readonly responseBytes: number
      /** The cause of a tunnel's end. Absent for ordinary responses. */
      readonly tunnelEnd?: 'client' | 'upstream' | 'idle' | 'drain' | 'age'
    }
  /** No byte reached a backend, so any method is safe to retry. `code` is the system error, such as ECONNREFUSED. */
  | { readonly kind: 'not-sent'; readonly reason: NotSentReason; readonly code: string }
  /**
   * `retryable`: `forward()` may be called once more, with `isRepeated`. The method is idempotent, the body is untouched, not a
   * byte of a response came, and the request has not been repeated before.
   */
  | ({
      readonly kind: 'failed-before-response'
      readonly reason: FailureReason
      readonly detail: string
      readonly retryable: boolean
    } & Abandoned)
  /** No response head within `responseTimeoutMs` of the last request byte sent. */
  | ({ readonly kind: 'response-timeout' } & Abandoned)
  /** The response failed midway. The engine has already aborted it in a way that the client can detect. */
  | ({ readonly kind: 'failed-mid-response'; readonly status: number; readonly detail: string } & Abandoned)
  | ({ readonly kind: 'client-gone'; readonly phase: ClientPhase } & Abandoned)
  /** The client neither sends nor reads. It got 408 if no response had begun, and was disconnected. */
  | ({ readonly kind: 'client-stalled'; readonly phase: ClientPhase } & Abandoned)
  /** The request body broke the framing rules; answered 400 if no response had begun, and closed. */
  | ({ readonly kind: 'client-malformed'; readonly detail: string } & Abandoned)
  /** The owner called `abort()`, or the server was closed. */
  | ({ readonly kind: 'aborted' } & Abandoned)

/** Outcomes that may leave a backend with an abandoned request. */
export type AbandonedOutcome = Exclude<Outcome, { readonly kind: 'completed' | 'not-sent' }>
