import type { CorsRule } from '../keys/checks/metadata-checks.ts'
import { compilePattern } from '../values/pattern.ts'

/** The policy for which pages of other origins may call services. */
export type CorsPolicy =
  | { readonly kind: 'allow-all' }
  | { readonly kind: 'deny-all' }
  /** Allows the same origin, origins that fully match one of the patterns, and what the token's `cors-rules` admit. */
  | { readonly kind: 'patterns'; readonly allowedOrigins: readonly string[] }
  /** Allows the same origin, and requests that match the token's `cors-rules`. */
  | { readonly kind: 'token-parameter' }

/** A browser request, with the fields that the CORS check needs. */
export interface CorsRequest {
  readonly origin: string
  /** The scheme of the request itself: `http` or `https`. */
  readonly scheme: string
  /** The host and port, as the client sent them. */
  readonly authority: string
  readonly path: string
  /** The request's method. For a preflight, this is the requested method. */
  readonly method: string
  /** The `cors-rules` of the token that the request names. */
  readonly rules: readonly CorsRule[] | undefined
  /** The `sec-fetch-site` header, which the browser sets and a page cannot forge. */
  readonly fetchSite?: string | undefined
  /** True if the service needs no login, and the browser has added none of its own accord. */
  readonly isAnonymous?: boolean
}

export type CorsVerdict =
  /** With `isAnonymous`, the browser must not let the page read answers to requests with the visitor's logins. */
  | { readonly isAllowed: true; readonly methods: readonly string[]; readonly isAnonymous?: boolean }
  | { readonly isAllowed: false; readonly reason: string }

const ALL_METHODS = ['CONNECT', 'DELETE', 'GET', 'HEAD', 'OPTIONS', 'PATCH', 'POST', 'PUT', 'TRACE']
const ALLOWED: CorsVerdict = { isAllowed: true, methods: ALL_METHODS }

/** Decides whether the CORS policy allows this request. */
export function judgeCors(policy: CorsPolicy, request: CorsRequest): CorsVerdict {
  switch (policy.kind) {
    case 'allow-all':
      return ALLOWED
    case 'deny-all':
      return { isAllowed: false, reason: 'all cross-origin requests are denied' }
    case 'patterns':
      if (isSameOrigin(request)) return ALLOWED
      return policy.allowedOrigins.some(pattern => matches(pattern, request.origin))
        ? ALLOWED
        : judgeByConfirmedRules(request)
    case 'token-parameter':
      return isSameOrigin(request) ? ALLOWED : judgeByRules(request)
  }
}

/**
 * Returns true if a page of another origin may submit a form to this one. Logins (SAML, OpenID's `form_post`) and
 * payments return to the application this way. The submitting page cannot read the response.
 *
 * @param isOpen the token disables authentication, so the service gets no identity
 */
export function allowsFormPost(policy: CorsPolicy, request: CorsRequest, isOpen: boolean): boolean {
  return policy.kind !== 'deny-all' && (isOpen || judgeByRules(request).isAllowed)
}

/** Builds a rule that allows only this origin, path and method. If the path is too long, the rule allows every path. */
export function ruleFor({ origin, path, method }: Pick<CorsRequest, 'origin' | 'path' | 'method'>): CorsRule {
  const target = escapePattern(path)
  const isPattern = compilePattern(target).ok
  return {
    'origin-regex': escapePattern(origin),
    ...(isPattern ? { 'target-path-regex': target } : {}),
    methods: [method],
  }
}

function escapePattern(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|]/g, '\\$&')
}

/**
 * Returns true if the page has the same origin as the host that it calls. An https page also counts if its call arrives
 * over http, because TLS may be terminated in front of Waiter. A page with a no-referrer policy sends the origin
 * `null`.
 */
export function isSameOrigin({
  origin,
  scheme,
  authority,
  fetchSite,
}: Pick<CorsRequest, 'origin' | 'scheme' | 'authority' | 'fetchSite'>): boolean {
  if (origin === 'null') return fetchSite === 'same-origin'
  const given = origin.toLowerCase()
  const own = authority.toLowerCase()
  return own !== '' && (given === `${scheme}://${own}` || given === `https://${own}`)
}

/** A rule may be meant for the form of a payment provider, so only `credentials` lets a page act as its visitor. */
function judgeByConfirmedRules(request: CorsRequest): CorsVerdict {
  const verdict = judgeByRules(request)
  if (!verdict.isAllowed) return verdict
  const confirmed = judgeByRules({ ...request, rules: request.rules?.filter(rule => rule.credentials) })
  if (confirmed.isAllowed) return confirmed
  return request.isAnonymous
    ? { ...verdict, isAnonymous: true }
    : { isAllowed: false, reason: 'the request needs a login or has cookies, and its rule lacks credentials: true' }
}

function judgeByRules({ origin, path, method, rules }: CorsRequest): CorsVerdict {
  if (rules === undefined || rules.length === 0) return { isAllowed: false, reason: 'the token has no cors-rules' }
  for (const rule of rules) {
    if (!matches(rule['origin-regex'], origin)) continue
    if (rule['target-path-regex'] !== undefined && !matches(rule['target-path-regex'], path)) continue
    const methods = rule.methods ?? ALL_METHODS
    if (methods.includes(method)) return { isAllowed: true, methods }
  }
  return { isAllowed: false, reason: 'none of the token’s cors-rules allows origin, path and method' }
}

/**
 * Returns true if the text fully matches a CORS pattern. Patterns are validated on write; an invalid one matches
 * nothing.
 */
function matches(pattern: string, text: string): boolean {
  const compiled = compilePattern(pattern)
  return compiled.ok && compiled.value.matches(text)
}

/** Builds the response headers for an allowed preflight. */
export function preflightHeaders(
  { methods, isAnonymous }: Extract<CorsVerdict, { isAllowed: true }>,
  request: { readonly origin: string; readonly requestedHeaders: string | undefined; readonly maxAgeSecs: number },
): readonly (readonly [name: string, value: string])[] {
  return [
    ...(isAnonymous ? [] : [['access-control-allow-credentials', 'true'] as const]),
    ['access-control-allow-headers', request.requestedHeaders ?? '*'],
    ['access-control-allow-methods', methods.join(', ')],
    ['access-control-allow-origin', request.origin],
    ['access-control-max-age', String(request.maxAgeSecs)],
    ['vary', 'origin'],
  ]
}
