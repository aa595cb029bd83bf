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
  | 'closed' // The backend closed before the response headers were complete.
  | 'reset' // The connection failed with an error.
  | 'gone-away' // HTTP/2 GOAWAY: unprocessed, but too much of the body was sent for a retry.
  | 'malformed-response' // The response headers break a rule that the README lists.
  | 'unexpected-upgrade' // The backend sent 101 without an upgrade request.
  | 'request-stalled' // the backend stopped reading the request body (streamIdleTimeoutMs)

/** Marks a failure that the backend may have meant, as a gRPC server does at the deadline of a call. */
interface Cancelled {
  /** The backend reset its HTTP/2 stream with CANCEL. */
  readonly isCancelled?: true
}

/** Marks an outcome after which the backend may still be working on a response that is no longer needed. */
interface Abandoned {
  /** The backend is still busy, and `onBackendFree` will be called once. Set only for targets with that method. */
  readonly isBackendBusy?: true
}

/**
 * How one `forward()` ended; reported exactly once per call.
 *
 * After `not-sent`, `failed-before-response`, `response-timeout` and `declined` the client still waits: the owner must call
 * `forward()` or `respond()`. After every other kind the exchange is over.
 */
export type Outcome =
  /**
   * The response, or the tunnel for status 101, was relayed completely. The byte counts are wire bytes, including
   * headers. For HTTP/2 they count header names, header values and bodies.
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
   * The exchange failed before the response headers. If `retryable` is set, `forward()` may be called once more with
   * `isRepeated`: the method is idempotent, the body is unread, no response byte has arrived, and the request has not
   * been retried yet.
   */
  | ({
      readonly kind: 'failed-before-response'
      readonly reason: FailureReason
      readonly detail: string
      readonly retryable: boolean
      /**
       * The request is not `retryable` only because this was its retry, and the connection was reset. A process that is
       * ending accepts connections for a moment after it has closed the first one, and resets them unread.
       */
      readonly isRetryReset?: true
    } & Abandoned &
      Cancelled)
  /** No response headers arrived within `responseTimeoutMs` of the last request byte. */
  | ({ readonly kind: 'response-timeout' } & Abandoned)
  /** The target has set `isDeclined`, so the response was dropped, together with its connection or stream. */
  | { readonly kind: 'declined'; readonly isBackendBusy?: never }
  /** The response failed midway. The engine has already aborted it in a way that the client can detect. */
  | ({
      readonly kind: 'failed-mid-response'
      readonly status: number
      readonly detail: string
      /** The backend sent nothing for `streamIdleTimeoutMs`. */
      readonly isStalled?: true
    } & Abandoned &
      Cancelled)
  | ({ readonly kind: 'client-gone'; readonly phase: ClientPhase } & Abandoned)
  /** The client stopped sending or reading, and was disconnected. It got 408 if no response had begun. */
  | ({ readonly kind: 'client-stalled'; readonly phase: ClientPhase } & Abandoned)
  /**
   * The request body had invalid framing, so the connection was closed. The client got 400 if no response had begun.
   */
  | ({ readonly kind: 'client-malformed'; readonly detail: string } & Abandoned)
  /** The owner called `abort()`, or the server was closed. */
  | ({ readonly kind: 'aborted' } & Abandoned)

/** Outcomes that may leave a backend with an abandoned request. */
export type AbandonedOutcome = Exclude<Outcome, { readonly kind: 'completed' | 'not-sent' | 'declined' }>
