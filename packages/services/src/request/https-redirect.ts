const KEEPS_METHOD = 307
const PERMANENT = 301

/**
 * Builds the redirect to HTTPS: 301 for GET and HEAD (browsers cache it), and 307 for other
 * methods, which must not change to GET.
 *
 * @param port the port of Waiter's TLS listener, if it is not 443
 */
export function redirectToHttps(request: {
  readonly method: string
  /** The host name, without a port. */
  readonly host: string
  readonly path: string
  readonly query: string | null
  readonly port?: number | undefined
}): { readonly status: number; readonly location: string } {
  const { method, host, path, query, port } = request
  const authority = port === undefined || port === 443 ? host : `${host}:${port}`
  return {
    status: method === 'GET' || method === 'HEAD' ? PERMANENT : KEEPS_METHOD,
    location: `https://${authority}${path}${query === null ? '' : `?${query}`}`,
  }
}
