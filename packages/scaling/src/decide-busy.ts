/** For this long, an instance is assumed to be working on a request. */
const UNANSWERED_MS_MIN = 60_000
/** And so many times as long as the slowest one that ended well lately. */
const SLOWEST_FACTOR = 2

export interface DecideBusyInput {
  /** For how long requests have run on the instance without an answer to any of them; undefined: none runs. */
  readonly unansweredMs: number | undefined
  /** How long the slowest request of the service took that ended well lately; 0: not known. */
  readonly slowestSuccessMs: number
}

/**
 * Says for how much longer, in ms, an instance that does not answer its health checks in time is busy and not sick (rule B1):
 * many servers do one thing at a time.
 */
export function decideBusy({ unansweredMs, slowestSuccessMs }: DecideBusyInput): number {
  if (unansweredMs === undefined) return 0
  return Math.max(0, Math.max(UNANSWERED_MS_MIN, SLOWEST_FACTOR * slowestSuccessMs) - unansweredMs)
}
