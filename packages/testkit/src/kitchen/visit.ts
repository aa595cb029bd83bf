import type { IncomingMessage, ServerResponse } from 'node:http'

/** One request in progress, with accessors for its `x-kitchen-` headers. */
export interface Visit {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly path: string
  readonly query: URLSearchParams
  /** The value of `x-kitchen-<name>`. */
  wish(name: string): string | undefined
  /** Returns `x-kitchen-<name>` as a non-negative number, or `otherwise` if it is missing or invalid. */
  wishNumber(name: string, otherwise: number): number
  /** Returns true if `x-kitchen-<name>` is present and not `false`. */
  wishFlag(name: string): boolean
  /**
   * The number of request body bytes received so far. The whole body is read before the handler runs, unless the
   * handler echoes the body as a stream.
   */
  requestBytes: number
}

const NO_QUERY = new URLSearchParams()

/** Creates a `Visit` by parsing the request target and wrapping the headers. */
export function createVisit(request: IncomingMessage, response: ServerResponse): Visit {
  const target = request.url ?? '/'
  const questionMark = target.indexOf('?')
  const wish = (name: string): string | undefined => request.headers[`x-kitchen-${name}`] as string | undefined
  return {
    request,
    response,
    path: questionMark < 0 ? target : target.slice(0, questionMark),
    query: questionMark < 0 ? NO_QUERY : new URLSearchParams(target.slice(questionMark + 1)),
    wish,
    wishNumber: (name, otherwise) => toNumber(wish(name), otherwise),
    wishFlag: name => (wish(name) ?? 'false').toLowerCase() !== 'false',
    requestBytes: 0,
  }
}

/** Parses a non-negative number. Returns `otherwise` if the text is missing or invalid. */
export function toNumber(text: string | null | undefined, otherwise: number): number {
  if (text === null || text === undefined || text.trim() === '') return otherwise
  const value = Number(text)
  return Number.isFinite(value) && value >= 0 ? Math.trunc(value) : otherwise
}

/** Resolves after `ms`, or in the current tick's microtasks if `ms` is 0. */
export function sleep(ms: number): Promise<void> {
  return ms <= 0 ? Promise.resolve() : new Promise(resolve => setTimeout(resolve, ms))
}
