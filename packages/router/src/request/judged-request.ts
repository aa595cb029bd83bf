import type { RequestError } from '@waiter/auth'
import type { InstanceId } from '@waiter/base'
import type { HeaderGetter, Outcome } from '@waiter/proxy'
import type { TimedRequest } from '@waiter/scaling'
import type { FailureKind } from '@waiter/services'
import { classifyResult, DEADLINE_CODES, GRPC_HTTP_STATUS, isGrpcType } from '../errors/grpc.ts'
import type { WaitCause } from '../metrics/call-counts.ts'
import { isRefusal, type RouteTicket } from '../routes/route-ticket.ts'
import { cancelledAtDeadlineError } from '../services/request-errors.ts'
import { NEVER } from './logged-request.ts'
import { isAtGrpcDeadline } from './request-deadline.ts'
import { TargetedRequest } from './targeted-request.ts'
import { isUnknownSession } from './unknown-session.ts'

/** A request that ends without a response after this time has failed at its instance, even if its client ended it. */
export const IN_VAIN_MS = 1_000
/** A gRPC call that is still open so long after its first message is a stream, whose status may come hours later. */
const STREAM_MS = 1_000

export type CountName = 'successful' | 'client-error' | 'generic-error' | 'instance-error'

/** The part of a `ProxiedRequest` that records what a response says about its instance and its version. */
export abstract class JudgedRequest extends TargetedRequest {
  /** Set while an instance of a service with `auto-tune` has the request. */
  #timed: TimedRequest | undefined
  /** True if an instance may already have received the request. */
  isRepeated = false
  /** Why the request has last waited for an instance, if it has. */
  waitCause: WaitCause | undefined
  /** The HTTP status that the response stands for, or 0 before its head. The trailers of a gRPC call can change it. */
  protected result = 0
  /** True if the instance has sent a status that only says that the caller's deadline has come. */
  protected hasRunOut = false
  /** True once the response has counted for its instance. */
  #isCounted = false
  #cancelStreamTimer: (() => void) | undefined
  /** True while the request is among the answered event streams of its instance. */
  #isCountedStream = false
  /** How long this request lets its instance send nothing, as registered in `allowedSilences`, or 0 if not registered. */
  #allowedSilenceMs = 0

  /** Keeps the instance from being judged as silent for as long as the request's own time-outs allow. */
  protected allowSilence(): void {
    this.#allowedSilenceMs = this.parts.timeouts.allowedSilenceMs
    if (this.#allowedSilenceMs > 0) this.parts.runtime.allowedSilences.add(this.#allowedSilenceMs)
  }

  protected endAllowedSilence(): void {
    if (this.#allowedSilenceMs > 0) this.parts.runtime.allowedSilences.remove(this.#allowedSilenceMs)
    this.#allowedSilenceMs = 0
  }

  /** Records a result for the comparison of the instance with its siblings. */
  protected countOutcome(isFailed: boolean): void {
    const isOverload = isFailed && (this.result === 503 || this.environment.nowMs() - this.grantedAtMs >= IN_VAIN_MS)
    this.load.outcomes?.count(this.instance!.instanceId, this.parts.exchange.head, isFailed, this.isApart, isOverload)
  }

  /** Counts the response for its instance, unless that has been done. */
  protected countResponse(isFailed: boolean): void {
    if (this.#isCounted) return
    this.#isCounted = true
    this.#cancelStreamTimer?.()
    this.countOutcome(isFailed)
  }

  /** Counts a response that may last long by its head. The head of a gRPC call says nothing, so that waits for its status. */
  protected countLasting(get: HeaderGetter): void {
    if (this.status !== GRPC_HTTP_STATUS || !isGrpcType(get('content-type'))) this.countResponse(this.result >= 500)
  }

  /** Counts a complete response for the metrics, the learner, the version and the instance. */
  protected countCompleted(isTunnel: boolean, nowMs: number): void {
    const { result } = this
    this.parts.runtime.metrics.onStatus(result)
    if (result >= 400 && result < 500) this.#countClientError(result)
    if (isRefusal(result)) this.load.routes?.press(nowMs)
    if (!isTunnel) this.tally(result >= 500 ? 'status' : undefined, nowMs)
    this.countResponse(result >= 500)
  }

  /** Counts the request as ended. */
  protected countEnd(count: CountName, nowMs: number | undefined): void {
    this.load.counts[count] += 1
    this.load.finish(nowMs)
    this.countCall(count, nowMs)
  }

  /** Counts the request for the service that has sent it, if one has. */
  protected countCall(count: CountName, endedAtMs?: number): void {
    const { from, descriptor, exchange } = this.parts
    if (from === undefined) return
    const nowMs = endedAtMs ?? this.environment.nowMs()
    const isError = count === 'successful' ? this.result >= 500 : count !== 'client-error'
    const waitedMs = (this.grantedAtMs === NEVER ? nowMs : this.grantedAtMs) - exchange.arrivedAtMs
    this.environment.calls.note(from, descriptor, { isError, cause: this.waitCause, waitedMs }, nowMs)
  }

  /** True if a failure says nothing about the instance: its session may be the cause, or the request has failed before. */
  protected get isApart(): boolean {
    return this.isRepeated || this.parts.session?.isEstablished === true
  }

  onResponseTrailers(get: HeaderGetter): void {
    if (this.result === GRPC_HTTP_STATUS) this.noteResult(GRPC_HTTP_STATUS, get)
  }

  /** Classifies the response by its head or by its trailers, either of which may have `grpc-status`. */
  protected noteResult(status: number, get: HeaderGetter): void {
    if (this.protocol === 'h2c' || this.protocol === 'h2') this.grpcStatus = get('grpc-status') ?? this.grpcStatus
    this.hasRunOut = DEADLINE_CODES.includes(this.grpcStatus) && this.#isAtDeadline()
    this.result = classifyResult(status, this.grpcStatus, get)
    if (this.result !== 503) return
    this.load.outcomes?.noteUnavailable(this.instance!.instanceId, get('retry-after') ?? get('grpc-retry-pushback-ms'))
  }

  /**
   * A gRPC call that its instance ends at the deadline counts like one whose client has left. The caller cancels the call at
   * the same moment, and it must not matter whose message reaches the router first.
   */
  onOutcome(outcome: Outcome): void {
    const isLate = outcome.kind === 'completed' ? this.hasRunOut : 'isCancelled' in outcome && this.#isAtDeadline()
    this.settle(isLate ? { kind: 'client-gone', phase: 'response' } : outcome)
    if (outcome.kind === 'declined') this.environment.seekAsset(this.parts)
    if (!isLate || outcome.kind !== 'failed-before-response') return
    const { timeouts, runtime } = this.parts
    this.answerError(cancelledAtDeadlineError(timeouts.grpcTimeoutMs, runtime.id))
  }

  protected abstract settle(outcome: Outcome): void
  abstract get instanceId(): string | null

  protected answerError(error: RequestError): void {
    this.environment.answerError(this, error)
  }

  onTunnelTraffic(): void {
    this.parts.runtime.touch()
  }

  #isAtDeadline(): boolean {
    return isAtGrpcDeadline(this.parts.exchange.arrivedAtMs, this.parts.timeouts, this.environment.nowMs())
  }

  /** Counts an event stream whose body has begun. It may need no worker, so `auto-tune` may give its instance a further slot. */
  protected countStream(): void {
    if (!this.#isCounted)
      this.#cancelStreamTimer ??= this.environment.schedule(STREAM_MS, this.countResponse.bind(this, false))
    if (this.#isCountedStream || this.load.routes === undefined || this.result >= 500 || isRefusal(this.result)) return
    this.#isCountedStream = true
    this.parts.runtime.instanceLoads.countStream(this.instance!.instanceId, 1)
    this.parts.runtime.touch()
  }

  protected endStream(): void {
    if (this.#isCountedStream) this.parts.runtime.instanceLoads.countStream(this.instance!.instanceId, -1)
    this.#isCountedStream = false
  }

  #countClientError(status: number): void {
    this.load.clientErrors += 1
    if (isUnknownSession(status, this.parts.exchange.head)) this.load.noteFailure('unknown-session')
  }

  /** Records the instance's success or failure, which is used to evaluate new versions. */
  protected tally(failure: FailureKind | undefined, nowMs: number = this.environment.nowMs()): void {
    if (failure !== undefined) this.load.noteFailure(failure)
    if (this.parts.isUnjudged !== true) this.load.record(failure !== undefined, nowMs - this.grantedAtMs)
  }

  /** Returns the latency for load balancing. A quick failure must not make an instance look fast. */
  protected latencyMs(): number {
    if (!this.parts.runtime.machine.wantsLatency) return NEVER
    if (this.result >= 500 || (this.status ?? 0) >= 500) return Number.POSITIVE_INFINITY
    return this.answeredAtMs === NEVER ? NEVER : this.answeredAtMs - this.grantedAtMs
  }

  /** Notes for `auto-tune` that an instance gets the request. */
  protected beginTiming(instanceId: InstanceId, ticket: RouteTicket | undefined, nowMs: number): void {
    this.#timed = this.load.routes?.time(instanceId, ticket, nowMs)
  }

  /**
   * Notes that the request has freed its worker at the instance, as far as the router can tell.
   *
   * @param isComplete true if an ordinary response has just ended
   */
  protected endTiming(isComplete = false): void {
    const timed = this.#timed
    if (timed === undefined) return
    const nowMs = this.environment.nowMs()
    this.#timed = undefined
    if (isComplete && timed.route === '' && this.result < 400)
      this.load.routes?.noteUnsortedAnswer(timed, this.parts.exchange.head, nowMs)
    this.load.routes?.land(timed, nowMs)
  }
}
