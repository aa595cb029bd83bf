import type { InstanceId } from '@waiter/base'
import type { Outcome, RequestHead } from '@waiter/proxy'
import type { TimedRequest } from '@waiter/scaling'
import type { Caller } from './caller.ts'
import type { Client } from './client-table.ts'
import type { RefusedCallers, RefusedRequest } from './refused-callers.ts'
import type { RouteMeter } from './route-meter.ts'

/** A router reads a request's events late by about this multiple of its event loop's lag in all. */
const LAG_FACTOR = 4
/** This is added before the logarithm, so that differences among very quick answers count little. */
const LATENCY_FLOOR_SECONDS = 0.01
/** Quicker answers are also counted by themselves, because they would hide a queue of the others. */
const INSTANT_SECONDS = 0.03
/** A client that leaves an instance sooner has changed its mind, or has waited in the router. A later one ends a long poll. */
const DROPPED_MS_MIN = 500
const DROPPED_MS_MAX = 15_000
/** A request that is refused later than this has occupied its instance, for example while it waited for a database. */
const QUICK_REFUSAL_MS = 500

/** Returns true if an instance may have said that it is full. */
export function isRefusal(status: number): boolean {
  return status === 429 || status === 503
}

/** Counts one router's sorted requests at one instance. */
export interface Crowd {
  inFlight: number
  /** A running total. */
  refusals: number
}

/** The state that all tickets of a service share. */
export interface TicketOffice {
  readonly crowds: Map<InstanceId, Crowd>
  readonly refused: Pick<RefusedCallers, 'note'>
  readonly lagMs: number
  /** Set during a slow start. */
  readonly window:
    | { noteSend(nowMs: number): void; noteAnswer(route: string, seconds: number, nowMs: number): void }
    | undefined
}

/** Follows one sorted request, and counts what happens to it for its route. The caller supplies all times. */
export class RouteTicket implements RefusedRequest {
  readonly client: Client
  readonly caller: Caller
  readonly head: RequestHead
  hasRetryTime = false
  /** The times of the present attempt, to which the ticket adds its result. */
  timed: TimedRequest | undefined
  readonly #meter: RouteMeter
  readonly #office: TicketOffice
  /** Set while the request is in flight. */
  #crowd: Crowd | undefined
  /** The figures of `#crowd` just before the request was sent. */
  #inFlightBefore = 0
  #refusalsBefore = 0
  #sentAtMs = 0
  #status = 0
  #isStream = false
  #isPatient = false
  /** True once the present attempt has counted as an answer, a refusal or a failure. */
  #isJudged = false
  /** True while the request is among its route's `streams`. */
  #isStreaming = false
  #isClosed = false

  constructor(meter: RouteMeter, client: Client, office: TicketOffice, caller: Caller, head: RequestHead) {
    this.client = client
    this.caller = caller
    this.head = head
    this.#meter = meter
    this.#office = office
    meter.open += 1
    meter.news.arrivals += 1
  }

  get route(): string {
    return this.#meter.name
  }

  /** @param isPatient true if the request has outlasted most clients in the queue */
  send(instanceId: InstanceId, nowMs: number, isPatient: boolean): void {
    const { crowds } = this.#office
    let crowd = crowds.get(instanceId)
    if (crowd === undefined) {
      crowd = { inFlight: 0, refusals: 0 }
      crowds.set(instanceId, crowd)
    }
    this.#crowd = crowd
    this.#inFlightBefore = crowd.inFlight++
    this.#refusalsBefore = crowd.refusals
    this.#sentAtMs = nowMs
    this.#isPatient = isPatient
    this.#isJudged = false
    this.#meter.news.sends += 1
    this.#meter.addInFlight(1, nowMs)
    this.client.addInFlight(1, isPatient)
    this.#office.window?.noteSend(nowMs)
  }

  /** Leaves the time so far out of the latency, because the client's upload or the router has taken it. */
  restartClock(nowMs: number): void {
    this.#sentAtMs = nowMs
  }

  onHead(status: number, isStream: boolean): void {
    this.#status = status
    this.#isStream = isStream
  }

  /** True if the first byte of the body is the request's answer. */
  get isAnsweredByBody(): boolean {
    return this.#isStream && this.#status < 500
  }

  /** Counts the response if it is an answer or a refusal. Only the first call for an attempt counts. */
  judge(nowMs: number, status: number = this.#status): void {
    if (this.#isJudged) return
    const { news } = this.#meter
    // A limit for one client is an answer like any other status below 500.
    if (status === 429 ? this.#office.refused.note(this, nowMs) : isRefusal(status)) {
      news.refusals += 1
      news.crowdAtRefusals += this.#inFlightBefore
      if (this.#crowd !== undefined && nowMs - this.#sentAtMs < QUICK_REFUSAL_MS) this.#discount(this.#crowd)
    } else if (status < 500) {
      const tookMs = nowMs - this.#sentAtMs
      const withoutLag = (tookMs - LAG_FACTOR * this.#office.lagMs) / 1_000
      // The lag is an estimate. If it made a slow answer instant, the leader would take the route for a mix of two kinds.
      const seconds = Math.max(0, withoutLag, Math.min(tookMs / 1_000, INSTANT_SECONDS))
      const logSeconds = Math.log(seconds + LATENCY_FLOOR_SECONDS)
      this.#office.window?.noteAnswer(this.#meter.name, seconds, nowMs)
      if (this.timed !== undefined) [this.timed.judged, this.timed.isLost] = [nowMs / 1_000, false]
      news.answers += 1
      news.logSeconds += logSeconds
      if (seconds < news.quickestSeconds) news.quickestSeconds = seconds
      if (seconds < INSTANT_SECONDS) {
        news.instants += 1
        news.instantLogSeconds += logSeconds
      } else if (seconds < news.quickestOtherSeconds) news.quickestOtherSeconds = seconds
      this.#isStreaming = this.#isStream && this.#crowd !== undefined
      if (this.#isStreaming) this.#countStream(1)
      // A stream may last for hours, and must not use up the share of patient requests.
      if (this.#isStreaming && this.#isPatient) {
        this.#isPatient = false
        this.client.route.patient -= 1
      }
    }
    this.#isJudged = true
  }

  /**
   * A quickly refused request has not occupied its instance, so it must not count among the requests that others found there.
   * An instance refuses in the order of arrival: the refusals since this request was sent are those of earlier ones.
   */
  #discount(crowd: Crowd): void {
    const { news } = this.#meter
    const refusedBeside = Math.min(this.#inFlightBefore, crowd.refusals - this.#refusalsBefore)
    news.refusedBeside += refusedBeside
    news.crowdAtRefusals -= refusedBeside
    crowd.refusals += 1
  }

  /**
   * Ends an attempt. The request stays in flight while the instance goes on working.
   * @param result the status that a completed response stands for
   */
  onOutcome(outcome: Outcome, result: number, nowMs: number): void {
    if (this.#crowd === undefined) return
    const { kind } = outcome
    if (kind === 'completed') this.judge(nowMs, result)
    else if (kind === 'failed-before-response' || kind === 'response-timeout' || kind === 'failed-mid-response')
      this.#isJudged = true
    if (kind === 'completed' || kind === 'not-sent' || outcome.isBackendBusy !== true) this.#land(nowMs)
  }

  /** Ends a request whose response nobody has waited for. @param status that of a head that came after the outcome */
  onBackendFree(status: number | undefined, hasAnswered: boolean, nowMs: number): void {
    if (this.#crowd !== undefined && hasAnswered) this.judge(nowMs, status)
    this.#land(nowMs)
  }

  /** Counts a client that has given up before any byte of the body. Time in the router is not the instance's fault. */
  onLeft(nowMs: number): void {
    if (this.#crowd !== undefined && this.timed !== undefined) this.timed.isLost = true
    const heldMs = this.#crowd === undefined || this.#isPatient ? 0 : nowMs - this.#sentAtMs
    this.#meter.news[heldMs >= DROPPED_MS_MIN && heldMs <= DROPPED_MS_MAX ? 'dropped' : 'left'] += 1
  }

  /** Stops following the request. It may be called twice. */
  close(nowMs: number): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#land(nowMs)
    this.#meter.open -= 1
    this.client.close()
  }

  /** A stream that stays open beside a page must not put its client behind others on all routes. */
  #countStream(change: 1 | -1): void {
    this.#meter.streams += change
    this.client.sender.addInFlight(change === 1 ? -1 : 1)
  }

  #land(nowMs: number): void {
    if (this.#crowd === undefined) return
    this.#crowd.inFlight -= 1
    this.#crowd = undefined
    if (this.#isStreaming) this.#countStream(-1)
    this.#isStreaming = false
    this.#meter.addInFlight(-1, nowMs)
    this.client.addInFlight(-1, this.#isPatient)
  }
}
