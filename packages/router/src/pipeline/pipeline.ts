import {
  type ClientFacts,
  createAuthentication,
  createClientFacts,
  createSealedBox,
  type HeaderPair,
  type Identity,
  type RequestAuthentication,
  type RequestError,
  schemeOf,
} from '@waiter/auth'
import type { Exchange, RequestHead } from '@waiter/proxy'
import {
  computeRequestTimeouts,
  type Descriptor,
  type Discovery,
  hostReadings,
  mayInspect,
  type OverridesRecord,
  RAW_SERVICE_ID_PREFIX,
  type ServiceDescription,
  type WaiterHeaders,
  withoutPort,
} from '@waiter/services'
import type { StoreMirror } from '@waiter/store/port'
import type { AccessLog } from '../access-log/access-log.ts'
import type { MeantService, RequestType } from '../access-log/entries.ts'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import type { AsyncRequests } from '../async/async-requests.ts'
import { arrivalHeaders } from '../client/debug-headers.ts'
import { contextOf, type RequestContext } from '../client/request-context.ts'
import { toRequestError } from '../errors/error-response.ts'
import { type ErrorAbout, OwnAnswers, VARY } from '../errors/own-answers.ts'
import { visibleDetails } from '../errors/visible-details.ts'
import { type Admission, AdmissionGates, type Visit } from '../gates/admission.ts'
import { CONSENT_CHARS_MAX, Consents } from '../gates/consents.ts'
import { CorsGate, isCorsByToken } from '../gates/cors-gate.ts'
import { ForeignPages } from '../gates/foreign-pages.ts'
import { Interstitials } from '../gates/interstitials.ts'
import { joinLines, viaOf } from '../http/headers.ts'
import { type BackendAuthorization, BackendFields } from '../request/backend-fields.ts'
import { createPeerTest, ForwardedFields } from '../request/forwarded-fields.ts'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from '../request/request-environment.ts'
import { TracedRequest } from '../request/traced-request.ts'
import type { RouterOptions } from '../router-options.ts'
import type { KnownDescriptions } from '../services/known-descriptions.ts'
import { maintenanceError, suspendedError } from '../services/request-errors.ts'
import type { ServiceTable } from '../services/service-table.ts'
import { TOKEN_PREFIX, type TokenReplica } from '../tokens/token-replica.ts'
import { systemClocks } from '../util/system-clocks.ts'
import { DescriptorCache, type Requester, type Resolution, type Selection } from '../versions/descriptor-cache.ts'
import type { VersionChooser } from '../versions/version-chooser.ts'
import { classifyRequest } from './classify.ts'
import { type Plan, timeoutsOf } from './request-plan.ts'
import {
  beginsLikeJson,
  isSharedPath,
  ownerOfPath,
  type PathOwner,
  readShared,
  readSharedPreflight,
  type SharedPathRequest,
} from './shared-paths.ts'
import { createWaiterHostTest } from './waiter-hosts.ts'

const NO_HEADERS: WaiterHeaders = new Map()
type Admitted = Extract<Admission, { kind: 'admitted' }>

/** Answers requests to Waiter itself. */
export interface ApiServer {
  serve(exchange: Exchange, context: RequestContext): Promise<void>
}

export interface PipelineParts {
  readonly table: ServiceTable
  readonly tokens: TokenReplica
  readonly overrides: StoreMirror<OverridesRecord>
  readonly descriptions: KnownDescriptions
  readonly versions: VersionChooser
  readonly asyncRequests: AsyncRequests
  readonly api: ApiServer
}

/**
 * What happens to every request: Waiter's own API, or find the service and hand the request to it. The path to a
 * service whose selection is remembered and which has a free slot is synchronous.
 */
export class Pipeline {
  readonly #options: RouterOptions
  readonly #table: ServiceTable
  readonly #tokens: TokenReplica
  readonly #descriptors: DescriptorCache
  readonly #gates: AdmissionGates
  readonly authentication: RequestAuthentication
  readonly clientFacts: ClientFacts
  readonly foreignPages: ForeignPages
  readonly cors: CorsGate
  readonly #known: KnownDescriptions
  readonly consents: Consents
  readonly interstitials: Interstitials
  readonly backendFields: BackendFields
  readonly answers: OwnAnswers
  readonly asyncRequests: AsyncRequests
  readonly #api: ApiServer
  readonly #environment: RequestEnvironment
  readonly #isWaiterHost: (host: string) => boolean
  readonly #accessLog: AccessLog | undefined
  readonly #plans = new WeakMap<Descriptor, Plan>()

  constructor(options: RouterOptions, parts: PipelineParts) {
    this.#options = options
    this.#table = parts.table
    this.#tokens = parts.tokens
    this.#known = parts.descriptions
    this.#api = parts.api
    this.#accessLog = options.accessLog
    this.asyncRequests = parts.asyncRequests
    const { services } = options
    const isToken = (host: string): boolean => this.#tokens.findByHost(host) !== undefined
    this.#isWaiterHost = createWaiterHostTest(services, isToken)
    this.clientFacts = createClientFacts(options.trustedProxies, options.httpsPort)
    const isWaiterHost = this.#isWaiterHost
    this.authentication = createAuthentication(options.authentication, {
      ...options,
      clientFacts: this.clientFacts,
      isWaiterHost,
      isServedHost: host => isWaiterHost(host) || isToken(host),
    })
    this.foreignPages = new ForeignPages({
      ...services,
      isWaiterHost,
      tokens: parts.tokens,
      credentialOf: exchange => this.authentication.credentialOf(exchange),
      isAllowedInApi: (exchange, origin) => this.cors.isAllowedInApi(exchange, origin),
    })
    const { clientFacts, foreignPages, authentication } = this
    this.answers = new OwnAnswers({ ...options, tokens: parts.tokens, onlyPrincipal: authentication.onlyPrincipal })
    const isTrustedPeer = createPeerTest(options.trustedProxies, options.authentication.authenticator)
    this.backendFields = new BackendFields({
      ...options,
      ...parts,
      authentication,
      forwarded: new ForwardedFields(isTrustedPeer, options.log),
    })
    this.consents = new Consents({
      box: createSealedBox({ ...options.authentication, purpose: 'consent cookie', charsMax: CONSENT_CHARS_MAX }),
      maxAgeSecs: options.consentMaxAgeSecs,
      nowMs: Date.now,
    })
    this.cors = new CorsGate({ ...options.cors, foreignPages, isHttps: exchange => clientFacts.isHttps(exchange) })
    this.#descriptors = new DescriptorCache({
      ...options,
      config: services,
      tokens: parts.tokens,
      isOneUser: authentication.isOneUser,
      findServiceDescription: serviceId => parts.descriptions.find(serviceId),
      findOverrides: serviceId => parts.overrides.find(serviceId)?.overrides,
      versions: parts.versions,
    })
    this.interstitials = new Interstitials(parts.table, systemClocks)
    this.#gates = new AdmissionGates({
      authentication,
      clientFacts,
      foreignPages,
      cors: this.cors,
      consent: this.consents.judge,
      interstitials: this.interstitials,
    })
    const responseLines = (version: string): string =>
      joinLines(options.renderHeader('via', viaOf(version, options)), options.renderHeader(...VARY))
    const [overHttp1, overHttp2] = [responseLines('1.1'), responseLines('2.0')]
    this.#environment = {
      nowMs: performance.now.bind(performance),
      after: (delayMs, callback) => {
        const timer = setTimeout(callback, delayMs)
        return () => clearTimeout(timer)
      },
      renderHeader: options.renderHeader,
      connectTimeoutMs: options.connectTimeoutMs,
      apiUrlOf: exchange => this.apiUrlOf(exchange),
      accessLog: options.accessLog,
      responseLinesOf: protocol => (protocol === 'h2' || protocol === 'h2c' ? overHttp2 : overHttp1),
      requestLinesOf: request => this.backendFields.linesOf(request),
      asyncRequests: parts.asyncRequests,
      needService: (runtime, descriptor) => this.#table.need(runtime, descriptor.reference),
      answerError: (request, error) => this.#answerProxied(request, error),
    }
  }

  /** Something that descriptors depend on beside tokens has changed: they are computed anew. */
  forgetDescriptors(): void {
    this.#descriptors.forget()
  }

  /** Takes one request. */
  handle(exchange: Exchange): void {
    const { head } = exchange
    const { isApi, waiterHeaders } = classifyRequest(head, this.#isWaiterHost)
    const context = waiterHeaders?.has('debug') ? this.#debugContextOf(exchange) : contextOf(exchange)
    const isShared = isApi && isSharedPath(head.path) && !this.#isWaiterHost(head.host) && !waiterHeaders?.has('token')
    if (head.method === 'OPTIONS' && this.cors.isPreflight(exchange)) {
      const { discovery } = this.#descriptors.select(head, undefined)
      const isApplications = isShared && this.#ownerOf(readSharedPreflight(head), discovery) !== 'waiter'
      this.#answerPreflight(exchange, context, isApi && !isApplications)
      return
    }
    if (isShared) this.#serveShared(exchange, context, waiterHeaders)
    else if (isApi) this.#serveApi(exchange, context)
    else this.#serveByService(exchange, context, waiterHeaders)
  }

  #debugContextOf(exchange: Exchange): RequestContext {
    const context = contextOf(exchange)
    const debugHeaders = arrivalHeaders(exchange.head, {
      routerId: this.#options.routerId,
      requestId: `${context.cid}-${schemeOf(exchange)}`,
      clientProtocol: this.clientFacts.protocolOf(exchange),
    })
    return { ...context, debugHeaders }
  }

  /** Where this client reaches Waiter's API. On the host of a service, the API's paths belong to the application. */
  apiUrlOf(exchange: Exchange): string {
    const { head } = exchange
    const scheme = this.clientFacts.isHttps(exchange) ? 'https' : 'http'
    if (head.host !== '' && this.#isWaiterHost(head.host)) return `${scheme}://${head.authority}`
    const isDirect = (head.get('x-forwarded-proto') ?? head.get('x-forwarded-for')) === undefined
    const port = /:\d+$/.exec(head.authority)?.[0] ?? (isDirect ? `:${exchange.localPort}` : '')
    return `${scheme}://${this.#options.services.waiterHostnames[0]}${port}`
  }

  #serveApi(exchange: Exchange, context: RequestContext): void {
    void this.#api.serve(this.#own(exchange, context, apiTypeOf(exchange.head.path)), context)
  }

  /** A path of Waiter that the application of this host may have, too. */
  #serveShared(exchange: Exchange, context: RequestContext, headers: WaiterHeaders | undefined): void {
    const { head } = exchange
    const own = this.#own(exchange, context, 'waiter-api')
    const goOn = (isApplications: boolean): void => {
      if (exchange.isFinished) return
      if (own instanceof LoggedExchange) own.release()
      if (isApplications) this.#serveByService(exchange, context, headers)
      else this.#serveApi(exchange, context)
    }
    void this.#settle({ exchange, context }, this.#selectAfresh(exchange, undefined), ({ discovery }) => {
      const owner = this.#ownerOf(readShared(head, headers !== undefined), discovery)
      if (owner === 'body') exchange.peekBody(octet => goOn(!beginsLikeJson(octet, head.get('content-type'))))
      else goOn(owner === 'application')
    })
  }

  #ownerOf(request: SharedPathRequest, discovery: Selection['discovery']): PathOwner {
    return ownerOfPath(request, { discovery, hasIdentityProvider: this.authentication.identityProvider !== undefined })
  }

  #serveByService(exchange: Exchange, context: RequestContext, given: WaiterHeaders | undefined): void {
    const waiterHeaders = given && this.foreignPages.withoutOwnToken(exchange, given)
    const selection = this.#descriptors.select(exchange.head, waiterHeaders)
    if (isPerhapsNew(selection)) void this.#admitAfresh(exchange, context, waiterHeaders)
    else this.#admit({ exchange, context, headers: waiterHeaders, selection })
  }

  /**
   * The service that a request means; a token that this router does not know may have been written a moment ago.
   *
   * @param options `isLatest`: what the tokens say now, whichever version answers for it
   */
  async resolveAfresh(
    exchange: Exchange,
    headers: WaiterHeaders | undefined,
    requester: Requester,
    { isLatest = false }: { readonly isLatest?: boolean } = {},
  ): Promise<Resolution> {
    const selection = await this.#selectAfresh(exchange, headers)
    const maintenance = selection.discovery.ok ? selection.discovery.value.maintenance : undefined
    if (maintenance !== undefined) return maintenanceError(maintenance)
    return isLatest ? selection.resolveLatestFor(requester) : selection.resolveFor(requester, exchange.head)
  }

  /** What a request to the API that means a service names. */
  async discoverAfresh(exchange: Exchange, headers: WaiterHeaders | undefined): Promise<Discovery | undefined> {
    const { discovery } = await this.#selectAfresh(exchange, headers)
    return discovery.ok ? discovery.value : undefined
  }

  /** What is answered before authentication: maintenance and the redirect to https. */
  refuseEarly(exchange: Exchange, discovery: Discovery): RequestError | undefined {
    return this.#gates.refuseEarly(exchange, discovery)
  }

  #admit(visit: Visit): void {
    const admission = this.#gates.admit(visit)
    if (admission instanceof Promise) void this.#settle(visit, admission, settled => this.#onAdmission(visit, settled))
    else this.#onAdmission(visit, admission)
  }

  /** An unknown name may be a token that was written through another router a moment ago. */
  async #admitAfresh(exchange: Exchange, context: RequestContext, headers: WaiterHeaders | undefined): Promise<void> {
    const own = this.#own(exchange, context, 'waiter-proxy')
    const selection = await this.#selectAfresh(exchange, headers)
    if (exchange.isFinished) return
    if (own instanceof LoggedExchange) own.release()
    const visit = { exchange, context, headers, selection }
    await this.#settle(visit, this.#gates.admit(visit), settled => this.#onAdmission(visit, settled))
  }

  async #settle<Value>(
    { exchange, context }: Pick<Visit, 'exchange' | 'context'>,
    outcome: Value | Promise<Value>,
    goOn: (settled: Value) => void,
  ): Promise<void> {
    try {
      const settled = await outcome
      if (!exchange.isFinished) goOn(settled)
    } catch (error) {
      this.#options.log.error({ err: error }, 'could not handle a request')
      this.answerError(this.#own(exchange, context, 'waiter-proxy'), context, toRequestError(error))
    }
  }

  async #selectAfresh(exchange: Exchange, headers: WaiterHeaders | undefined): Promise<Selection> {
    const { head } = exchange
    const selection = this.#descriptors.select(head, headers)
    if (!isPerhapsNew(selection)) return selection
    const names = headers?.get('token') ?? namesOf(head).join(',')
    try {
      return (await this.#learnTokens(names)) ? this.#descriptors.select(head, headers) : selection
    } catch (cause) {
      this.#options.log.warn({ err: cause, token: names }, 'could not ask the store for a token')
      return selection
    }
  }

  #onAdmission(visit: Visit, admission: Admission): void {
    if (admission.kind === 'admitted') {
      this.#proxy(visit, admission)
      return
    }
    const { exchange, headers, selection } = visit
    const { host } = exchange.head
    const found = selection.discovery.ok ? selection.discovery.value.records[0]?.token : undefined
    const token = headers?.get('token') ?? found ?? host
    // Waiter's own name is no token, though a request to it may bring a description in headers.
    const isToken = headers?.has('token') || !this.#isWaiterHost(host)
    // An error names the token's owner, which a sender that may not name the token must not learn.
    const isShown = isToken && (headers && this.foreignPages.refuseHeaders(exchange, headers)) === undefined
    const { identity, answerHeaders, error, descriptor } = admission
    const context = { ...visit.context, identity, answerHeaders }
    const service = descriptor && this.#planOf(descriptor).logPart
    const own = this.#own(exchange, context, 'waiter-proxy', isToken ? { service, token } : { service })
    this.answerError(own, context, error, {
      serviceId: descriptor?.serviceId ?? null,
      token: isShown ? token : undefined,
    })
  }

  #answerPreflight(original: Exchange, context: RequestContext, isApi: boolean): void {
    const { head } = original
    const isToken = !isApi && !this.#isWaiterHost(head.host)
    const meant = isToken ? { token: head.host } : undefined
    const exchange = this.#own(original, context, isApi ? 'waiter-api' : 'waiter-proxy', meant)
    const origin = head.get('origin') ?? ''
    const { discovery } = this.#descriptors.select(head, undefined)
    const rules = discovery.ok ? discovery.value.metadata['cors-rules'] : undefined
    const verdict =
      isApi && !isCorsByToken(head.path)
        ? this.cors.judgeApi(exchange, origin)
        : this.cors.judge(exchange, origin, rules)
    const answer = this.cors.answerPreflight(verdict, exchange)
    if ('message' in answer) this.answerError(exchange, context, answer)
    else exchange.respond({ ...answer, headers: [...answer.headers, ...this.ownHeaders(context)] })
  }

  /** What every answer of Waiter's own carries. */
  ownHeaders(context: RequestContext): readonly HeaderPair[] {
    return this.answers.headersOf(context)
  }

  /** Answers with an error in the form that the client understands. */
  answerError(exchange: Exchange, context: RequestContext, error: RequestError, about: ErrorAbout = {}): void {
    this.answers.answerError(exchange, context, error, about)
  }

  /** An exchange that is answered here, so that its answer is logged. */
  #own(exchange: Exchange, context: RequestContext, type: RequestType, meant?: MeantService): Exchange {
    if (this.#accessLog === undefined) return exchange
    const own = new LoggedExchange(exchange, this.#accessLog, { cid: context.cid, type })
    own.meant = meant
    return own
  }

  /** A version cannot serve any more: what waits for it and was not sent anywhere goes to the one that serves instead. */
  moveWaiting(from: Descriptor, to: Descriptor, user: string | undefined): void {
    const queued = this.#table.get(from.serviceId)?.machine.queuedRequests() ?? []
    const runtime = this.#table.open(to.definition)
    for (const request of queued) {
      const isMeant = request instanceof ProxiedRequest && request.isFor(from, user)
      const parts = isMeant ? request.leaveQueue() : undefined
      if (parts === undefined) continue
      this.#table.countFallback(from.serviceId, runtime)
      const { logPart } = this.#planOf(to)
      const start = (authorization: BackendAuthorization): void =>
        this.#start({ ...parts, runtime, descriptor: to, logPart, authorization })
      const authorization = this.backendFields.authorizationFor(parts.exchange, to)
      if (authorization instanceof Promise) void authorization.then(start)
      else start(authorization)
    }
  }

  /** @param authorization the client's, for the service; a promise if it must be verified first */
  #proxy(
    visit: Visit,
    admission: Admitted,
    authorization = this.backendFields.authorizationFor(visit.exchange, admission.descriptor),
  ): void {
    if (authorization instanceof Promise) {
      void this.#settle(visit, authorization, settled => this.#proxy(visit, admission, settled))
      return
    }
    const { exchange, context, headers } = visit
    const { descriptor, fallbackFrom, identity, answerHeaders, requestTarget } = admission
    const plan = this.#planOf(descriptor)
    const runtime = this.#table.open(descriptor.definition)
    if (runtime.suspension !== undefined) {
      runtime.metrics.onError('suspended', performance.now())
      const about = { serviceId: runtime.id, token: descriptor.tokens[0]?.token }
      const own = this.#own(exchange, context, 'waiter-proxy', { service: plan.logPart })
      this.answerError(own, { ...context, identity, answerHeaders }, suspendedError(runtime, runtime.suspension), about)
      return
    }
    if (fallbackFrom !== undefined) this.#table.countFallback(fallbackFrom, runtime)
    this.#start({
      exchange,
      runtime,
      descriptor,
      timeouts: timeoutsOf(plan, exchange.head, descriptor, headers),
      logPart: plan.logPart,
      cid: context.cid,
      debugHeaders: context.debugHeaders,
      identity,
      authorization,
      answerHeaders,
      requestTarget,
    })
  }

  #start(parts: ProxiedRequestParts): void {
    const { tracer } = this.#options
    if (tracer === undefined) new ProxiedRequest(parts, this.#environment).start()
    else new TracedRequest(parts, this.#environment, tracer).start()
  }

  async #learnTokens(names: string): Promise<boolean> {
    const TOKENS_MAX = 16
    let isNews = false
    for (const name of names.split(',').slice(0, TOKENS_MAX)) {
      const token = name.trim()
      if (token.startsWith(RAW_SERVICE_ID_PREFIX)) {
        const serviceId = token.slice(RAW_SERVICE_ID_PREFIX.length)
        if (this.#known.find(serviceId) === undefined && (await this.#known.learn(serviceId))) isNews = true
        continue
      }
      if (!/^[A-Za-z][\w.$-]{1,252}$/.test(token)) continue
      const entry = await this.#options.store.get(TOKEN_PREFIX + token)
      if (entry === undefined || (this.#tokens.find(token)?.version ?? -1) >= entry.version) continue
      this.#tokens.learn(token, entry.value, entry.version)
      isNews = true
    }
    return isNews
  }

  #planOf(descriptor: Descriptor): Plan {
    const known = this.#plans.get(descriptor)
    if (known !== undefined) return known
    const plan = {
      timeouts: computeRequestTimeouts({ headers: NO_HEADERS, timeouts: descriptor.timeouts }),
      logPart: this.#accessLog?.servicePart(descriptor),
    }
    this.#plans.set(descriptor, plan)
    return plan
  }

  /** May the sender of a request look inside this service? */
  #mayLookInside(identity: Identity | undefined, description: ServiceDescription): boolean {
    const principal = identity?.principal ?? this.authentication.onlyPrincipal
    return principal !== null && mayInspect(principal, description, this.#options.entitlements)
  }

  #answerProxied(request: ProxiedRequest, error: RequestError): void {
    const { exchange, runtime, descriptor, identity } = request.parts
    const isInsider = this.#mayLookInside(identity, runtime.definition.effective)
    const shown = error.details === undefined ? error : { ...error, details: visibleDetails(error.details, isInsider) }
    this.answerError(exchange, request.context, shown, {
      serviceId: runtime.id,
      instanceId: request.instanceId,
      token: descriptor.tokens[0]?.token,
    })
  }
}

const PING_PATH = '/waiter-ping'
const ASYNC_PATH = '/waiter-async/'

function apiTypeOf(path: string): RequestType {
  if (path === PING_PATH) return 'ping'
  return path.startsWith(ASYNC_PATH) ? 'async-status-check' : 'waiter-api'
}

/** Tokens that a host may mean: as it was written, and in lower case. */
function namesOf({ authority, host }: RequestHead): readonly string[] {
  const written = withoutPort(authority)
  return [...new Set([written, ...hostReadings(written), ...hostReadings(host)])]
}

/** The request names nothing that is known here. */
function isPerhapsNew({ discovery }: Selection): boolean {
  if (!discovery.ok) return discovery.error.kind === 'token-not-found'
  return discovery.value.source === 'host' && discovery.value.records.length === 0
}
