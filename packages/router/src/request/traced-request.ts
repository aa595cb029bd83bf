import type { RequestError } from '@waiter/auth'
import { REDACTION_VARIABLE } from '../access-log/access-log.ts'
import { codeOf } from '../errors/error-response.ts'
import { NEVER } from './logged-request.ts'
import { ProxiedRequest } from './proxied-request.ts'
import type { ProxiedRequestParts, RequestEnvironment } from './request-environment.ts'
import type { RequestTrace, Tracer, TraceReport } from './tracer.ts'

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

  constructor(parts: ProxiedRequestParts, environment: RequestEnvironment, tracer: Tracer) {
    const { head, arrivedAtMs } = parts.exchange
    const trace = tracer.begin(arrivedAtMs, head.get('traceparent'), head.get('tracestate'))
    const line = environment.renderHeader('traceparent', trace.traceparent)
    super(parts, { ...environment, requestLinesOf: request => environment.requestLinesOf(request) + line })
    this.#trace = trace
    this.#healthyAtArrival = parts.runtime.summary?.healthy
  }

  onConnected(): void {
    this.#connectedAtMs = this.environment.nowMs()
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
    const { exchange, descriptor, cid } = this.parts
    const { method, path, host } = exchange.head
    const token = descriptor.tokens.map(source => source.token).join(',') || undefined
    const redacted = descriptor.effective.env?.[REDACTION_VARIABLE]?.split(',').map(name => name.trim()) ?? []
    const attributes = {
      'http.request.method': method,
      'http.response.status_code': this.status,
      'server.address': redacted.includes('host') ? undefined : host,
      'url.path': redacted.includes('path') ? undefined : path,
      'waiter.token': token,
      'waiter.service.id': descriptor.serviceId,
      'waiter.service.version': descriptor.effective.version,
      'waiter.instance.id': this.instance?.instanceId,
      'waiter.retries': this.retries,
      'waiter.outcome': problem,
      'waiter.grpc_status': this.grpcStatus,
    }
    const name = token === undefined ? method : `${method} ${token}`
    const errorType = this.#errorType ?? this.#findFailure(problem)
    this.#trace.end({ name, cid, endedAtMs, attributes, errorType, phases: this.#listPhases(endedAtMs) })
  }

  #findFailure(problem: string | undefined): string | undefined {
    if ((this.status ?? 0) >= SERVER_ERROR) return String(this.status)
    return problem?.startsWith('client-') ? undefined : problem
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
