const BYPASS = 'x-waiter-bypass-interstitial='
/** How long the query parameter that skips the "service is starting" (interstitial) page stays valid. */
const BYPASS_MS = 10_000

/** The result of looking for the interstitial page's bypass parameter in a query. */
export interface InterstitialQuery {
  /** True if the last query parameter is a bypass that has not expired. */
  readonly isBypassed: boolean
  /** The query without the bypass parameter, even an invalid one. Null if nothing is left. */
  readonly rest: string | null
}

/** Removes the bypass parameter from a query. It is recognized only as the last parameter. */
export function readInterstitialQuery(query: string | null, nowMs: number): InterstitialQuery {
  if (query === null) return { isBypassed: false, rest: null }
  const start = query.lastIndexOf('&') + 1
  if (!query.startsWith(BYPASS, start)) return { isBypassed: false, rest: query }
  const value = query.slice(start + BYPASS.length)
  const untilMs = /^\d{1,15}$/.test(value) ? Number(value) : 0
  // Also reject an expiry more than `BYPASS_MS` in the future, because Waiter's "service is starting" page never
  // creates one.
  const isBypassed = nowMs <= untilMs && untilMs <= nowMs + BYPASS_MS
  return { isBypassed, rest: start === 0 ? null : query.slice(0, start - 1) }
}

/**
 * Returns the query to which the "service is starting" page, shown at `nowMs`, redirects. It has an added parameter
 * that skips that page for a short time.
 */
export function withBypass(query: string | null, nowMs: number): string {
  return `${query === null || query === '' ? '' : `${query}&`}${BYPASS}${nowMs + BYPASS_MS}`
}

/** Returns true if this request should get the interstitial page while the service starts. */
export function wantsInterstitial(request: {
  readonly interstitialSecs: number
  readonly isOnTheFly: boolean
  readonly accept: string | undefined
}): boolean {
  return request.interstitialSecs > 0 && !request.isOnTheFly && (request.accept ?? '').includes('text/html')
}
