import type { HeaderPair, RequestError } from '@waiter/auth'
import type { Exchange, OwnResponse } from '@waiter/proxy'
import {
  allowsFormPost,
  type CorsPolicy,
  type CorsRequest,
  type CorsVerdict,
  type Discovery,
  judgeCors,
  preflightHeaders,
  ruleFor,
} from '@waiter/services'
import { isForm } from '../http/form.ts'
import { HOP_HEADER } from '../routes/front-ends.ts'
import type { ForeignPages } from './foreign-pages.ts'

export interface CorsSettings {
  readonly policy: CorsPolicy
  /** The API response headers that cross-origin pages may read. */
  readonly exposedHeaders: readonly string[]
  readonly maxAgeSecs: number
}

export interface CorsGateOptions extends CorsSettings {
  readonly foreignPages: ForeignPages
  readonly isHttps: (exchange: Exchange) => boolean
}

const OK = 200
/** Matches a valid `access-control-request-headers` value that is short enough to be echoed. */
const REQUESTED_HEADERS = /^[\w!#$%&'*+.^`|~, -]{1,1024}$/

/** Decides which cross-origin requests are allowed, and provides the CORS headers of their responses. */
export class CorsGate {
  readonly #options: CorsGateOptions

  constructor(options: CorsGateOptions) {
    this.#options = options
  }

  isPreflight({ head }: Exchange): boolean {
    return head.method === 'OPTIONS' && head.has('origin') && head.has('access-control-request-method')
  }

  /** Decides whether an origin is allowed. @param discovery the tokens that the request names */
  judge(exchange: Exchange, origin: string, discovery: Discovery | undefined): CorsVerdict {
    const { policy, foreignPages } = this.#options
    if (foreignPages.isOwnOrigin(origin, exchange.head.authority)) return judgeCors({ kind: 'allow-all' }, NO_REQUEST)
    return judgeCors(policy, this.#requestOf(exchange, origin, discovery))
  }

  /**
   * Checks a cross-origin request to a service, and returns its CORS response headers or a refusal.
   *
   * @param discovery the tokens that the request names
   */
  admit(
    exchange: Exchange,
    origin: string,
    discovery: Discovery | undefined,
  ): { readonly answerHeaders: readonly HeaderPair[] } | RequestError {
    const verdict = this.judge(exchange, origin, discovery)
    // Omit the CORS headers for a same-origin request with `origin: null`. Any page can have that origin, so a cached
    // response that allowed it could be read by other sites.
    const isNamed = origin !== 'null' || exchange.head.get('sec-fetch-site') !== 'same-origin'
    if (verdict.isAllowed) return { answerHeaders: isNamed ? this.answerHeaders(origin, false, verdict) : [] }
    const request = this.#requestOf(exchange, origin, discovery)
    const isFormPost = isNavigationByForm(exchange)
    const isOpen = discovery?.isAuthenticationDisabled ?? false
    if (isFormPost && allowsFormPost(this.#options.policy, request, isOpen)) return { answerHeaders: [] }
    return refusal(verdict.reason, 'waiter.CorsRequestForbidden', this.#adviceFor(request, isFormPost))
  }

  #requestOf(exchange: Exchange, origin: string, discovery: Discovery | undefined): CorsRequest {
    const { head } = exchange
    const method = this.isPreflight(exchange) ? (head.get('access-control-request-method') ?? '') : head.method
    const scheme = this.#options.isHttps(exchange) ? 'https' : 'http'
    const fetchSite = head.get('sec-fetch-site')
    const rules = discovery?.metadata['cors-rules']
    // A browser adds its stored logins to a WebSocket, and lets the page read it whatever the CORS headers say.
    const hasLogin = head.has('cookie') || (head.isUpgrade && head.has('authorization'))
    const isAnonymous = discovery?.isAuthenticationDisabled === true && !discovery.isUnpublished && !hasLogin
    return { origin, scheme, authority: head.authority, path: head.path, method, rules, fetchSite, isAnonymous }
  }

  /** Returns advice on how to allow a rejected request. */
  #adviceFor(request: CorsRequest, isFormPost: boolean): Readonly<Record<string, unknown>> {
    const { kind } = this.#options.policy
    if (kind === 'deny-all') return {}
    const rule = ruleFor(request)
    const advice = 'To allow this, add the rule to cors-rules of the token'
    if (kind === 'token-parameter' || isFormPost || request.isAnonymous) return { advice, rule }
    return {
      advice: `${advice}. With credentials: true, that page can act and read as its visitors`,
      rule: { ...rule, credentials: true },
    }
  }

  /**
   * Returns true if pages of this origin may use the API or describe services in headers. Only Waiter's own pages and
   * origins that an administrator has listed may. A user can open their own service to all origins, but not the whole
   * cluster.
   */
  isAllowedInApi({ head }: Exchange, origin: string): boolean {
    const { policy, foreignPages } = this.#options
    if (foreignPages.isOwnOrigin(origin, head.authority)) return true
    if (policy.kind !== 'patterns') return false
    return judgeCors(policy, { ...NO_REQUEST, origin }).isAllowed
  }

  judgeApi(exchange: Exchange, origin: string): CorsVerdict {
    if (!this.isAllowedInApi(exchange, origin)) return { isAllowed: false, reason: 'the page is not one of Waiter' }
    return judgeCors({ kind: 'allow-all' }, NO_REQUEST)
  }

  answerPreflight(verdict: CorsVerdict, exchange: Exchange): OwnResponse | RequestError {
    const { head } = exchange
    if (!verdict.isAllowed) return refusal(verdict.reason, 'waiter.CorsPreflightForbidden')
    const requested = head.get('access-control-request-headers')
    // A request with this header skips the check of its origin, and so the methods of the page's rule.
    if (requested?.toLowerCase().includes(HOP_HEADER))
      return refusal(`no page may send ${HOP_HEADER}`, 'waiter.CorsPreflightForbidden')
    const headers = preflightHeaders(verdict, {
      origin: head.get('origin') ?? '',
      requestedHeaders: requested !== undefined && REQUESTED_HEADERS.test(requested) ? requested : undefined,
      maxAgeSecs: this.#options.maxAgeSecs,
    })
    // Every response that Waiter generates already has a `vary` header.
    return { status: OK, headers: headers.filter(([name]) => name !== 'vary') }
  }

  /** Returns the CORS headers for the response to an allowed request. */
  answerHeaders(
    origin: string,
    isApi: boolean,
    { isAnonymous }: { readonly isAnonymous?: boolean } = {},
  ): readonly HeaderPair[] {
    const { exposedHeaders } = this.#options
    return [
      ...(isAnonymous ? [] : [['access-control-allow-credentials', 'true'] as const]),
      ['access-control-allow-origin', origin],
      ...(isApi && exposedHeaders.length > 0
        ? [['access-control-expose-headers', exposedHeaders.join(', ')] as const]
        : []),
    ]
  }
}

const NO_REQUEST = { origin: '', scheme: 'http', authority: '', path: '/', method: 'GET', rules: undefined }

/**
 * Checks whether a browser is submitting an HTML form to load a new page. Over plain http, browsers send
 * `sec-fetch-mode` only to localhost, so a form post without that header counts too. This is safe, because a script
 * that sends the same request cannot read the response.
 */
function isNavigationByForm({ head }: Exchange): boolean {
  const mode = head.get('sec-fetch-mode') ?? 'navigate'
  return head.method === 'POST' && mode === 'navigate' && isForm(head.get('content-type'))
}

function refusal(reason: string, errorClass: string, advice: Readonly<Record<string, unknown>> = {}): RequestError {
  return { status: 403, message: 'Cross-origin request not allowed', errorClass, details: { reason, ...advice } }
}

/** API paths whose CORS policy comes from the token when they are requested on its host. */
const CORS_BY_TOKEN = /^\/(?:\.well-known\/auth|waiter-async\/v2)\//

/** Returns true if a token's `cors-rules` apply to this API path. */
export function isCorsByToken(path: string): boolean {
  return CORS_BY_TOKEN.test(path)
}
