import type { IncomingMessage } from 'node:http'

/** The `authorization` header is truncated to this length, which is enough to recognize it but not to reuse it. */
const AUTHORIZATION_CHARS_MAX = 15

/** Describes a request, for `/request-info` and the WebSocket message `request-info`. */
export function requestInfo(request: IncomingMessage, requestBytes: number): Record<string, unknown> {
  const target = request.url ?? '/'
  const questionMark = target.indexOf('?')
  const headers: Record<string, unknown> = {}
  for (const [name, value] of Object.entries(request.headers)) if (!name.startsWith(':')) headers[name] = value
  const { cookie } = request.headers
  for (const name of ['authorization', 'x-waiter-authorization'])
    if (headers[name] !== undefined) headers[name] = String(headers[name]).slice(0, AUTHORIZATION_CHARS_MAX)
  return {
    cookies: cookie === undefined ? [] : cookie.split(';').map(one => one.trim()),
    headers,
    'protocol-version': `HTTP/${request.httpVersion}`,
    'query-string': questionMark < 0 ? '' : target.slice(questionMark + 1),
    'request-length': requestBytes,
    'request-method': request.method,
    'request-version': `HTTP/${request.httpVersion}`,
    uri: questionMark < 0 ? target : target.slice(0, questionMark),
  }
}
