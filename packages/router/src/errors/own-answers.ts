import type { HeaderPair, RequestError } from '@waiter/auth'
import type { Exchange, OwnResponse, RequestHead } from '@waiter/proxy'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import { arrivalHeaders } from '../client/debug-headers.ts'
import { debugHeadersOf, nextRequestId, type RequestContext } from '../client/request-context.ts'
import type { TokenReplica } from '../tokens/token-replica.ts'
import type { ErrorContext } from './error-context.ts'
import { codeOf, renderRequestError } from './error-response.ts'
import { isGrpcRequest } from './grpc.ts'
import { type Messages, withMessages } from './messages.ts'
import type { SupportInfo } from './support-info.ts'

/** Tells caches that the response depends on the request's `origin`. */
export const VARY: HeaderPair = ['vary', 'origin']

/** The methods that services can receive. The proxy engine refuses CONNECT. */
export const ALL_METHODS = 'DELETE, GET, HEAD, OPTIONS, PATCH, POST, PUT'

/** The limit on distinct error codes that get a counter. Waiter defines fewer codes than this. */
const CODES_MAX = 500

/** The context of an error, as far as it is known. */
export interface ErrorAbout {
  readonly serviceId?: string | null
  readonly instanceId?: string | null
  readonly token?: string | undefined
}

export interface OwnAnswersOptions {
  readonly version: string
  readonly routerId: string
  readonly messages: Messages
  readonly supportInfo: readonly SupportInfo[]
  readonly tokens: Pick<TokenReplica, 'find'>
  /** The principal in single-user mode; otherwise null. */
  readonly onlyPrincipal: string | null
}

/** Renders the responses that Waiter generates itself: their headers, and errors in the client's preferred format. */
export class OwnAnswers {
  /** Counts the error responses by code. */
  readonly errorCounts: Map<string, number> = new Map()
  readonly #options: OwnAnswersOptions
  readonly #serverHeader: HeaderPair

  constructor(options: OwnAnswersOptions) {
    this.#options = options
    this.#serverHeader = ['server', `waiter/${options.version}`]
  }

  headersOf(context: RequestContext, serviceId?: string | null): readonly HeaderPair[] {
    return [
      ['x-cid', context.cid],
      this.#serverHeader,
      VARY,
      ...(context.answerHeaders ?? []),
      ...debugHeadersOf(context, serviceId),
    ]
  }

  answerError(exchange: Exchange, context: RequestContext, error: RequestError, about: ErrorAbout = {}): void {
    if (exchange instanceof LoggedExchange) {
      exchange.errorClass = error.errorClass
      exchange.identity = context.identity
    }
    if (error.status >= 400) this.#count(codeOf(error))
    const own = this.headersOf(context, about.serviceId)
    // A redirect needs no body.
    if (error.status < 400) exchange.respond({ status: error.status, headers: [...own, ...(error.headers ?? [])] })
    else
      exchange.respond(
        renderError(exchange, this.asShown(error, context), { ...this.#errorContext(exchange, context, about), own }),
      )
  }

  /** Returns the JSON body of the response for this error. */
  errorJson(exchange: Exchange, context: RequestContext, error: RequestError, about: ErrorAbout): string {
    const known = { ...this.#errorContext(exchange, context, about), accept: 'application/json', own: [] }
    return String(renderError(exchange, this.asShown(error, context), known).body)
  }

  /** Applies the configured message to an error, and hides the token's owner from unauthenticated clients. */
  asShown(error: RequestError, { identity }: RequestContext): RequestError {
    const isAuthenticated = identity !== undefined || this.#options.onlyPrincipal !== null
    return withMessages(isAuthenticated ? error : withoutOwner(error), this.#options.messages)
  }

  /** Renders the error page for input that the proxy engine refuses. */
  renderRefusal(
    status: number,
    message: string,
    head: RequestHead | null,
  ): { readonly headers: readonly HeaderPair[]; readonly body: string } {
    const cid = nextRequestId()
    const isDebug = head?.get('x-waiter-debug') !== undefined
    const debugHeaders = isDebug
      ? arrivalHeaders(head, { routerId: this.#options.routerId, requestId: cid })
      : undefined
    const own = this.headersOf({ cid, debugHeaders })
    const { headers, body } = renderRequestError(
      { status, message, headers: status === 405 ? [['allow', ALL_METHODS]] : [] },
      {
        own,
        cid,
        method: head?.method ?? '',
        host: head?.authority ?? '',
        path: head?.path ?? '',
        query: head?.query ?? null,
        accept: head?.get('accept'),
        contentType: head?.get('content-type'),
        principal: null,
        serviceId: null,
        instanceId: null,
        supportInfo: this.#options.supportInfo,
        timestamp: new Date(),
      },
    )
    return { headers, body: String(body ?? '') }
  }

  #count(code: string): void {
    const count = this.errorCounts.get(code) ?? 0
    if (count > 0 || this.errorCounts.size < CODES_MAX) this.errorCounts.set(code, count + 1)
  }

  #errorContext(exchange: Exchange, context: RequestContext, about: ErrorAbout): Omit<ErrorContext, 'own'> {
    const { head } = exchange
    const { tokens, onlyPrincipal, supportInfo } = this.#options
    const principal = context.identity?.principal ?? onlyPrincipal
    // Only authenticated users see the owner of a token.
    const owner = about.token === undefined || principal === null ? undefined : tokens.find(about.token)?.record.owner
    return {
      cid: context.cid,
      method: head.method,
      host: head.authority,
      path: head.path,
      query: head.query,
      accept: head.get('accept'),
      contentType: head.get('content-type'),
      isGrpc: isGrpcRequest(head),
      principal,
      serviceId: about.serviceId ?? null,
      instanceId: about.instanceId ?? null,
      supportInfo,
      timestamp: new Date(),
      ...(about.token === undefined ? {} : { token: about.token }),
      ...(owner === undefined ? {} : { serviceOwner: owner }),
    }
  }
}

function withoutOwner(error: RequestError): RequestError {
  if (error.details?.['owner'] === undefined) return error
  const { owner: _, ...details } = error.details
  return { ...error, details }
}

function renderError(exchange: Exchange, error: RequestError, context: ErrorContext): OwnResponse {
  try {
    return renderRequestError(error, context)
  } catch {
    // Fall back to a minimal error response, because the client must get one even if the details cannot be rendered.
    return {
      status: error.status,
      headers: [['content-type', 'text/plain']],
      body: `${error.status} ${exchange.head.method}\n`,
    }
  }
}
