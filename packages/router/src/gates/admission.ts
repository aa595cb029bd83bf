import type {
  Authentication,
  ClientFacts,
  HeaderPair,
  Identity,
  RequestAuthentication,
  RequestError,
} from '@waiter/auth'
import type { ServiceId } from '@waiter/base'
import type { Exchange } from '@waiter/proxy'
import { type Descriptor, type Discovery, redirectToHttps, type WaiterHeaders } from '@waiter/services'
import type { RequestContext } from '../client/request-context.ts'
import { maintenanceError, requestErrorOf } from '../services/request-errors.ts'
import type { Requester, Selection } from '../versions/descriptor-cache.ts'
import type { CorsGate } from './cors-gate.ts'
import { FOREIGN_ORIGIN, type ForeignPages } from './foreign-pages.ts'
import type { Interstitials } from './interstitials.ts'

/** What the gates before a service say about one request. */
export type Admission =
  | {
      readonly kind: 'admitted'
      /** Path and query for the backend, when they are not the client's. */
      readonly requestTarget: string | undefined
      readonly descriptor: Descriptor
      /** The service that the tokens mean now, when an older version answers for it. */
      readonly fallbackFrom: ServiceId | undefined
      /** Undefined when the token disables authentication. */
      readonly identity: Identity | undefined
      /** Headers of the answer that gates ask for. */
      readonly answerHeaders: readonly HeaderPair[]
    }
  | {
      readonly kind: 'refused'
      readonly error: RequestError
      /** The service that would have had it, when the request got so far. */
      readonly descriptor?: Descriptor
      readonly identity: Identity | undefined
      readonly answerHeaders: readonly HeaderPair[]
    }

/** A request on its way through the gates. */
export interface Visit {
  readonly exchange: Exchange
  readonly context: RequestContext
  readonly headers: WaiterHeaders | undefined
  readonly selection: Selection
}

export interface AdmissionOptions {
  readonly authentication: RequestAuthentication
  readonly clientFacts: ClientFacts
  readonly foreignPages: ForeignPages
  readonly cors: CorsGate
  /** Checks the requester's consent. Returns the descriptor that runs as the requester, or the refusal. */
  readonly consent?: (visit: Visit, identity: Identity) => Descriptor | RequestError
  readonly interstitials: Interstitials
}

const NO_HEADERS: readonly HeaderPair[] = []
/** What the answer says to the page that asked, or why it may not ask. */
type PageAdmission = { readonly answerHeaders: readonly HeaderPair[] } | RequestError
const NO_PAGE: PageAdmission = { answerHeaders: NO_HEADERS }
const NOBODY: Requester = { principal: undefined }

/**
 * The gates before a service, in this order: maintenance, https redirect, authentication or its bypass, cross-origin
 * rules, descriptor with authorization, consent, interstitial. Answers at once, unless the authenticator has to wait.
 */
export class AdmissionGates {
  readonly #options: AdmissionOptions

  constructor(options: AdmissionOptions) {
    this.#options = options
  }

  admit(visit: Visit): Admission | Promise<Admission> {
    const { selection } = visit
    if (!selection.discovery.ok) return refuse(requestErrorOf(selection.discovery.error))
    const discovery = selection.discovery.value
    if (!selection.isPlain) {
      const error = this.refuseEarly(visit.exchange, discovery)
      if (error !== undefined) return refuse(error)
      if (discovery.isAuthenticationDisabled) return this.#permit(visit, undefined, NO_HEADERS)
    }
    const authentication = this.#options.authentication.authenticate(visit.exchange, visit.headers, discovery)
    return authentication instanceof Promise
      ? authentication.then(known => this.#onAuthenticated(visit, known))
      : this.#onAuthenticated(visit, authentication)
  }

  /** What is answered before authentication: the token is down, or served by https only. */
  refuseEarly(exchange: Exchange, discovery: Discovery): RequestError | undefined {
    const { maintenance } = discovery
    if (maintenance !== undefined) return requestErrorOf(maintenanceError(maintenance).error)
    if (!discovery.isHttpsRedirected || this.#options.clientFacts.isHttps(exchange)) return undefined
    const { head } = exchange
    const { status, location } = redirectToHttps({
      method: head.method,
      host: head.host,
      path: head.path,
      query: head.query,
      port: this.#options.clientFacts.httpsPort(exchange),
    })
    return { status, message: 'This service is reached by https', headers: [['location', location]] }
  }

  #onAuthenticated(visit: Visit, authentication: Authentication): Admission {
    if (authentication.kind === 'refused') return refuse(authentication.error)
    const { identity } = authentication
    const answerHeaders = this.#getsCookie(visit)
      ? this.#options.authentication.cookiesFor(
          authentication,
          visit.exchange,
          this.#options.clientFacts.isHttps(visit.exchange),
        )
      : NO_HEADERS
    return this.#permit(visit, identity, answerHeaders)
  }

  /**
   * Browsers need the cookie for WebSockets, and `x-waiter-debug` asks for everything. Other responses of services do not
   * get it, because caches do not store a response that sets a cookie.
   */
  #getsCookie({ exchange: { head }, headers }: Visit): boolean {
    if (headers?.has('debug')) return true
    return !this.#options.authentication.isOneUser && (head.get('accept') ?? '').includes('text/html')
  }

  #permit(visit: Visit, identity: Identity | undefined, cookies: readonly HeaderPair[]): Admission {
    const { exchange, headers, selection } = visit
    const { consent, foreignPages, interstitials } = this.#options
    const origin = exchange.head.get('origin')
    const page = origin === undefined ? this.#admitWithoutOrigin(visit) : this.#admitPage(visit, origin)
    if ('status' in page) return refuse(page, identity)
    let answerHeaders = page.answerHeaders.length === 0 ? cookies : [...cookies, ...page.answerHeaders]
    const misplaced = headers && foreignPages.refuseHeaders(exchange, headers)
    if (misplaced !== undefined) return refuse(misplaced, identity)
    let resolution = selection.resolveFor(identity ?? NOBODY, exchange.head)
    if (!resolution.ok && resolution.error.kind === 'consent-required' && consent && identity) {
      const outcome = consent(visit, identity)
      if ('status' in outcome) return refuse(outcome, identity, answerHeaders)
      resolution = { ok: true, value: outcome, fallbackFrom: undefined, answerHeaders: NO_HEADERS }
    }
    if (!resolution.ok) return refuse(requestErrorOf(resolution.error), identity, answerHeaders)
    const descriptor = resolution.value
    if (resolution.answerHeaders.length > 0) answerHeaders = [...answerHeaders, ...resolution.answerHeaders]
    const interstitial = interstitials.check(exchange, descriptor)
    if (interstitial?.redirect !== undefined)
      return { ...refuse(interstitial.redirect, identity, answerHeaders), descriptor }
    const { fallbackFrom } = resolution
    const requestTarget = interstitial?.requestTarget
    return { kind: 'admitted', descriptor, fallbackFrom, identity, answerHeaders, requestTarget }
  }

  #admitWithoutOrigin({ exchange, headers }: Visit): PageAdmission {
    return headers !== undefined && this.#options.foreignPages.isForeignSite(exchange) ? FOREIGN_ORIGIN : NO_PAGE
  }

  #admitPage({ exchange, headers, selection }: Visit, origin: string): PageAdmission {
    const { foreignPages, cors } = this.#options
    if (headers !== undefined && foreignPages.describes(headers) && !cors.isAllowedInApi(exchange, origin))
      return FOREIGN_ORIGIN
    return cors.admit(exchange, origin, selection.discovery.ok ? selection.discovery.value : undefined)
  }
}

function refuse(
  error: RequestError,
  identity: Identity | undefined = undefined,
  answerHeaders: readonly HeaderPair[] = NO_HEADERS,
): Extract<Admission, { kind: 'refused' }> {
  return { kind: 'refused', error, identity, answerHeaders }
}
