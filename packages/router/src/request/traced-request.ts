import type { RequestError } from '@waiter/auth'
import type { HeaderGetter, Outcome } from '@waiter/proxy'
import { REDACTION_VARIABLE } from '../access-log/access-log.ts'
import { codeOf } from '../errors/error-response.ts'
import { NEVER, SWITCHING_PROTOCOLS } from './logged-request.ts'
import { ProxiedRequest } from './proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from './request-environment.ts'
import { clientAttributes, type SpanRequest, serverAttributes } from './span-attributes.ts'
import type { AttemptTrace, RequestTrace, TraceReport, Tracer } from './tracer.ts'

const CLIENT_ERROR = 400
const SERVER_ERROR = 500

/** A request that reports its phases to a tracer. It is a subclass, so that other requests pay nothing for tracing. */
export class TracedRequest extends ProxiedRequest {
  readonly #trace: RequestTrace
  /**
   * The number of healthy instances when the request arrived. Undefined if this router did not know the service yet.
   */
  readonly #healthyAtArrival: number | undefined
  #connectedAtMs = NEVER
  #errorType: string | undefined
  /** The client span of the current attempt, and the status that the instance has sent. */
  #attempt: { readonly trace: AttemptTrace; status?: number } | undefined

  constructor(parts: ProxiedRequestParts, environment: RequestEnvironment, tracer: Tracer) {
    super(parts, {
      ...environment,
      requestLinesOf: request => environment.requestLinesOf(request) + this.#traceLines(),
    })
    const { head, arrivedAtMs } = parts.exchange
    this.#trace = tracer.begin({
      arrivedAtMs,
      method: head.method,
      cid: parts.cid,
      traceparent: head.get('traceparent'),
      tracestate: head.get('tracestate'),
    })
    this.#healthyAtArrival = parts.runtime.summary?.healthy
  }

  onConnected(): void {
    this.#connectedAtMs = this.environment.nowMs()
  }

  override onResponseHead(status: number, get: HeaderGetter, fieldCount: number): void {
    if (this.#attempt !== undefined) this.#attempt.status = status
    super.onResponseHead(status, get, fieldCount)
    // The span ends with the upgrade. With a request log, the log line of the upgrade has ended it already.
    if (status === SWITCHING_PROTOCOLS && this.environment.accessLog === undefined) this.record(undefined)
  }

  override onOutcome(outcome: Outcome): void {
    if (outcome.kind === 'not-sent') this.#endAttempt(outcome.code)
    else this.#endAttempt(outcome.kind === 'completed' ? undefined : outcome.kind)
    // The request's line in the log is written later, by whoever answers it.
    if (outcome.kind === 'declined')
      this.#trace.end({
        target: undefined,
        endedAtMs: this.environment.nowMs(),
        attributes: serverAttributes(this.#describe()),
        errorType: undefined,
        phases: [],
      })
    super.onOutcome(outcome)
  }

  protected override recordError(error: RequestError): void {
    if (error.status >= SERVER_ERROR) this.#errorType = codeOf(error)
    super.recordError(error)
  }

  protected override record(
    problem: string | undefined,
    errorClass?: string,
    endedAtMs: number = this.environment.nowMs(),
  ): void {
    super.record(problem, errorClass, endedAtMs)
    if (!this.#trace.isRecording()) return
    this.#endAttempt(problem ?? this.#errorType, endedAtMs)
    const { descriptor } = this.parts
    const token = descriptor.tokens.map(source => source.token).join(',') || undefined
    const attributes = {
      ...serverAttributes(this.#describe()),
      'http.response.status_code': this.status,
      'waiter.token': token,
      'waiter.service.id': descriptor.serviceId,
      'waiter.service.version': descriptor.effective.version,
      'waiter.instance.id': this.instance?.instanceId,
      'waiter.retries': this.retries,
      'waiter.outcome': problem,
      'waiter.grpc_status': this.grpcStatus,
    }
    const errorType = this.#errorType ?? findFailure(this.result || this.status, SERVER_ERROR, problem)
    this.#trace.end({ target: token, endedAtMs, attributes, errorType, phases: this.#listPhases(endedAtMs) })
  }

  /** Renders the headers that continue the trace. The first call for a slot begins the span of that attempt. */
  #traceLines(): string {
    const { renderHeader } = this.environment
    if (this.#attempt === undefined && this.instanceId !== null) {
      const trace = this.#trace.beginAttempt(this.environment.nowMs())
      this.#attempt = trace && { trace }
    }
    const { tracestate } = this.#trace
    const parent = renderHeader('traceparent', (this.#attempt?.trace ?? this.#trace).traceparent)
    return tracestate === undefined ? parent : parent + renderHeader('tracestate', tracestate)
  }

  #endAttempt(problem: string | undefined, endedAtMs: number = this.environment.nowMs()): void {
    if (this.#attempt === undefined) return
    const { trace, status } = this.#attempt
    this.#attempt = undefined
    const attributes = {
      ...clientAttributes(this.#describe(), this),
      'http.response.status_code': status,
      'http.request.resend_count': this.retries || undefined,
      'waiter.instance.id': this.instance?.instanceId,
    }
    trace.end({ endedAtMs, attributes, errorType: findFailure(status, CLIENT_ERROR, problem) })
  }

  #describe(): SpanRequest {
    const { exchange, descriptor } = this.parts
    const redacted = descriptor.effective.env?.[REDACTION_VARIABLE]?.split(',').map(name => name.trim()) ?? []
    return { head: exchange.head, isSecure: exchange.isSecure, redacted }
  }

  /** The phases of the last attempt. Earlier attempts count as time in the queue. */
  #listPhases(endedAtMs: number): TraceReport['phases'] {
    const { grantedAtMs } = this
    const leftQueueAtMs = grantedAtMs === NEVER ? endedAtMs : grantedAtMs
    const phases: [string, number, number][] = [['queue', this.parts.exchange.arrivedAtMs, leftQueueAtMs]]
    const startMs = this.#findStart()
    if (startMs !== undefined && startMs <= leftQueueAtMs) phases.push(['start', startMs, leftQueueAtMs])
    if (grantedAtMs === NEVER) return phases
    if (this.#connectedAtMs < grantedAtMs) return [...phases, ['connect', grantedAtMs, endedAtMs]]
    return [...phases, ['connect', grantedAtMs, this.#connectedAtMs], ['response', this.#connectedAtMs, endedAtMs]]
  }

  /** Returns when the request began to wait for a starting instance, or undefined if it did not wait for one. */
  #findStart(): number | undefined {
    const { exchange, runtime } = this.parts
    const startedAtMs = (this.instance?.startedAtMs ?? 0) - Date.now() + this.environment.nowMs()
    if (startedAtMs > exchange.arrivedAtMs) return startedAtMs
    return (this.#healthyAtArrival ?? runtime.summary?.healthy) === 0 ? exchange.arrivedAtMs : undefined
  }
}

/** Returns the `error.type` of a span whose statuses are errors from `errorStatusMin`. A client's leaving is no error. */
function findFailure(
  status: number | undefined,
  errorStatusMin: number,
  problem: string | undefined,
): string | undefined {
  if ((status ?? 0) >= errorStatusMin) return String(status)
  return problem?.startsWith('client-') ? undefined : problem
}
