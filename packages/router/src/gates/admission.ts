import { isIPv4 } from 'node:net'
import type {
  Authentication,
  ClientFacts,
  HeaderPair,
  Identity,
  RequestAuthentication,
  RequestError,
} from '@waiter/auth'
import type { ServiceId } from '@waiter/base'
import type { Exchange, RequestHead } from '@waiter/proxy'
import {
  type Descriptor,
  type Discovery,
  type FixedAnswer,
  isFromBrowser,
  type LinkClaim,
  redirectToHttps,
  type WaiterHeaders,
} from '@waiter/services'
import type { RequestContext } from '../client/request-context.ts'
import { linkOf } from '../links/link-of.ts'
import type { FrontEnds } from '../routes/front-ends.ts'
import { maintenanceError, requestErrorOf } from '../services/request-errors.ts'
import type { Requester, Selection } from '../versions/descriptor-cache.ts'
import type { CorsGate } from './cors-gate.ts'
import { FOREIGN_ORIGIN, type ForeignPages } from './foreign-pages.ts'
import { type HttpsGate, renderRedirect } from './https-gate.ts'
import type { InternalGate } from './internal-gate.ts'
import type { Interstitials } from './interstitials.ts'
import type { LinkGate } from './link-gate.ts'
import { refuseLoop } from './request-loops.ts'

/** The result of the admission checks for one request. */
export type Admission =
  | {
      readonly kind: 'admitted'
      /** The path and query for the backend, if they differ from the client's. */
      readonly requestTarget: string | undefined
      readonly descriptor: Descriptor
      /** The service of the tokens' current version, if an older version serves in its place. */
      readonly fallbackFrom: ServiceId | undefined
      readonly isUnjudged?: boolean | undefined
      /** Undefined when the token disables authentication. */
      readonly identity: Identity | undefined
      /** The headers that the admission checks add to the response. */
      readonly answerHeaders: readonly HeaderPair[]
    }
  | {
      readonly kind: 'refused'
      readonly error: RequestError
      /** The target service, if it was resolved before the refusal. */
      readonly descriptor?: Descriptor
      readonly identity: Identity | undefined
      readonly answerHeaders: readonly HeaderPair[]
    }

/** A request that is passing through the admission checks. */
export interface IncomingRequest {
  readonly exchange: Exchange
  readonly context: RequestContext
  readonly headers: WaiterHeaders | undefined
  readonly selection: Selection
  /** Set if the request matches a `no-wake` rule. */
  readonly fixedAnswer?: FixedAnswer
}

export interface AdmissionOptions {
  readonly authentication: RequestAuthentication
  readonly clientFacts: ClientFacts
  readonly foreignPages: ForeignPages
  readonly cors: CorsGate
  readonly frontEnds: Pick<FrontEnds, 'find'>
  readonly internalGate: Pick<InternalGate, 'isUnpublishedFor'>
  readonly linkGate: Pick<LinkGate, 'find'>
  /**
   * Checks that the requester has agreed to let the service run under their user account. Returns the descriptor of
   * that service, or the refusal.
   */
  readonly consent?: (request: IncomingRequest, identity: Identity) => Descriptor | RequestError
  readonly interstitials: Interstitials
  /** Absent without TLS. */
  readonly https?: Pick<HttpsGate, 'redirect'> | undefined
  /** Returns true if browsers can reach this host name by HTTPS. Absent without TLS. */
  readonly hasCertificate?: ((host: string) => boolean) | undefined
}

const UNAUTHORIZED = 401
const UNPUBLISHED =
  'This object has no public name in hosts, so callers from outside the cluster must log in. To publish it, add "hosts: [NAME]" to its spec. Pods call it by its DNS name'
const PAGE_ON_LINK: RequestError = {
  ...FOREIGN_ORIGIN,
  message: 'A browser cannot use a link. If a service passes this request on, let it pass on the header via too',
}
const TEMPORARY_REDIRECT = 307
const NO_HEADERS: readonly HeaderPair[] = []
/** The CORS headers for the response, or the error that rejects a cross-origin request. */
type PageAdmission = { readonly answerHeaders: readonly HeaderPair[] } | RequestError
const NO_PAGE: PageAdmission = { answerHeaders: NO_HEADERS }
const NOBODY: Requester = { principal: undefined }

/**
 * Runs the admission checks for a request to a service, in this order: loops, maintenance, HTTPS redirect, authentication or
 * its bypass, cross-origin rules, service resolution and authorization, consent, interstitial page. The checks are
 * synchronous unless the authenticator has to wait.
 */
export class AdmissionGates {
  readonly #options: AdmissionOptions

  constructor(options: AdmissionOptions) {
    this.#options = options
  }

  admit(request: IncomingRequest): Admission | Promise<Admission> {
    const { selection } = request
    if (!selection.discovery.ok) return refuse(requestErrorOf(selection.discovery.error))
    const link = linkOf(request.exchange)
    const loop = refuseLoop(request.exchange.head, link)
    if (loop !== undefined) return refuse(loop)
    const discovery = selection.discovery.value
    if (link !== undefined) return this.#admitLink(request, discovery, link)
    const { exchange, headers } = request
    const verdict = headers && this.#options.foreignPages.refuseAccountOfHeaders(exchange, headers, discovery)
    return verdict === undefined
      ? this.#admitClient(request, discovery)
      : verdict.then(this.#onAccountJudged.bind(this, request, discovery))
  }

  #onAccountJudged(
    request: IncomingRequest,
    discovery: Discovery,
    error: RequestError | undefined,
  ): Admission | Promise<Admission> {
    return error === undefined ? this.#admitClient(request, discovery) : refuse(error)
  }

  #admitClient(request: IncomingRequest, discovery: Discovery): Admission | Promise<Admission> {
    const { selection } = request
    const early = selection.isPlain ? undefined : this.refuseEarly(request.exchange, discovery)
    const error = early ?? this.#options.https?.redirect(request.exchange, discovery)
    if (error !== undefined) return refuse(error)
    if (this.isOpen(request.exchange, discovery)) return this.#permit(request, undefined, NO_HEADERS)
    const authentication = this.#options.authentication.authenticate(request.exchange, request.headers, discovery)
    return authentication instanceof Promise
      ? authentication.then(this.#onAuthenticated.bind(this, request))
      : this.#onAuthenticated(request, authentication)
  }

  /** A service is no browser and no user: it gets no redirect, consent page or cookie, and the login of none counts. */
  #admitLink(request: IncomingRequest, { maintenance }: Discovery, link: LinkClaim): Admission {
    const { exchange, selection } = request
    const { identity, requester } = this.#options.linkGate.find(link)
    if (maintenance !== undefined) return refuse(requestErrorOf(maintenanceError(maintenance).error), identity)
    if (isForeignPage(exchange.head)) return refuse(PAGE_ON_LINK, identity)
    const origin = exchange.head.get('origin')
    const page = origin === undefined ? NO_PAGE : this.#admitPage(request, origin)
    if ('status' in page) return refuse(page, identity)
    const resolution = selection.resolveFor(requester, exchange.head)
    if (!resolution.ok) return refuse(requestErrorOf(resolution.error), identity, page.answerHeaders)
    const { value: descriptor, fallbackFrom } = resolution
    const answerHeaders = [...page.answerHeaders, ...resolution.answerHeaders]
    return { kind: 'admitted', descriptor, fallbackFrom, identity, answerHeaders, requestTarget: undefined }
  }

  /** Returns true if this request needs no login. */
  isOpen(exchange: Exchange, discovery: Discovery): boolean {
    return discovery.isAuthenticationDisabled && !this.#options.internalGate.isUnpublishedFor(exchange, discovery)
  }

  /** Returns the response that precedes authentication, if any: a maintenance error or a redirect to HTTPS. */
  refuseEarly(exchange: Exchange, discovery: Discovery): RequestError | undefined {
    const { maintenance } = discovery
    if (maintenance !== undefined) return requestErrorOf(maintenanceError(maintenance).error)
    if (!discovery.isHttpsRedirected || this.#options.clientFacts.isHttps(exchange)) return undefined
    return this.#redirect(exchange)
  }

  /**
   * Returns the response to a request whose authentication has failed. A browser would ask its user for a key and send
   * that unencrypted, so it is sent to HTTPS first if that is possible.
   */
  refuseLogin(exchange: Exchange, error: RequestError): RequestError {
    const { head } = exchange
    if (error.status !== UNAUTHORIZED || exchange.isSecure || !isFromBrowser(head)) return error
    // Any proxy is believed here, because a redirect behind one that ends TLS would never end.
    const isBehindTls =
      /https/i.test(head.get('x-forwarded-proto') ?? '') || /proto="?https/i.test(head.get('forwarded') ?? '')
    if (isBehindTls || this.#options.hasCertificate?.(head.host) !== true) return error
    // A browser must not remember the redirect, because the name may lose its certificate, or become public.
    return { ...this.#redirect(exchange), status: TEMPORARY_REDIRECT }
  }

  #redirect(exchange: Exchange): RequestError {
    const { method, host, path, query } = exchange.head
    const port = this.#options.clientFacts.httpsPort(exchange)
    const { status, location } = redirectToHttps({ method, host, path, query, port })
    return renderRedirect(status, location)
  }

  #onAuthenticated(request: IncomingRequest, authentication: Authentication): Admission {
    if (authentication.kind === 'refused') {
      const { error } = authentication
      const isUnpublished = error.status === UNAUTHORIZED && discoveryOf(request.selection)?.isAuthenticationDisabled
      return refuse(this.refuseLogin(request.exchange, isUnpublished ? { ...error, message: UNPUBLISHED } : error))
    }
    const { identity } = authentication
    const answerHeaders = this.#getsCookie(request)
      ? this.#options.authentication.cookiesFor(
          authentication,
          request.exchange,
          this.#options.clientFacts.isHttps(request.exchange),
        )
      : NO_HEADERS
    return this.#permit(request, identity, answerHeaders)
  }

  /**
   * Returns true if the response should set the login cookie: for browsers, which need it for WebSockets, and with
   * `x-waiter-debug`. Other responses omit it, because caches do not store a response that sets a cookie.
   */
  #getsCookie({ exchange: { head }, headers }: IncomingRequest): boolean {
    if (headers?.has('debug')) return true
    return !this.#options.authentication.isOneUser && (head.get('accept') ?? '').includes('text/html')
  }

  #permit(request: IncomingRequest, identity: Identity | undefined, cookies: readonly HeaderPair[]): Admission {
    const { exchange, headers, selection } = request
    const { consent, foreignPages, interstitials } = this.#options
    const origin = exchange.head.get('origin')
    const page = origin === undefined ? this.#admitWithoutOrigin(request) : this.#admitPage(request, origin)
    if ('status' in page) return refuse(page, identity)
    let answerHeaders = page.answerHeaders.length === 0 ? cookies : [...cookies, ...page.answerHeaders]
    const discovery = discoveryOf(selection)
    const misplaced = headers
      ? foreignPages.refuseHeaders(exchange, headers, discovery)
      : foreignPages.refuseClosedVersion(exchange, discovery)
    if (misplaced !== undefined) return refuse(misplaced, identity)
    let resolution = selection.resolveFor(identity ?? NOBODY, exchange.head)
    if (!resolution.ok && resolution.error.kind === 'consent-required' && consent && identity) {
      const outcome = consent(request, identity)
      if ('status' in outcome) return refuse(outcome, identity, answerHeaders)
      resolution = { ok: true, value: outcome, fallbackFrom: undefined, answerHeaders: NO_HEADERS }
    }
    if (!resolution.ok) return refuse(requestErrorOf(resolution.error), identity, answerHeaders)
    const descriptor = resolution.value
    if (resolution.answerHeaders.length > 0) answerHeaders = [...answerHeaders, ...resolution.answerHeaders]
    const interstitial = request.fixedAnswer ? undefined : interstitials.check(exchange, descriptor)
    if (interstitial?.redirect !== undefined)
      return { ...refuse(interstitial.redirect, identity, answerHeaders), descriptor }
    const { fallbackFrom, isUnjudged } = resolution
    const requestTarget = interstitial?.requestTarget
    return { kind: 'admitted', descriptor, fallbackFrom, isUnjudged, identity, answerHeaders, requestTarget }
  }

  #admitWithoutOrigin({ exchange, headers }: IncomingRequest): PageAdmission {
    const { foreignPages, frontEnds } = this.#options
    if (headers === undefined || !foreignPages.isForeignSite(exchange)) return NO_PAGE
    return frontEnds.find(exchange) === undefined || foreignPages.describes(headers) ? FOREIGN_ORIGIN : NO_PAGE
  }

  #admitPage({ exchange, headers, selection }: IncomingRequest, origin: string): PageAdmission {
    const { foreignPages, cors, frontEnds } = this.#options
    if (
      headers !== undefined &&
      foreignPages.describes(headers, discoveryOf(selection)) &&
      !cors.isAllowedInApi(exchange, origin)
    )
      return FOREIGN_ORIGIN
    // The page has called the front end, whose rules have admitted it, and whose response gets the CORS headers.
    return frontEnds.find(exchange) === undefined ? cors.admit(exchange, origin, discoveryOf(selection)) : NO_PAGE
  }
}

/** Returns the tokens that a request names, or undefined if they cannot be found. */
export function discoveryOf({ discovery }: Selection): Discovery | undefined {
  return discovery.ok ? discovery.value : undefined
}

/**
 * A browser may run under an instance's account. A site can then name a link's address in an image, or point its own name at
 * that address (DNS rebinding). No page can set `via`, which a front end passes on.
 */
function isForeignPage(head: RequestHead): boolean {
  if (head.has('via')) return false
  if (head.get('sec-fetch-site')?.endsWith('-site')) return true
  // A container's link has its gateway's address. 0.0.0.0 leads to loopback too, but gets no `sec-fetch-site`.
  const isLinkHost = head.host === 'localhost' || (isIPv4(head.host) && head.host !== '0.0.0.0')
  return !isLinkHost && isFromBrowser(head)
}

function refuse(
  error: RequestError,
  identity: Identity | undefined = undefined,
  answerHeaders: readonly HeaderPair[] = NO_HEADERS,
): Extract<Admission, { kind: 'refused' }> {
  return { kind: 'refused', error, identity, answerHeaders }
}
