import type { IncomingMessage } from 'node:http'
import { type Clock, sleep } from '@waiter/base'
import { readBody, sendRequest } from '@waiter/base/http'
import { schedulerError } from '@waiter/schedulers'
import { computeRetryDelayMs } from '@waiter/schedulers/driver'
import { ApiError, readApiError } from './api-error.ts'
import type { Connection } from './connection.ts'

/**
 * The timeout of a call, including retries. An overloaded server queues a call for up to 15 s before it returns 429.
 */
export const CALL_MS_MAX = 20_000
/** The response size limit. It is large enough for a page of ReplicaSets with the largest service definitions. */
const BODY_BYTES_MAX = 128 * 1024 * 1024
/**
 * The limit on attempts per API call after 5xx responses or broken connections. When it is reached, the call fails, and
 * the leader later retries the scaling operation with an up-to-date instance count.
 */
const ATTEMPTS_MAX = 4

export type Query = Readonly<Record<string, string | number | undefined>>

interface Call {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'
  readonly path: string
  readonly query?: Query
  readonly body?: object
}

export interface ApiClientOptions {
  readonly connection: Connection
  readonly clock: Clock
  /** Aborts all API calls when this node stops leading, so that a deposed leader does not retry its writes. */
  readonly signal: AbortSignal
}

/** Calls the Kubernetes API on kept-alive connections. Failed calls are retried, so every call must be safe to repeat. */
export class ApiClient {
  readonly #options: ApiClientOptions

  constructor(options: ApiClientOptions) {
    this.#options = options
    options.signal.addEventListener('abort', () => options.connection.close(), { once: true })
  }

  get<T>(path: string, query: Query = {}): Promise<T> {
    return this.#call<T>({ method: 'GET', path, query })
  }

  create<T>(path: string, body: object): Promise<T> {
    return this.#call<T>({ method: 'POST', path, body })
  }

  replace<T>(path: string, body: object): Promise<T> {
    return this.#call<T>({ method: 'PUT', path, body })
  }

  /** Sends an array as a JSON patch, and an object as a merge patch. */
  patch<T>(path: string, body: object): Promise<T> {
    return this.#call<T>({ method: 'PATCH', path, body })
  }

  delete<T>(path: string, body: object = {}): Promise<T> {
    return this.#call<T>({ method: 'DELETE', path, body })
  }

  /** Opens a streamed response, without retries. @throws ApiError if the server refuses */
  async open(path: string, query: Query, signal: AbortSignal): Promise<IncomingMessage> {
    const call: Call = { method: 'GET', path, query }
    const response = await this.#send(call, 'stream', signal)
    if (response.statusCode === 200) return response
    throw readApiError(describe(call), response.statusCode ?? 0, await readText(response), retryAfterOf(response))
  }

  async #call<T>(call: Call): Promise<T> {
    const { clock, signal } = this.#options
    const deadlineMs = clock.nowMs() + CALL_MS_MAX
    for (let attempt = 1; !signal.aborted; attempt++) {
      try {
        return await this.#callOnce<T>(call)
      } catch (error) {
        if (!(error instanceof ApiError) || error.code !== 'WTR_KUBERNETES_UNAVAILABLE') throw error
        const pauseMs = Math.max(error.retryAfterMs, computeRetryDelayMs(attempt - 1))
        const hasAttempts = attempt < ATTEMPTS_MAX || error.httpStatus === 429
        if (!hasAttempts || clock.nowMs() + pauseMs > deadlineMs) throw error
        await sleep(clock, pauseMs, signal)
      }
    }
    throw schedulerError('WTR_SCHEDULER_STOPPED', 'This node does not lead any more.')
  }

  async #callOnce<T>(call: Call): Promise<T> {
    const end = new AbortController()
    const abort = (): void => end.abort()
    const timeout = setTimeout(abort, CALL_MS_MAX)
    this.#options.signal.addEventListener('abort', abort)
    try {
      const response = await this.#send(call, 'call', end.signal)
      const body = await readText(response)
      const { statusCode = 0 } = response
      if (statusCode >= 200 && statusCode < 300) return JSON.parse(body) as T
      throw readApiError(describe(call), statusCode, body, retryAfterOf(response))
    } catch (error) {
      if (end.signal.aborted) throw noAnswer(call, `timed out after ${CALL_MS_MAX / 1000} s`)
      if (error instanceof ApiError) throw error
      throw noAnswer(call, error instanceof SyntaxError ? 'the response is not JSON' : error)
    } finally {
      clearTimeout(timeout)
      this.#options.signal.removeEventListener('abort', abort)
    }
  }

  async #send(call: Call, kind: 'call' | 'stream', signal: AbortSignal): Promise<IncomingMessage> {
    const { url, options, noteResult } = this.#options.connection
    const base = await options(kind).catch(cause => {
      // This message is shown to users. The output of a credential plugin goes only to the log.
      throw new ApiError('Waiter cannot get the credentials that its kubeconfig names', { httpStatus: 0, cause })
    })
    const text = call.body === undefined ? undefined : JSON.stringify(call.body)
    const response = await sendRequest({
      ...base,
      isSecure: url.protocol === 'https:',
      hostname: url.hostname.replace(/^\[|\]$/g, ''),
      port: url.port,
      method: call.method,
      path: `${url.pathname.replace(/\/$/, '')}${call.path}${renderQuery(call.query)}`,
      headers: { ...base.headers, accept: 'application/json', 'user-agent': 'waiter', ...contentHeaders(call, text) },
      body: text,
      signal,
    }).catch(cause => {
      noteResult(base, false)
      throw noAnswer(call, cause)
    })
    noteResult(base, true)
    return response
  }
}

function contentHeaders({ method, body }: Call, text: string | undefined): Record<string, string | number> {
  if (text === undefined) return {}
  const type =
    method === 'PATCH' ? `application/${Array.isArray(body) ? 'json' : 'merge'}-patch+json` : 'application/json'
  return { 'content-type': type, 'content-length': Buffer.byteLength(text) }
}

function renderQuery(query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined)
  return given.length === 0
    ? ''
    : `?${new URLSearchParams(given.map(([key, value]): [string, string] => [key, String(value)]))}`
}

function describe({ method, path }: Call): string {
  return `${method} ${path}`
}

function noAnswer(call: Call, cause: unknown): ApiError {
  const why = cause instanceof Error ? cause.message || (cause as NodeJS.ErrnoException).code : String(cause)
  return new ApiError(`Kubernetes did not answer ${describe(call)}: ${why}`, { httpStatus: 0, cause })
}

function retryAfterOf({ headers }: IncomingMessage): string | undefined {
  return headers['retry-after']
}

async function readText(response: IncomingMessage): Promise<string> {
  const tooLarge = (): Error => new Error(`the answer has more than ${BODY_BYTES_MAX} bytes`)
  return (await readBody(response, BODY_BYTES_MAX, tooLarge)).toString()
}
