/** Logs and traces have this in place of a query, whose names can be as secret as its values. */
export const HIDDEN_QUERY = 'REDACTED'

/** Matches the parameters of Waiter's API that name what a call is about. */
const SUBJECT = /^(?:token|service-id|tag|to|version)=/
/** Matches the pages that carry the path and the query of a request to a service, such as `/waiter-consent/reset`. */
const OF_A_SERVICE = /^\/waiter-[^/]*\//

/** Hides the query of a call to Waiter's API, except for the parameters that name its subject. */
export function hideApiQuery(path: string, query: string): string {
  if (OF_A_SERVICE.test(path)) return HIDDEN_QUERY
  const parameters = query.split('&')
  const shown = parameters.filter(parameter => SUBJECT.test(parameter))
  return (shown.length === parameters.length ? shown : [...shown, HIDDEN_QUERY]).join('&')
}

/** Hides the query and the fragment of a URL. */
export function hideInUrl(url: string | undefined): string | undefined {
  return url?.replace(/([?#]).*/s, `$1${HIDDEN_QUERY}`)
}
