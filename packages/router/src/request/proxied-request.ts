import type { RequestError } from '@waiter/auth'
import { type InstanceId, isEventStream } from '@waiter/base'
import type { Claim, ForwardTarget, HeaderGetter, Outcome, SharedResource } from '@waiter/proxy'
import { flowOf, type QueueFailure, type ReleaseStatus, type Slot } from '@waiter/slots'
import type { AsyncWork } from '../async/async-requests.ts'
import { linkOf } from '../links/link-of.ts'
import type { RouteTicket } from '../routes/route-ticket.ts'
import { closableStream, type OpenTunnel } from '../services/open-tunnels.ts'
import {
  isBrokenOff,
  responseTimeoutError,
  shareError,
  totalTimeoutError,
  unansweredError,
  unsentError,
} from '../services/request-errors.ts'
import { answeredRequest } from './answered-request.ts'
import { kindOfError, kindOfRefusal } from './failure-kind.ts'
import { afterFailureNews } from './failure-news.ts'
import { hasLocation } from './instance-location.ts'
import { type CountName, IN_VAIN_MS, JudgedRequest } from './judged-request.ts'
import { NEVER, SWITCHING_PROTOCOLS } from './logged-request.ts'
import { reportQueueFailure } from './queue-failure.ts'
import { isClientsDeadline } from './request-deadline.ts'
import type { ProxiedRequestParts } from './request-environment.ts'
import { Suspect } from './suspect.ts'
import { judgeUnsent, mayRetryUnsent } from './unsent-rules.ts'

/** The queue priority of a retry. It has already waited, so it goes ahead of newer requests. */
const RETRY_PRIORITY = 1
/** A `no-wake` request adds no instance, so it waits behind the requests that do. */
const NO_WAKE_PRIORITY = -1
const ACCEPTED = 202

/**
 * Proxies one request: gets a slot or waits for one, forwards the request, and releases the slot with the outcome. If a
 * slot is free, forwarding begins before `start` returns.
 */
export class ProxiedRequest extends JudgedRequest implements ForwardTarget, Claim {
  #slot: Slot | undefined
  /** The slot of a request that the `BacklogPacer` or the check of its address has not let go yet. */
  #pacedSlot: Slot | undefined
  /** The request's upgraded connection (a tunnel), such as a WebSocket, or its event stream. */
  #lasting: { readonly instanceId: InstanceId; readonly closable: OpenTunnel; readonly isTunnel: boolean } | undefined
  /** The work that continues after a 202 response. */
  #asyncWork: AsyncWork | undefined
  #unsentAttempts = 0
  /** The first reset of a retry does not use the retry up, because it may come from the instance that was ending. */
  #wasRetryReset = false
  /** Set if the only instance of the service has broken off this request. */
  #suspect: Suspect | undefined
  #problem: string | undefined
  #cancelTotalTimer: (() => void) | undefined
  #isOver = false
  /** True while an instance has the request and has sent no response head. */
  #isPending = false
  /** Set if the request has been sorted into a route. */
  #ticket: RouteTicket | undefined
  #hasResponseBody = false
  /** True if the instance is still working although no client waits for its response. */
  #isAbandoned = false
  /** The slot to release and the outcome to count once the instance finishes an abandoned request. */
  #unfinished: { readonly slot: Slot; readonly status: ReleaseStatus; readonly count: CountName } | undefined

  /** The id of the instance that serves the request, or null while it has no slot. */
  get instanceId(): string | null {
    return this.#slot?.instanceId ?? null
  }

  start(): void {
    const { runtime, exchange } = this.parts
    const shortage = exchange.claim?.(this)
    const nowMs = this.environment.nowMs()
    this.load.accept(nowMs)
    runtime.metrics.onRequest(nowMs)
    if (shortage !== undefined) {
      this.#refuse(shortage)
      return
    }
    // Use `bind` rather than an arrow function: V8 allocates a closure that is assigned to a property in the heap's old
    // generation, where it would keep the finished request in memory.
    exchange.onClientGone = this.#onClientGone.bind(this)
    const { totalTimeoutMs } = this.parts.timeouts
    this.allowSilence()
    if (totalTimeoutMs !== Number.POSITIVE_INFINITY) {
      // Subtract the time that the request may have spent waiting for another version.
      const leftMs = Math.max(0, totalTimeoutMs - (nowMs - exchange.arrivedAtMs))
      this.#cancelTotalTimer = this.environment.schedule(leftMs, this.#onTotalTimeout.bind(this))
    }
    if (this.load.routes?.observeArrival(runtime.counts.outstanding, nowMs)) this.#sort(nowMs)
    const slot = this.#reserve(nowMs)
    if (slot === undefined) this.#wait(this.parts.load === undefined ? 0 : NO_WAKE_PRIORITY)
    else if (this.environment.backlog.isPostponing(runtime)) this.granted(slot)
    else this.#forward(slot, nowMs)
  }

  giveWay(shortage: SharedResource): void {
    // An instance may have acted on a repeated request, so its client must not be told to send it again.
    if (!this.#isOver && !this.isRepeated && this.#stopWaiting()) this.#refuse(shortage)
  }

  #refuse(shortage: SharedResource): void {
    this.load.noteFailure('router-resources')
    this.#fail(shareError(shortage, this.parts.runtime.id), 'generic-error')
  }

  #reserve(nowMs: number): Slot | undefined {
    const { machine } = this.parts.runtime
    if (this.pinnedTo !== undefined) return machine.reservePinned(this.pinnedTo, nowMs)
    return machine.holds(this) ? undefined : machine.reserve(nowMs, this.parts.session?.keepsTurn)
  }

  #sort(nowMs: number): void {
    const { parts } = this
    const sessionKey = this.pinnedTo === undefined ? parts.session?.key : undefined
    this.#ticket = this.load.routes?.sort(parts.exchange.head, this.environment.clientOf(parts), sessionKey, nowMs)
    this.share = this.#ticket?.client
  }

  granted(slot: Slot): void {
    const nowMs = this.environment.nowMs()
    if (this.#suspect?.stepsAside(slot, this.queuedUntilMs - nowMs)) return
    // A session must learn of its slot at once, because it may have to ask the leader.
    if (this.parts.session !== undefined) this.#forward(slot, nowMs)
    else {
      this.#pacedSlot = slot
      this.#enterRoute(slot, nowMs)
      this.environment.backlog.add(this.parts.runtime, this.#sendPaced.bind(this, nowMs, ''))
    }
  }

  /** The time since the request got its slot is the router's, and must not make the instance look slow. */
  #sendPaced(sinceMs: number, sessionLines: string): void {
    const [slot, nowMs] = [this.#pacedSlot, this.environment.nowMs()]
    if (slot === undefined) return
    this.#pacedSlot = undefined
    this.load.work?.notePostponed(nowMs - sinceMs)
    this.#ticket?.restartClock(nowMs)
    this.#send(slot, sessionLines, nowMs)
  }

  #dropPacedSlot(): boolean {
    const slot = this.#pacedSlot
    if (slot === undefined) return false
    this.#pacedSlot = undefined
    this.#ticket?.close(this.environment.nowMs())
    this.parts.runtime.release(slot, 'unused')
    return true
  }

  /** Counts the request towards the limit of its route. */
  #enterRoute(slot: Slot, nowMs: number): void {
    const { exchange, runtime } = this.parts
    this.#ticket?.send(slot.instanceId, nowMs, runtime.machine.isPatient(nowMs - exchange.arrivedAtMs))
  }

  #forward(slot: Slot, nowMs: number): void {
    const { session } = this.parts
    const sessionLines = session === undefined ? '' : session.takeSlot(this, slot)
    if (sessionLines === undefined) return
    this.#enterRoute(slot, nowMs)
    this.#send(slot, sessionLines, nowMs)
  }

  #send(slot: Slot, sessionLines: string, nowMs: number): void {
    const { exchange, runtime, descriptor } = this.parts
    const check = descriptor.discovery.version && this.checkAddress(slot)
    if (check !== undefined) {
      this.#pacedSlot = slot
      void check.then(this.#sendPaced.bind(this, nowMs, sessionLines))
      return
    }
    this.#slot = slot
    this.aimAt(slot, sessionLines, nowMs)
    runtime.metrics.onGranted(nowMs - exchange.arrivedAtMs)
    this.#isPending = true
    this.load.work?.begin()
    this.beginTiming(slot.instanceId, this.#ticket, nowMs)
    if (!this.isApart) this.load.outcomes?.begin(slot.instanceId, exchange.head, nowMs)
    exchange.forward(this)
  }

  #endPending(status: number | undefined, nowMs: number = this.environment.nowMs()): void {
    this.#isPending = false
    this.load.work?.end(status, this.grantedAtMs, nowMs)
    const { instanceId } = this.instance!
    if (status !== undefined) this.load.outcomes?.noteHead(instanceId, this.grantedAtMs, nowMs)
    else if (!this.isApart) this.load.outcomes?.drop(instanceId, this.grantedAtMs)
  }

  #countLeft(): void {
    const { work } = this.load
    if (work === undefined) return
    work.left += 1
    if (this.#isPending || this.answeredAtMs !== NEVER) work.dropped += 1
    if (this.#ticket === undefined) return
    const nowMs = this.environment.nowMs()
    this.#ticket.onLeft(nowMs)
    this.parts.runtime.machine.noteLeft(nowMs - this.parts.exchange.arrivedAtMs)
  }

  /** True if the client has only a head so far. Only `auto-tune` takes that for no answer. */
  get #hasOnlyHead(): boolean {
    if (this.#isPending || this.#hasResponseBody || this.answeredAtMs === NEVER) return false
    return this.load.routes !== undefined && this.#asyncWork === undefined && this.#lasting?.isTunnel !== true
  }

  failed(failure: QueueFailure): void {
    this.load.refused += 1
    const kind = kindOfRefusal(failure, this.pinnedTo !== undefined, this.parts)
    if (kind !== undefined) this.load.noteFailure(kind)
    if (failure.kind === 'queue-timeout' && isClientsDeadline(this.parts.timeouts)) this.#countLeft()
    this.#fail(reportQueueFailure(failure, this.parts, this.environment.nowMs()), 'generic-error')
  }

  #wait(priority: number): void {
    const { runtime, descriptor } = this.parts
    if (this.load.routes !== undefined) {
      const nowMs = this.environment.nowMs()
      this.load.routes.press(nowMs)
      if (this.#ticket === undefined) this.#sort(nowMs)
      if (this.load.routes.hasOneAddress) this.load.noteFailure('one-address')
    }
    this.waitCause = runtime.summary?.healthy ? 'full' : 'starting'
    const flow = flowOf(descriptor.tokens.map(({ token }) => token))
    const refusal = runtime.machine.enqueue(this, this.queuedUntilMs, priority, this.parts.exchange.arrivedAtMs, flow)
    if (refusal !== undefined) {
      this.failed(refusal)
      return
    }
    if (!this.isWaiting) return
    runtime.armTimer()
    // A pinned request starts nothing, because no other instance can serve it.
    if (runtime.leases.size === 0 && this.pinnedTo === undefined) this.environment.needService(this)
    // If the instances are taken away, the router asks for the service again, and must then name the request's tokens.
    else runtime.sourceTokens = descriptor.reference
    if (priority === RETRY_PRIORITY) this.environment.onRequeued(this)
  }

  onRequestSent(): void {
    this.#ticket?.restartClock(this.environment.nowMs())
  }

  onResponseBody(): void {
    if (this.#lasting?.isTunnel === false && this.#asyncWork === undefined && !this.#isOver) this.countStream()
    this.#hasResponseBody = true
    if (!this.#ticket?.isAnsweredByBody) return
    this.#ticket.judge(this.environment.nowMs())
    this.parts.runtime.noteEarlyAnswer()
  }

  /** Tells the ticket of the head. The work of an upgraded connection or of a 202 response is not its route's. */
  #noteHead(ticket: RouteTicket, status: number, get: HeaderGetter): void {
    if (status === 429) ticket.hasRetryTime = get('retry-after') !== undefined
    ticket.onHead(status, this.#lasting?.isTunnel === false)
    if (status !== SWITCHING_PROTOCOLS && this.#asyncWork === undefined) return
    ticket.judge(this.answeredAtMs)
    ticket.close(this.answeredAtMs)
    this.#ticket = undefined
    this.parts.runtime.noteEarlyAnswer()
  }

  onProgress(): void {
    if (this.#slot === undefined) return
    this.parts.runtime.noteProgress(this.#slot.instanceId)
    this.load.outcomes?.noteLife(this.#slot.instanceId)
  }

  /** Handles the backend's response head. */
  onResponseHead(status: number, get: HeaderGetter, fieldCount: number): void {
    this.status = status
    this.noteResult(status, get)
    if (this.hasRunOut) return
    this.answeredAtMs = this.environment.nowMs()
    if (this.#isPending) this.#endPending(this.result, this.answeredAtMs)
    const type = get('content-type')
    if (this.declines(status, type)) return
    if (this.#slot !== undefined) this.extraResponseHead += this.parts.session?.onResponseHead(this.#slot, get) ?? ''
    // Every path of a link leads to the callee, so its caller could not reach a status address of Waiter.
    if (status === ACCEPTED && linkOf(this.parts.exchange) === undefined) this.#acceptAsync(get('location'))
    else if (status === ACCEPTED || hasLocation(status)) this.correctLocation(get('location'))
    if (status === SWITCHING_PROTOCOLS) this.#openTunnel()
    else if (isEventStream(type)) this.#openStream()
    if (this.#lasting !== undefined || this.#asyncWork !== undefined) this.countLasting(get)
    if (!this.#isOver) this.followAddress(status, get)
    if (this.#ticket !== undefined) this.#noteHead(this.#ticket, this.result, get)
    if (status === SWITCHING_PROTOCOLS) this.endTiming()
    this.parts.runtime.metrics.onAnswered(this.answeredAtMs - this.grantedAtMs)
    if (this.environment.accessLog !== undefined) this.recordHead(get, fieldCount)
  }

  #openTunnel(): void {
    this.#cancelTotalTimer?.()
    // An idle WebSocket does not exempt an instance from its health checks.
    this.endAllowedSilence()
    const { runtime, exchange } = this.parts
    const instanceId = this.#slot!.instanceId
    this.#lasting = { instanceId, closable: exchange, isTunnel: true }
    runtime.instanceLoads.countSocket(instanceId, 1)
    // The leader may give the instance a further slot, so it must hear of the socket soon.
    runtime.touch()
    // Wait until the engine has set up the tunnel, because it may have to be closed at once.
    queueMicrotask(() => {
      if (!this.#isOver) runtime.tunnels.add(instanceId, exchange)
    })
  }

  #openStream(): void {
    if (this.#slot === undefined) return
    const closable = closableStream(this.environment, () => {
      if (this.#isOver) return
      this.#problem = 'instance-stopping'
      this.parts.exchange.abort()
    })
    this.#lasting = { instanceId: this.#slot.instanceId, closable, isTunnel: false }
    this.parts.runtime.tunnels.add(this.#slot.instanceId, closable)
  }

  /** Checks whether a 202 response starts asynchronous work on the instance. */
  #acceptAsync(location: string | undefined): void {
    const slot = this.#slot
    if (slot === undefined) return
    this.#asyncWork = this.environment.asyncRequests.accept(answeredRequest(this, slot, this.environment), location)
    this.replaceLocation(this.#asyncWork?.url)
  }

  /** Keeps the slot for the asynchronous work, regardless of what happened to the response or the client. */
  #keepAsync(kind: Outcome['kind']): void {
    this.#close()
    this.endAllowedSilence()
    const { runtime, exchange } = this.parts
    this.record(kind === 'completed' ? undefined : kind)
    runtime.metrics.onStatus(ACCEPTED)
    this.tally(undefined)
    this.countCall('successful')
    runtime.metrics.onEnd(this.environment.nowMs() - exchange.arrivedAtMs)
  }

  /** Frees the slot and counts the request as ended, once the instance has finished an abandoned request. */
  onBackendFree(status?: number, hasAnswered = false): void {
    this.#ticket?.onBackendFree(status, hasAnswered, this.environment.nowMs())
    this.endTiming()
    if (this.#isPending) {
      this.#endPending(status)
      // An instance that answers too late is slow, but it does not hang.
      if (status !== undefined && status < 500) {
        this.load.outcomes?.count(this.instance!.instanceId, this.parts.exchange.head, false, true)
        this.parts.runtime.noteProgress(this.instance!.instanceId)
      }
    }
    const unfinished = this.#unfinished
    if (unfinished === undefined) return
    this.#unfinished = undefined
    this.#count(unfinished.count)
    this.parts.runtime.release(unfinished.slot, unfinished.status)
  }

  /** Handles the outcome of the current forwarding attempt. */
  protected settle(outcome: Outcome): void {
    const slot = this.#slot
    if (outcome.kind === 'completed') this.result ||= outcome.status
    else if (outcome.kind !== 'not-sent') this.#isAbandoned = outcome.isBackendBusy === true
    if (outcome.kind === 'client-gone' && (this.#isPending || this.#hasOnlyHead)) this.#countLeft()
    this.#ticket?.onOutcome(outcome, this.result, this.environment.nowMs())
    if (!this.#isAbandoned) this.endTiming(outcome.kind === 'completed' && this.#lasting === undefined)
    if (this.#isPending) {
      const isFault = outcome.kind === 'failed-before-response' || outcome.kind === 'response-timeout'
      if (isFault || this.environment.nowMs() - this.grantedAtMs >= IN_VAIN_MS) this.countOutcome(true)
      if (!this.#isAbandoned) this.#endPending(undefined)
    }
    // Without a slot there is nothing left to do: `#onTotalTimeout` has already responded and taken care of the slot.
    if (slot === undefined) return
    if (outcome.kind !== 'completed') this.load.outcomes?.noteBreak(slot.instanceId, outcome)
    if (this.#asyncWork?.begin() === true) {
      this.#keepAsync(outcome.kind)
      return
    }
    switch (outcome.kind) {
      case 'completed':
        this.#complete(slot, outcome)
        return
      case 'declined':
        this.#end(slot, 'success', 'successful')
        return
      case 'not-sent':
        this.#retryUnsent(slot, outcome)
        return
      case 'failed-before-response':
        this.#retryUnanswered(slot, outcome)
        return
      case 'response-timeout':
        this.#endWithError(
          slot,
          'instance-error',
          responseTimeoutError(this.parts.timeouts.socketTimeoutMs, this.parts.runtime.id),
        )
        return
      case 'failed-mid-response':
        this.backendFailure = outcome.detail
        this.record(outcome.kind)
        this.tally(outcome.isStalled ? 'stream-timeout' : 'broken')
        this.countResponse(true)
        this.#end(slot, 'instance-error', 'instance-error')
        return
      case 'client-gone':
      case 'client-stalled':
      case 'client-malformed':
        this.record(outcome.kind)
        this.#end(slot, 'client-error', 'client-error')
        return
      case 'aborted':
        this.record(this.#problem ?? outcome.kind)
        this.#end(slot, 'generic-error', 'generic-error')
    }
  }

  /**
   * Completes the request. It reads the clock only once, because one clock read costs as much as updating all the
   * metrics.
   */
  #complete(slot: Slot, { tunnelEnd }: Extract<Outcome, { kind: 'completed' }>): void {
    const nowMs = this.environment.nowMs()
    this.record(undefined, undefined, nowMs)
    this.countCompleted(tunnelEnd !== undefined, nowMs)
    this.#end(slot, this.result === 503 ? 'instance-busy' : 'success', 'successful', nowMs)
  }

  /** Retries a request that never reached a backend. This is safe for every method. */
  #retryUnsent(slot: Slot, outcome: Extract<Outcome, { kind: 'not-sent' }>): void {
    this.#unsentAttempts += 1
    const { runtime, exchange } = this.parts
    const nowMs = this.environment.nowMs()
    const status = judgeUnsent(outcome, nowMs - this.grantedAtMs)
    const past = { attempts: this.#unsentAttempts, ageMs: nowMs - exchange.arrivedAtMs, status }
    const isAllowed = mayRetryUnsent(outcome, past, runtime.definition.effective)
    if (!this.mayRetry(isAllowed, outcome.reason === 'unprocessed')) {
      this.backendFailure = outcome.code
      this.#endWithError(slot, status, unsentError(outcome, this.#unsentAttempts, runtime.id))
      return
    }
    this.#slot = undefined
    if (status === 'unused') {
      // The instance is healthy, so queue the retry before releasing the slot. The retry can then get that same slot.
      this.#wait(RETRY_PRIORITY)
      runtime.release(slot, 'unused')
      return
    }
    runtime.release(slot, status)
    this.#wait(RETRY_PRIORITY)
  }

  #retryUnanswered(slot: Slot, outcome: Extract<Outcome, { kind: 'failed-before-response' }>): void {
    if (this.#isAbandoned) {
      this.backendFailure = outcome.detail
      this.#endWithError(slot, 'instance-error', unansweredError(outcome, this.parts.runtime.id))
      return
    }
    const isFirstReset = outcome.isRetryReset === true && !this.#wasRetryReset
    this.#wasRetryReset ||= isFirstReset
    if (this.mayRetry((outcome.retryable && !this.isRepeated) || isFirstReset, true)) {
      this.isRepeated = true
      if ((this.parts.runtime.summary?.healthy ?? 0) <= 1)
        this.#suspect = new Suspect(this.parts.runtime, this.environment, slot, this.#wait.bind(this, RETRY_PRIORITY))
      this.#slot = undefined
      this.parts.runtime.release(slot, 'instance-error')
      this.#wait(RETRY_PRIORITY)
      return
    }
    this.backendFailure = outcome.detail
    const { runtime } = this.parts
    this.#slot = undefined
    runtime.release(slot, 'instance-error')
    this.#ticket?.close(this.environment.nowMs())
    this.tally(outcome.reason === 'request-stalled' ? 'stream-timeout' : 'broken')
    const isKnown = (): boolean => !isBrokenOff(outcome) || Boolean(runtime.summary?.recentFailure)
    afterFailureNews(this.environment, isKnown, () =>
      this.#fail(unansweredError(outcome, runtime.id, runtime.summary?.recentFailure), 'instance-error'),
    )
  }

  /** Ends the request when `x-waiter-total-timeout` expires, whether it is queued or forwarded. */
  #onTotalTimeout(): void {
    if (this.#isOver) return
    const { runtime, exchange, timeouts } = this.parts
    const slot = this.#slot
    const error = totalTimeoutError(timeouts.totalTimeoutMs, runtime.id)
    if (slot === undefined) {
      if (!this.#stopWaiting()) return
      this.#countLeft()
      this.#fail(error, 'generic-error')
    } else if (this.answeredAtMs === NEVER) {
      this.#countLeft()
      // Responding cancels the forward. Clear the slot first, so that the resulting outcome is ignored.
      this.#slot = undefined
      this.#endWithError(slot, 'generic-error', error)
    } else {
      if (this.#hasOnlyHead) this.#countLeft()
      this.#problem = 'total-timeout'
      exchange.abort()
    }
  }

  /** Removes the request from the queue, so that another service can serve it. Undefined if it is not queued. */
  leaveQueue(): ProxiedRequestParts | undefined {
    if (this.#isOver || !this.#stopWaiting()) return undefined
    this.#close()
    this.endAllowedSilence()
    this.#ticket?.close(this.environment.nowMs())
    this.load.finish()
    return this.parts
  }

  #onClientGone(): void {
    // Only a queued request ends here. For a forwarded one, the proxy engine reports an outcome.
    if (!this.#stopWaiting()) return
    this.#countLeft()
    this.load.noteFailure(this.pinnedTo === undefined ? 'left-queue' : 'session-wait')
    this.record('client-gone')
    this.#finish('client-error')
  }

  /** Ends the wait for a slot, the pacer, other requests, or the leader's decision about a session. Returns false if there is none. */
  #stopWaiting(): boolean {
    const { runtime, session } = this.parts
    const hasWaited = runtime.machine.cancel(this) || session?.dropSlot() || this.#dropPacedSlot()
    if (!hasWaited && !this.#suspect?.cancel()) return false
    runtime.armTimer()
    return true
  }

  #close(): void {
    this.#isOver = true
    this.#cancelTotalTimer?.()
    this.leaveAddress()
    this.parts.session?.end()
  }

  #endWithError(slot: Slot, status: ReleaseStatus, error: RequestError): void {
    this.recordError(error)
    this.parts.runtime.metrics.onStatus(error.status)
    const kind = kindOfError(error, this.parts)
    if (status === 'unused') this.load.noteFailure(kind)
    else this.tally(kind)
    this.answerError(error)
    this.#end(slot, status, 'instance-error')
  }

  #end(slot: Slot, status: ReleaseStatus, count: CountName, nowMs: number = this.environment.nowMs()): void {
    if (this.#isOver) return
    this.#leave(nowMs)
    if (this.#isAbandoned) {
      this.#unfinished = { slot, status: this.parts.runtime.keepAbandoned(slot, status, nowMs), count }
      return
    }
    this.#count(count, nowMs)
    this.parts.runtime.release(slot, status, nowMs, this.latencyMs())
  }

  #fail(error: RequestError, count: CountName): void {
    if (this.#isOver) return
    this.recordError(error)
    this.parts.runtime.metrics.onStatus(error.status)
    this.answerError(error)
    this.#finish(count)
  }

  /** Ends a request that has no slot. */
  #finish(count: CountName): void {
    this.#leave(this.environment.nowMs())
    this.#count(count)
  }

  /** Cleans up after the response has ended. */
  #leave(nowMs: number): void {
    this.#close()
    const { runtime, exchange } = this.parts
    if (this.#lasting !== undefined) {
      runtime.tunnels.delete(this.#lasting.instanceId, this.#lasting.closable)
      this.countResponse(false)
    }
    this.endStream()
    if (this.#lasting?.isTunnel) {
      runtime.instanceLoads.countSocket(this.#lasting.instanceId, -1)
      runtime.touch()
    } else this.load.recordDelay((this.answeredAtMs === NEVER ? nowMs : this.answeredAtMs) - exchange.arrivedAtMs)
    runtime.metrics.onEnd(nowMs - exchange.arrivedAtMs)
  }

  #count(count: CountName, nowMs?: number): void {
    this.endAllowedSilence()
    this.#ticket?.close(nowMs ?? this.environment.nowMs())
    this.endTiming()
    this.countEnd(count, nowMs)
  }
}
