import type { IncomingHttpHeaders } from 'node:http'
import { withoutBrackets } from '@waiter/base'
import { readBody, sendRequest } from '@waiter/base/http'
import { OrderError } from './authority.ts'

/** The size limit of a response. A certificate with its chain has about 3 kB. */
export const RESPONSE_BYTES_MAX: number = 64 * 1024
/** The time limit of one request, including its response. */
export const REQUEST_MS_MAX = 30_000
/** An unused connection is closed before the server would close it, so that no request races with that. */
const IDLE_MS = 2_000

export interface Reply {
  readonly status: number
  readonly headers: IncomingHttpHeaders
  readonly text: string
}

/** Sends one request to the authority. @throws OrderError if no response arrives */
export type Transport = (method: 'GET' | 'HEAD' | 'POST', url: string, body?: string) => Promise<Reply>

export interface TransportOptions {
  /** The certificates (PEM) to trust instead of Node's. */
  readonly ca: string | undefined
  readonly userAgent: string
  /** Ends all requests. */
  readonly signal: AbortSignal
}

/** Creates a transport that speaks only HTTPS, and follows no redirects. */
export function createTransport({ ca, userAgent, signal }: TransportOptions): Transport {
  const agent = new (process.getBuiltinModule('node:https').Agent)({ keepAlive: true, timeout: IDLE_MS, ca })
  return async (method, url, body) => {
    const target = URL.parse(url)
    if (target?.protocol !== 'https:')
      throw new OrderError('bad-answer', 'reject', `The authority named "${url}", which is not an HTTPS URL.`)
    try {
      const response = await sendRequest({
        isSecure: true,
        agent,
        method,
        hostname: withoutBrackets(target.hostname),
        port: target.port,
        path: target.pathname + target.search,
        headers: { 'user-agent': userAgent, ...(body !== undefined && { 'content-type': 'application/jose+json' }) },
        body,
        signal: AbortSignal.any([signal, AbortSignal.timeout(REQUEST_MS_MAX)]),
      })
      const bytes = await readBody(response, RESPONSE_BYTES_MAX, () => new Error('its response is too large'))
      return { status: response.statusCode ?? 0, headers: response.headers, text: bytes.toString() }
    } catch (error) {
      const { name, message, code } = error as NodeJS.ErrnoException
      const cause = name === 'AbortError' ? `it has not answered in ${REQUEST_MS_MAX / 1_000} s` : message || code
      throw new OrderError('unreachable', 'wait', `Waiter cannot reach the authority at ${target.host}: ${cause}.`)
    }
  }
}
