import type { Logger } from '@waiter/base'

const PAUSE_MS = 60_000

/**
 * Returns a function that logs, at most once a minute, that a client has all the streams that its connection allows.
 * The client holds its further requests back, so they appear in no queue and in no request log.
 */
export function createStreamLimitWarning(log: Logger, nowMs: () => number): (client: string) => void {
  let nextAtMs = Number.NEGATIVE_INFINITY
  return client => {
    if (nowMs() < nextAtMs) return
    nextAtMs = nowMs() + PAUSE_MS
    log.warn(
      { client },
      'an HTTP/2 connection has reached its limit of streams, so further requests wait in the client. ' +
        'Raise server-options.http2-streams-max, or let the client open more connections',
    )
  }
}
