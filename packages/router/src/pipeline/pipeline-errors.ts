import type { Identity, RequestAuthentication, RequestError } from '@waiter/auth'
import type { Exchange } from '@waiter/proxy'
import { type Entitlements, mayInspect, type ServiceDescription, type SuspensionRecord } from '@waiter/services'
import type { AccessLog } from '../access-log/access-log.ts'
import type { MeantService, RequestType } from '../access-log/entries.ts'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import type { RequestContext } from '../client/request-context.ts'
import type { OwnAnswers } from '../errors/own-answers.ts'
import { visibleDetails } from '../errors/visible-details.ts'
import { type Admission, discoveryOf, type IncomingRequest } from '../gates/admission.ts'
import type { ForeignPages } from '../gates/foreign-pages.ts'
import type { FailedRequest, ProxiedRequestParts } from '../request/request-environment.ts'
import { suspendedError } from '../services/request-errors.ts'

type Refused = Exclude<Admission, { kind: 'admitted' }>

export interface PipelineErrorsOptions {
  readonly authentication: Pick<RequestAuthentication, 'onlyPrincipal'>
  readonly entitlements: Entitlements
  readonly foreignPages: ForeignPages
  readonly ownAnswers: OwnAnswers
  readonly isWaiterHost: (host: string) => boolean
  readonly accessLog: AccessLog | undefined
}

/** Answers the requests to services that fail in the router, and decides what each answer may reveal to its sender. */
export class PipelineErrors {
  readonly #options: PipelineErrorsOptions

  constructor(options: PipelineErrorsOptions) {
    this.#options = options
  }

  /** Answers a request that a gate has refused. @param service the log's part for its service, if that is known */
  answerRefused(request: IncomingRequest, admission: Refused, service: MeantService['service']): void {
    const { exchange, headers, selection } = request
    const { host } = exchange.head
    const discovery = discoveryOf(selection)
    const token = headers?.get('token') ?? discovery?.records[0]?.token ?? host
    // Waiter's own host name is not a token, although a request to it may describe a service in headers.
    const isToken = headers?.has('token') || !this.#options.isWaiterHost(host)
    // An error page shows the token's owner. Only a sender that may use the token may see that.
    const isShown =
      isToken && (headers && this.#options.foreignPages.refuseHeaders(exchange, headers, discovery)) === undefined
    const { identity, answerHeaders, error, descriptor } = admission
    const context = { ...request.context, identity, answerHeaders }
    const own = this.logged(exchange, context, 'waiter-proxy', isToken ? { service, token } : { service })
    this.#options.ownAnswers.answerError(own, context, error, {
      serviceId: descriptor?.serviceId ?? null,
      token: isShown ? token : undefined,
    })
  }

  answerSuspended(
    {
      exchange,
      runtime,
      descriptor,
      logPart,
    }: Pick<ProxiedRequestParts, 'exchange' | 'runtime' | 'descriptor' | 'logPart'>,
    context: RequestContext,
    suspension: SuspensionRecord,
  ): void {
    runtime.metrics.onError('suspended', performance.now())
    const about = { serviceId: runtime.id, token: descriptor.tokens[0]?.token }
    const own = this.logged(exchange, context, 'waiter-proxy', { service: logPart })
    this.#options.ownAnswers.answerError(own, context, suspendedError(runtime, suspension), about)
  }

  /** Logs a request that waits outside of a queue if its client leaves. The result ends the wait, or fails it. */
  hold(parts: ProxiedRequestParts): (error?: RequestError) => void {
    const exchange = this.logged(parts.exchange, parts, 'waiter-proxy', { service: parts.logPart })
    return error => {
      if (error !== undefined)
        this.answerProxied({ parts: { ...parts, exchange }, context: parts, instanceId: null }, error)
      else if (exchange instanceof LoggedExchange) exchange.release()
    }
  }

  /** Returns true if the requester may see the service's private details, such as the output of its instances. */
  #mayLookInside(identity: Identity | undefined, description: ServiceDescription): boolean {
    const principal = identity?.principal ?? this.#options.authentication.onlyPrincipal
    return principal !== null && mayInspect(principal, description, this.#options.entitlements)
  }

  answerProxied(request: FailedRequest, error: RequestError): void {
    const { exchange, runtime, descriptor, identity } = request.parts
    const isInsider =
      this.#mayLookInside(identity, runtime.definition.effective) &&
      this.#options.foreignPages.refuseRemote(exchange) === undefined
    const shown = error.details === undefined ? error : { ...error, details: visibleDetails(error.details, isInsider) }
    this.#options.ownAnswers.answerError(exchange, request.context, shown, {
      serviceId: runtime.id,
      instanceId: request.instanceId,
      token: descriptor.tokens[0]?.token,
    })
  }

  /** Wraps an exchange that Waiter answers itself, so that the response appears in the access log. */
  logged(exchange: Exchange, context: RequestContext, type: RequestType, meant?: MeantService): Exchange {
    if (this.#options.accessLog === undefined) return exchange
    const own = new LoggedExchange(exchange, this.#options.accessLog, { cid: context.cid, type })
    own.meant = meant
    return own
  }
}
