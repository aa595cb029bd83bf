import { type ClientFacts, type RequestAuthentication, schemeOf } from '@waiter/auth'
import type { Logger } from '@waiter/base'
import { hurryYoungCollections, openLoopTimes, systemClock } from '@waiter/base/node'
import type { Exchange, SharedResource } from '@waiter/proxy'
import { type Descriptor, QUIET_MS, type WaiterHeaders } from '@waiter/services'
import type { RequestType } from '../access-log/entries.ts'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import type { OldAssets } from '../assets/old-assets.ts'
import type { AsyncRequests } from '../async/async-requests.ts'
import { arrivalHeaders } from '../client/debug-headers.ts'
import { contextOf, type RequestContext } from '../client/request-context.ts'
import { toRequestError } from '../errors/error-response.ts'
import type { Admission, AdmissionGates, IncomingRequest } from '../gates/admission.ts'
import { type CorsGate, isCorsByToken } from '../gates/cors-gate.ts'
import { askPage } from '../http/ask-page.ts'
import { viaOf } from '../http/headers.ts'
import { linkOf } from '../links/link-of.ts'
import { type BackendAuthorization, type BackendFields, WITHOUT_CLIENT } from '../request/backend-fields.ts'
import { BacklogPacer } from '../request/backlog-pacer.ts'
import type { ClientAddresses } from '../request/client-address.ts'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from '../request/request-environment.ts'
import type { RequestSession } from '../request/request-session.ts'
import { createResponseLines } from '../request/response-lines.ts'
import type { SessionCookies } from '../request/session-cookies.ts'
import { TracedRequest } from '../request/traced-request.ts'
import type { Tracer } from '../request/tracer.ts'
import type { FrontEnds } from '../routes/front-ends.ts'
import { shareError } from '../services/request-errors.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import { AddressChecks } from '../versions/address-checks.ts'
import { AddressedStreams } from '../versions/addressed-streams.ts'
import type { Selection } from '../versions/descriptor-cache.ts'
import type { UseRecorder } from '../versions/use-recorder.ts'
import type { VersionChooser } from '../versions/version-chooser.ts'
import { type Classified, classifyLinked, classifyRequest } from './classify.ts'
import { NoWakeRequests } from './no-wake-requests.ts'
import { PipelineErrors, type PipelineErrorsOptions } from './pipeline-errors.ts'
import { createPlan, type Plan, timeoutsOf } from './request-plan.ts'
import type { ServiceFinder } from './service-finder.ts'
import { SessionRouter } from './session-router.ts'
import {
  beginsLikeJson,
  isSharedPath,
  ownerOfPath,
  type PathOwner,
  readShared,
  readSharedPreflight,
  type SharedPathRequest,
} from './shared-paths.ts'
import { StartingPages } from './starting-pages.ts'
import { TurnShares } from './turn-shares.ts'
import { WaitingRequests } from './waiting-requests.ts'

type Admitted = Extract<Admission, { kind: 'admitted' }>

/** Handles requests to Waiter's own API. */
export interface ApiServer {
  serve(exchange: Exchange, context: RequestContext): Promise<void>
}

export interface PipelineOptions extends PipelineErrorsOptions {
  readonly api: ApiServer
  readonly table: ServiceTable
  readonly versions: Pick<
    VersionChooser,
    'findAddressChange' | 'findReplacement' | 'findSessionVersions' | 'isOutdated'
  >
  readonly versionUse: Pick<UseRecorder, 'note'>
  readonly oldAssets: Pick<OldAssets, 'mayHave' | 'find'>
  readonly sessionCookies: SessionCookies
  readonly finder: Pick<ServiceFinder, 'select' | 'selectKnown' | 'refresh'>
  readonly admission: Pick<AdmissionGates, 'admit'>
  readonly authentication: Pick<RequestAuthentication, 'identityProvider' | 'onlyPrincipal'>
  readonly clientFacts: ClientFacts
  readonly clientAddresses: ClientAddresses
  readonly frontEnds: Pick<FrontEnds, 'findCaller' | 'isOf'>
  readonly cors: CorsGate
  readonly backendFields: BackendFields
  readonly asyncRequests: AsyncRequests
  readonly apiUrlOf: (exchange: Exchange) => string
  readonly renderHeader: (name: string, value: string) => string
  readonly routerId: string
  readonly version: string
  readonly connectTimeoutMs: number
  readonly tracer: Tracer | undefined
  readonly log: Logger
}

/**
 * Dispatches each request to Waiter's API or to a service. A request is forwarded synchronously if its service lookup
 * is cached and the service has a free slot.
 */
export class Pipeline {
  readonly waiting: WaitingRequests
  readonly addressedStreams: AddressedStreams
  readonly noWake: NoWakeRequests
  readonly #options: PipelineOptions
  readonly #environment: RequestEnvironment
  readonly #errors: PipelineErrors
  readonly #sessions: SessionRouter
  readonly #turns = new TurnShares(systemClock, { readTimes: openLoopTimes(), hurryYoungCollections })
  readonly #plans = new WeakMap<Descriptor, Plan>()

  constructor(options: PipelineOptions) {
    this.#options = options
    this.#errors = new PipelineErrors(options)
    const { table, versions, ownAnswers, accessLog } = options
    const startingPages = new StartingPages({ clock: systemClock, ownAnswers, accessLog })
    this.waiting = new WaitingRequests({ table, versions, resend: (parts, to) => this.#resend(parts, to) })
    this.addressedStreams = new AddressedStreams({
      schedule: systemClock.schedule,
      findChange: descriptor => versions.findAddressChange(descriptor),
    })
    this.#sessions = new SessionRouter({
      table,
      versions,
      cookies: options.sessionCookies,
      clientFacts: options.clientFacts,
      renderHeader: options.renderHeader,
      schedule: systemClock.schedule,
      start: (parts, to, open) => this.#resend(parts, to, open),
      hold: parts => this.#errors.hold(parts),
      finder: options.finder,
      admitAgain: parts => this.#serveByService(parts.exchange, parts, this.#classify(parts.exchange).waiterHeaders),
    })
    this.#environment = {
      nowMs: systemClock.nowMs,
      schedule: systemClock.schedule,
      renderHeader: options.renderHeader,
      connectTimeoutMs: options.connectTimeoutMs,
      apiUrlOf: options.apiUrlOf,
      accessLog,
      responseLinesOf: createResponseLines(options.renderHeader, version => viaOf(version, options)),
      requestLinesOf: request => options.backendFields.linesOf(request),
      // With a single user, everybody is logged in as that user. A front end has one login for all its visitors.
      clientOf: ({ identity, exchange, descriptor }) => {
        const user = descriptor.effective['run-as-user']
        const isShared = options.authentication.onlyPrincipal !== null || options.frontEnds.isOf(user, exchange)
        return identity === undefined || isShared
          ? options.clientAddresses.of(exchange, user)
          : { id: identity.principal, isProxy: false }
      },
      calls: table.calls,
      asyncRequests: options.asyncRequests,
      addressedStreams: this.addressedStreams,
      addressChecks: new AddressChecks({
        askPage,
        isHttps: exchange => options.clientFacts.isHttps(exchange),
        linesOf: ({ exchange, runtime, descriptor }) => {
          const authorization = WITHOUT_CLIENT[descriptor.authorizationMode]
          return options.backendFields.linesOf({ exchange, runtime, identity: undefined, authorization })
        },
        nowMs: systemClock.nowMs,
      }),
      backlog: new BacklogPacer(systemClock),
      needService: request => {
        const { runtime, descriptor } = request.parts
        this.waiting.add(runtime)
        table.need(runtime, descriptor.reference)
        startingPages.add(request)
      },
      onRequeued: request => this.waiting.requeued(request),
      mayHaveAsset: parts => parts.isAssetMissing !== true && options.oldAssets.mayHave(parts),
      seekAsset: parts => this.#seekAsset(parts),
      answerError: (request, error) => this.#errors.answerProxied(request, error),
    }
    this.noWake = new NoWakeRequests({
      table,
      ownAnswers,
      accessLog,
      environment: this.#environment,
      createRequest: (parts, environment) => this.#createRequest(parts, environment),
    })
  }

  handle(exchange: Exchange): void {
    const { head } = exchange
    const { isApi, waiterHeaders } = this.#classify(exchange)
    const context = waiterHeaders?.has('debug') ? this.#debugContextOf(exchange) : contextOf(exchange)
    const isShared =
      isApi && isSharedPath(head.path) && !this.#options.isWaiterHost(head.host) && !waiterHeaders?.has('token')
    if (head.method === 'OPTIONS' && this.#options.cors.isPreflight(exchange)) {
      const { discovery } = this.#options.finder.selectKnown(exchange, undefined)
      const isApplications = isShared && this.#ownerOf(readSharedPreflight(head), discovery) !== 'waiter'
      this.#answerPreflight(exchange, context, isApi && !isApplications)
      return
    }
    if (isShared) this.#serveShared(exchange, context, waiterHeaders)
    else if (isApi) this.#serveApi(exchange, context)
    else this.#serveByService(exchange, context, waiterHeaders)
  }

  #classify(exchange: Exchange): Classified {
    return linkOf(exchange) === undefined
      ? classifyRequest(exchange.head, this.#options.isWaiterHost)
      : classifyLinked(exchange.head)
  }

  #debugContextOf(exchange: Exchange): RequestContext {
    const context = contextOf(exchange)
    const debugHeaders = arrivalHeaders(exchange.head, {
      routerId: this.#options.routerId,
      requestId: `${context.cid}-${schemeOf(exchange)}`,
      clientProtocol: this.#options.clientFacts.protocolOf(exchange),
    })
    return { ...context, debugHeaders }
  }

  #serveApi(exchange: Exchange, context: RequestContext): void {
    void this.#options.api.serve(this.#errors.logged(exchange, context, apiTypeOf(exchange.head.path)), context)
  }

  /** Serves a path that both Waiter and the host's application may have, such as `/token`. */
  #serveShared(exchange: Exchange, context: RequestContext, headers: WaiterHeaders | undefined): void {
    const { head } = exchange
    const own = this.#errors.logged(exchange, context, 'waiter-api')
    const goOn = (isApplications: boolean): void => {
      if (exchange.isFinished) return
      if (own instanceof LoggedExchange) own.release()
      if (isApplications) this.#serveByService(exchange, context, headers)
      else this.#serveApi(exchange, context)
    }
    void this.#settle({ exchange, context }, this.#options.finder.select(exchange, undefined), ({ discovery }) => {
      const owner = this.#ownerOf(readShared(head, headers !== undefined), discovery)
      if (owner === 'body') exchange.peekBody(octet => goOn(!beginsLikeJson(octet, head.get('content-type'))))
      else goOn(owner === 'application')
    })
  }

  #ownerOf(request: SharedPathRequest, discovery: Selection['discovery']): PathOwner {
    return ownerOfPath(request, {
      discovery,
      hasIdentityProvider: this.#options.authentication.identityProvider !== undefined,
    })
  }

  #serveByService(exchange: Exchange, context: RequestContext, given: WaiterHeaders | undefined): void {
    const waiterHeaders = given && this.#options.foreignPages.withoutOwnToken(exchange, given)
    const selection = this.#options.finder.selectKnown(exchange, waiterHeaders)
    if (selection.namesUnknownToken) void this.#admitUnknown(exchange, context, waiterHeaders)
    else this.#admit({ exchange, context, headers: waiterHeaders, selection })
  }

  #admit(given: IncomingRequest): void {
    const request = given.selection.matchNoWake === undefined ? given : withNoWake(given)
    const admission = this.#options.admission.admit(request)
    if (admission instanceof Promise) void this.#awaitAdmission(request, admission)
    else this.#onAdmission(request, admission)
  }

  /**
   * Waits for an admission. The waits are methods of their own, because V8 allocates a function's captured variables on
   * every call, even if the closure is not created.
   */
  #awaitAdmission(request: IncomingRequest, admission: Admission | Promise<Admission>): Promise<void> {
    return this.#settle(request, admission, settled => this.#onAdmission(request, settled))
  }

  #awaitAuthorization(request: IncomingRequest, admission: Admitted, pending: Promise<BackendAuthorization>): void {
    void this.#settle(request, pending, settled => this.#proxy(request, admission, settled))
  }

  /** Looks up an unknown token in the store first, because another router may have written it a moment ago. */
  async #admitUnknown(exchange: Exchange, context: RequestContext, headers: WaiterHeaders | undefined): Promise<void> {
    const own = this.#errors.logged(exchange, context, 'waiter-proxy')
    const selection = await this.#options.finder.select(exchange, headers)
    if (exchange.isFinished) return
    if (own instanceof LoggedExchange) own.release()
    const request = withNoWake({ exchange, context, headers, selection })
    await this.#awaitAdmission(request, this.#options.admission.admit(request))
  }

  /** Calls `goOn` with the outcome unless the exchange has ended. A failure becomes an error response. */
  async #settle<Value>(
    { exchange, context }: Pick<IncomingRequest, 'exchange' | 'context'>,
    outcome: Value | Promise<Value>,
    goOn: (settled: Value) => void,
  ): Promise<void> {
    try {
      const settled = await outcome
      if (!exchange.isFinished) goOn(settled)
    } catch (error) {
      this.#options.log.error({ err: error }, 'could not handle a request')
      this.#options.ownAnswers.answerError(
        this.#errors.logged(exchange, context, 'waiter-proxy'),
        context,
        toRequestError(error),
      )
    }
  }

  #onAdmission(request: IncomingRequest, admission: Admission): void {
    if (admission.kind === 'admitted') this.#proxy(request, admission)
    else
      this.#errors.answerRefused(request, admission, admission.descriptor && this.#planOf(admission.descriptor).logPart)
  }

  #answerPreflight(original: Exchange, context: RequestContext, isApi: boolean): void {
    const { head } = original
    const isToken = !isApi && !this.#options.isWaiterHost(head.host)
    const meant = isToken ? { token: head.host } : undefined
    const exchange = this.#errors.logged(original, context, isApi ? 'waiter-api' : 'waiter-proxy', meant)
    const origin = head.get('origin') ?? ''
    const { discovery } = this.#options.finder.selectKnown(exchange, undefined)
    const verdict =
      isApi && !isCorsByToken(head.path)
        ? this.#options.cors.judgeApi(exchange, origin)
        : this.#options.cors.judge(exchange, origin, discovery.ok ? discovery.value : undefined)
    const answer = this.#options.cors.answerPreflight(verdict, exchange)
    if ('message' in answer) this.#options.ownAnswers.answerError(exchange, context, answer)
    else exchange.respond({ ...answer, headers: [...answer.headers, ...this.#options.ownAnswers.headersOf(context)] })
  }

  /**
   * Sends a request to another version, after it has left the queue of one, or to the version that has its session.
   *
   * @param openSession given if the request's session has been looked up
   */
  #resend(parts: ProxiedRequestParts, to: Descriptor, openSession?: (runtime: ServiceRuntime) => RequestSession): void {
    const { table, backendFields } = this.#options
    const { logPart } = this.#planOf(to)
    const start = (authorization: BackendAuthorization): void => {
      const runtime = table.open(to.definition)
      const moved = { ...parts, runtime, descriptor: to, logPart, authorization }
      if (runtime.suspension !== undefined) {
        this.#errors.answerSuspended(moved, moved, runtime.suspension)
        return
      }
      if (openSession === undefined) table.countFallback(parts.runtime.id, runtime)
      this.#start({ ...moved, session: openSession?.(runtime) })
    }
    const authorization =
      to === parts.descriptor ? parts.authorization : backendFields.authorizationFor(parts.exchange, to)
    if (authorization instanceof Promise) void authorization.then(start)
    else start(authorization)
  }

  /**
   * Proxies an admitted request. @param authorization the client's credential, or a promise while it is being verified
   */
  #proxy(
    request: IncomingRequest,
    admission: Admitted,
    authorization = this.#options.backendFields.authorizationFor(request.exchange, admission.descriptor),
  ): void {
    if (authorization instanceof Promise) {
      this.#awaitAuthorization(request, admission, authorization)
      return
    }
    const { exchange, context, headers } = request
    const { descriptor, fallbackFrom, identity, answerHeaders, requestTarget } = admission
    if (descriptor.discovery.version !== undefined) this.#noteUse(exchange, admission)
    const plan = this.#planOf(descriptor)
    if (plan.runtime === undefined || plan.runtime.isDisposed)
      plan.runtime = this.#options.table.open(descriptor.definition)
    const { runtime } = plan
    if (runtime.suspension !== undefined) {
      const parts = { exchange, runtime, descriptor, logPart: plan.logPart }
      this.#errors.answerSuspended(parts, { ...context, identity, answerHeaders }, runtime.suspension)
      return
    }
    if (fallbackFrom !== undefined) this.#options.table.countFallback(fallbackFrom, runtime)
    const parts = {
      exchange,
      runtime,
      descriptor,
      timeouts: timeoutsOf(plan, exchange.head, descriptor, headers),
      logPart: plan.logPart,
      cid: context.cid,
      debugHeaders: context.debugHeaders,
      identity,
      from: this.#options.frontEnds.findCaller(descriptor.effective['run-as-user'], exchange),
      authorization,
      answerHeaders,
      requestTarget,
      isUnjudged: admission.isUnjudged,
    }
    if (request.fixedAnswer !== undefined) {
      this.noWake.serve(parts, request.fixedAnswer)
      return
    }
    if (exchange.arrivedAtMs - runtime.lastArrivalMs >= QUIET_MS) this.#noteQuietSender(runtime, exchange)
    runtime.lastArrivalMs = exchange.arrivedAtMs
    if (this.#turns.admits(runtime, exchange)) this.#start(parts)
    else this.#postpone(parts)
  }

  /** Starts a request in a later turn of the event loop. The wait is no load, because further instances would not end it. */
  #postpone(parts: ProxiedRequestParts): void {
    const { exchange, runtime, descriptor } = parts
    const endWait = this.#errors.hold(parts)
    const giveWay = (shortage: SharedResource): void => {
      runtime.noteFailure('router-resources')
      endWait(shareError(shortage, runtime.id))
    }
    const shortage = exchange.claim?.({ party: runtime, giveWay })
    const readOn = exchange.pauseConnection?.()
    if (shortage !== undefined) giveWay(shortage)
    if (shortage !== undefined && readOn === undefined) return
    this.#turns.postpone(runtime, () => {
      if (!exchange.isFinished) {
        endWait()
        this.#start(runtime.isDisposed ? { ...parts, runtime: this.#options.table.open(descriptor.definition) } : parts)
      }
      readOn?.()
    })
  }

  #noteUse(exchange: Exchange, { descriptor, identity }: Admitted): void {
    const { versionUse, clientAddresses } = this.#options
    const agent = exchange.head.get('user-agent') ?? ''
    const client = clientAddresses.of(exchange, descriptor.effective['run-as-user'])
    versionUse.note(descriptor.discovery, identity?.user ?? '', client.id, agent)
  }

  #noteQuietSender({ id }: ServiceRuntime, { head }: Exchange): void {
    if (head.isUpgrade) return
    const sender = { method: head.method, path: head.path, agent: head.get('user-agent') ?? '' }
    this.#options.table.quietSenders.note(id, sender, systemClock.wallMs())
  }

  #start(parts: ProxiedRequestParts): void {
    const hasAffinity = parts.runtime.sessions !== undefined && parts.descriptor.effective.affinity !== undefined
    if (hasAffinity && parts.session === undefined && parts.load === undefined) this.#sessions.route(parts)
    else this.#createRequest(parts, this.#environment).start()
  }

  /** Answers with the asset of another version. If none has it, the request's own version is asked again for its answer. */
  #seekAsset(parts: ProxiedRequestParts): void {
    const { oldAssets, ownAnswers, table } = this.#options
    const own = this.#errors.logged(parts.exchange, parts, 'waiter-proxy', { service: parts.logPart })
    void this.#settle({ exchange: parts.exchange, context: parts }, oldAssets.find(parts), found => {
      if (own instanceof LoggedExchange) own.identity = parts.identity
      if (found !== undefined)
        return own.respond({ ...found, headers: [...ownAnswers.headersOf(parts), ...found.headers] })
      if (own instanceof LoggedExchange) own.release()
      const runtime = table.open(parts.descriptor.definition)
      this.#start({ ...parts, runtime, session: undefined, isAssetMissing: true })
    })
  }

  #createRequest(parts: ProxiedRequestParts, environment: RequestEnvironment): ProxiedRequest {
    const { tracer } = this.#options
    return tracer === undefined ? new ProxiedRequest(parts, environment) : new TracedRequest(parts, environment, tracer)
  }

  #planOf(descriptor: Descriptor): Plan {
    const known = this.#plans.get(descriptor)
    if (known !== undefined) return known
    const plan = createPlan(descriptor, this.#options.accessLog?.servicePart(descriptor))
    this.#plans.set(descriptor, plan)
    return plan
  }
}

/** Marks a request that matches a `no-wake` rule. A WebSocket needs the application, so it matches none. */
function withNoWake(request: IncomingRequest): IncomingRequest {
  const { exchange, selection } = request
  const fixedAnswer = exchange.head.isUpgrade ? undefined : selection.matchNoWake?.(exchange.head)
  return fixedAnswer === undefined ? request : { ...request, selection: selection.observing, fixedAnswer }
}

const PING_PATH = '/waiter-ping'
const ASYNC_PATH = '/waiter-async/'

function apiTypeOf(path: string): RequestType {
  if (path === PING_PATH) return 'ping'
  return path.startsWith(ASYNC_PATH) ? 'async-status-check' : 'waiter-api'
}
