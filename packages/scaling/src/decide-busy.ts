/** The minimum time for which an unresponsive instance is assumed to be working on a request. */
const UNANSWERED_MS_MIN = 60_000
/**
 * An instance that does not respond counts as busy rather than hung for at least this many times the duration of the
 * service's slowest recent successful request.
 */
const SLOWEST_FACTOR = 2

export interface DecideBusyInput {
  /** How long the instance has had requests without responding to any. Undefined if it has none. */
  readonly unansweredMs: number | undefined
  /** The duration of the service's slowest recent successful request, or 0 if it is unknown. */
  readonly slowestSuccessMs: number
}

/**
 * Returns for how many more milliseconds an instance whose health checks time out counts as busy, not unhealthy (rule
 * B1). Many servers handle only one request at a time.
 */
export function decideBusy({ unansweredMs, slowestSuccessMs }: DecideBusyInput): number {
  if (unansweredMs === undefined) return 0
  return Math.max(0, Math.max(UNANSWERED_MS_MIN, SLOWEST_FACTOR * slowestSuccessMs) - unansweredMs)
}
