/** A load is steady while it is at most this multiple of the reported one, plus `STEADY_EXTRA` requests. */
const STEADY_FACTOR = 1.25
const STEADY_EXTRA = 2
/** A load below this share of the reported one is not steady, because the leader would go on counting ended requests. */
const STEADY_SHARE_MIN = 0.5

/** The figures of a service's last load report. */
export interface ReportedLoad {
  readonly load: number
  readonly waiting: number
  /** The requests that have failed, were refused or were given up, as a running total. */
  readonly problems: number
}

/** Returns true if no request waited at the report, there has been no problem since, and the load is near the reported one. */
export function isNearReported(reported: ReportedLoad, load: number, problems: number): boolean {
  if (reported.waiting > 0 || reported.problems !== problems) return false
  return load >= reported.load * STEADY_SHARE_MIN && load <= reported.load * STEADY_FACTOR + STEADY_EXTRA
}
