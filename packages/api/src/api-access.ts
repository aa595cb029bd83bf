import type { HeaderPair, Identity, RequestError } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { FOREIGN_ORIGIN, isCorsByToken } from '@waiter/router'
import type { Discovery, WaiterHeaders } from '@waiter/services'
import { DOWNLOAD_PATH } from '@waiter/services/release-record'
import type { ApiParts } from './api-context.ts'

type AccessParts = Pick<
  ApiParts,
  'admission' | 'asyncRequests' | 'authentication' | 'clientFacts' | 'cors' | 'finder' | 'foreignPages'
>

/** The access level that an API path requires. */
type Access =
  /** Any client may call the path without authentication. */
  | 'open'
  /** Any authenticated user. */
  | 'user'
  /**
   * Any authenticated user. No login is needed if the path is the URL of an async request (its "ticket") and that
   * request's token disables authentication.
   */
  | 'ticket'
  /** Any authenticated user, or any client if the request's token disables authentication. */
  | 'token'

const OPEN = /^\/(?:|status|ready|favicon\.ico|images\/[^/]*|openapi\.json|\.well-known\/.*|oidc\/v1\/callback)$/
/** The paths that load balancers and the visitors of services need. All others manage Waiter, or show how it is set up. */
const FOR_VISITORS =
  /^\/(?:status|ready|favicon\.ico|service-id|app-name|waiter-auth|(?:images|\.well-known|waiter-async|waiter-interstitial)(?:\/.*)?)$/
/** Calls that only compute the id of a service. */
export const ID_PATHS: readonly string[] = ['/service-id', '/app-name']
const BY_TOKEN: ReadonlySet<string> = new Set([...ID_PATHS, '/waiter-ping'])
/**
 * The ping endpoint. It needs extra access checks, because even a GET starts the service that the request's headers
 * describe.
 */
const PING_PATH = '/waiter-ping'
/**
 * The page on which users agree that a service may run as them. It is exempt from the API's origin check, because it is
 * served on the token's own host and checks the origin itself (`findConsentProblem`).
 */
const CONSENT_PATH = '/waiter-consent'
/**
 * Matches the status URLs of async (long-running) requests. Each contains a secret ticket, which only the client that
 * was given the URL knows.
 */
const BY_TICKET = /^\/waiter-async\/v2\//

export function accessOf(path: string): Access {
  if (BY_TOKEN.has(path)) return 'token'
  if (BY_TICKET.test(path)) return 'ticket'
  // The handler of a download checks its signature, which takes the place of a login.
  return OPEN.test(path) || path.startsWith(DOWNLOAD_PATH) ? 'open' : 'user'
}

export type Entry =
  | { readonly isRefused: true; readonly error: RequestError; readonly answerHeaders: readonly HeaderPair[] }
  | {
      readonly isRefused: false
      readonly identity: Identity | undefined
      readonly answerHeaders: readonly HeaderPair[]
    }

/**
 * Runs the checks that precede every handler: refuses calls from untrusted web pages, and authenticates the user where
 * required.
 */
export async function enterApi(
  parts: AccessParts,
  exchange: Exchange,
  headers: WaiterHeaders,
  hasPublicMetrics = false,
): Promise<Entry> {
  const { head } = exchange
  const isForVisitors = FOR_VISITORS.test(head.path) || head.path.startsWith(DOWNLOAD_PATH)
  const remote = isForVisitors ? undefined : parts.foreignPages.refuseRemote(exchange)
  const foreign = refuseForeignCall(parts, exchange, headers) ?? remote
  if (foreign !== undefined) return { isRefused: true, error: foreign, answerHeaders: [] }
  const cors = await corsHeaders(parts, exchange)
  const access = hasPublicMetrics && head.path === '/metrics' ? 'open' : accessOf(head.path)
  const isOpen = access === 'ticket' && parts.asyncRequests.tickets.read(head.path, head.query)?.ticket.isOpen
  if (access === 'open' || isOpen) return { isRefused: false, identity: undefined, answerHeaders: cors }
  const stranger = isForVisitors ? undefined : await parts.foreignPages.refuseAccount(exchange)
  if (stranger !== undefined) return { isRefused: true, error: stranger, answerHeaders: cors }
  const discovery = access === 'token' ? await parts.finder.discover(exchange, headers) : undefined
  const entry = await identify(parts, exchange, headers, discovery)
  // Check the `x-waiter-*` headers only after authentication. Whether they are allowed can depend on the credentials,
  // and some clients send their API key only after a 401.
  const misplaced =
    entry.isRefused || access !== 'token' ? undefined : await refuseHeaders(parts, exchange, headers, discovery)
  if (misplaced !== undefined) return { isRefused: true, error: misplaced, answerHeaders: cors }
  return { ...entry, answerHeaders: [...cors, ...entry.answerHeaders] }
}

async function identify(
  parts: AccessParts,
  exchange: Exchange,
  headers: WaiterHeaders,
  discovery: Discovery | undefined,
): Promise<Entry> {
  const { path } = exchange.head
  const early = discovery && parts.admission.refuseEarly(exchange, discovery)
  // Refuse the call now if its token is in maintenance or redirects to HTTPS. Pings are exempt, because the ping
  // handler reports both cases in its own response body.
  if (early !== undefined && path !== '/waiter-ping') return { isRefused: true, error: early, answerHeaders: [] }
  if (discovery && parts.admission.isOpen(exchange, discovery))
    return { isRefused: false, identity: undefined, answerHeaders: [] }
  // In a call that only computes a service id, `x-waiter-authentication` is a parameter of the described service. So
  // hide it from the authentication of the call itself.
  const relevant = ID_PATHS.includes(path)
    ? new Map([...headers].filter(([name]) => name !== 'authentication'))
    : headers
  const authentication = await parts.authentication.authenticate(exchange, relevant, undefined)
  if (authentication.kind === 'refused') {
    // Authentication failed. If the token also redirects to HTTPS, send that redirect instead of the error, so that the
    // client is not asked for credentials over HTTP.
    const isRedirected = early !== undefined && early.status < 400
    const error = isRedirected ? early : parts.admission.refuseLogin(exchange, authentication.error)
    return { isRefused: true, error, answerHeaders: [] }
  }
  const answerHeaders = parts.authentication.cookiesFor(authentication, exchange, parts.clientFacts.isHttps(exchange))
  return { isRefused: false, identity: authentication.identity, answerHeaders }
}

function refuseForeignCall(parts: AccessParts, exchange: Exchange, headers: WaiterHeaders): RequestError | undefined {
  const { head } = exchange
  const { cors, foreignPages } = parts
  const origin = head.get('origin')
  const mayStart = head.path === PING_PATH && headers.size > 0
  // Allow cross-origin calls to an async request's URL, because a page knows that URL only if a service accepted its
  // request. The token's CORS rules limit what the page can read.
  if (accessOf(head.path) === 'ticket') return undefined
  const isForeign = origin === undefined ? foreignPages.isForeignSite(exchange) : !cors.isAllowedInApi(exchange, origin)
  const isChange = head.method !== 'GET' && head.method !== 'HEAD'
  // Refuse calls from untrusted origins that change state. A ping counts as a change even with GET, because it may
  // start the service that its headers describe.
  return isForeign && (isChange || mayStart) && head.path !== CONSENT_PATH ? FOREIGN_ORIGIN : undefined
}

async function refuseHeaders(
  parts: AccessParts,
  exchange: Exchange,
  headers: WaiterHeaders,
  discovery: Discovery | undefined,
): Promise<RequestError | undefined> {
  const refuse = () => parts.foreignPages.refuseHeaders(exchange, headers, discovery, exchange.head.path !== PING_PATH)
  if (refuse() === undefined) return undefined
  // Look up the request's host name before refusing, because it may name a token that another router wrote a moment ago
  // and that this router has not seen yet.
  await parts.finder.discover(exchange, NO_HEADERS)
  return refuse()
}

async function corsHeaders(parts: AccessParts, exchange: Exchange): Promise<readonly HeaderPair[]> {
  const { head } = exchange
  const { cors } = parts
  const origin = head.get('origin')
  if (origin === undefined) return []
  if (cors.isAllowedInApi(exchange, origin)) return cors.answerHeaders(origin, true)
  if (!isCorsByToken(head.path)) return []
  const discovery = await parts.finder.discover(exchange, NO_HEADERS)
  const verdict = cors.judge(exchange, origin, discovery)
  return verdict.isAllowed ? cors.answerHeaders(origin, true, verdict) : []
}

const NO_HEADERS: WaiterHeaders = new Map()
