import type { RequestError } from '@waiter/auth'
import type { BackendProtocol, Exchange, ForwardTarget, HeaderGetter, Outcome } from '@waiter/proxy'
import type { RequestTimeouts } from '@waiter/services'
import type { LocationKind } from '@waiter/slots'
import { LoggedExchange } from '../access-log/logged-exchange.ts'
import { responseTimeoutError, unansweredError, unsentError } from '../services/request-errors.ts'
import { judgeLocation } from './async-location.ts'
import type { AsyncAbout, AsyncTicket, AsyncTickets } from './async-tickets.ts'
import type { InstancePlace } from './instance-addresses.ts'

/** Limits the retries after a pooled connection turns out to be dead. */
const UNSENT_ATTEMPTS_MAX = 3

/** The parts of an instance's response that show whether an asynchronous request is still running or has ended. */
export interface CallAnswer {
  readonly status: number
  readonly location: LocationKind
}

export interface AsyncCallParts {
  readonly exchange: Exchange
  readonly about: AsyncAbout
  readonly ticket: AsyncTicket
  readonly tickets: AsyncTickets
  readonly place: InstancePlace
  readonly requestLines: string
  readonly responseLines: string
  readonly renderHeader: (name: string, value: string) => string
  readonly connectTimeoutMs: number
  readonly timeouts: Pick<RequestTimeouts, 'socketTimeoutMs' | 'streamingTimeoutMs'>
  /** Called once the instance's response has been relayed, or the client has disconnected. */
  readonly onAnswered: (answer: CallAnswer) => void
  readonly answerError: (error: RequestError) => void
}

/** Forwards a client's status or result call directly to the instance, without taking a slot or queuing. */
export class AsyncCall implements ForwardTarget {
  readonly protocol: BackendProtocol
  readonly host: string
  readonly port: number
  readonly requestTarget: string
  readonly extraRequestHead: string
  readonly extraResponseHead: string
  readonly connectTimeoutMs: number
  readonly responseTimeoutMs: number
  readonly streamIdleTimeoutMs: number
  replacedLocation: string | undefined
  readonly #parts: AsyncCallParts
  #answer: CallAnswer | undefined
  #attempts = 0

  constructor(parts: AsyncCallParts) {
    const { place } = parts
    this.#parts = parts
    this.protocol = place.definition.effective['backend-proto']
    this.host = place.host
    this.port = place.port
    this.requestTarget = parts.ticket.location
    this.extraRequestHead = parts.requestLines
    this.extraResponseHead = parts.responseLines
    this.connectTimeoutMs = parts.connectTimeoutMs
    this.responseTimeoutMs = parts.timeouts.socketTimeoutMs
    this.streamIdleTimeoutMs = parts.timeouts.streamingTimeoutMs
  }

  start(): void {
    this.#attempts += 1
    this.#parts.exchange.forward(this)
  }

  onResponseHead(status: number, get: HeaderGetter): void {
    const { about, ticket, tickets, renderHeader } = this.#parts
    const { protocol, host, port, requestTarget } = this
    const { kind, target } = judgeLocation(get('location'), { protocol, host, port, target: requestTarget })
    this.#answer = { status, location: kind }
    if (about !== 'status' || kind !== 'own') return
    // A 303 points to the result, and a 202 to the next status URL.
    const next = status === 303 ? 'result' : status === 202 ? 'status' : undefined
    if (next !== undefined)
      this.replacedLocation = renderHeader('location', tickets.urlOf(next, { ...ticket, location: target }))
  }

  onOutcome(outcome: Outcome): void {
    const { exchange, answerError, onAnswered, ticket } = this.#parts
    if (this.#answer !== undefined) {
      if (exchange instanceof LoggedExchange) exchange.onForwarded(this.#answer.status)
      onAnswered(this.#answer)
      return
    }
    switch (outcome.kind) {
      case 'not-sent':
        if (outcome.reason === 'stale' && this.#attempts < UNSENT_ATTEMPTS_MAX) this.start()
        else answerError(unsentError(outcome, this.#attempts, ticket.serviceId))
        return
      case 'failed-before-response':
        answerError(unansweredError(outcome, ticket.serviceId))
        return
      case 'response-timeout':
        answerError(responseTimeoutError(this.responseTimeoutMs, ticket.serviceId))
        return
      default:
        if (exchange instanceof LoggedExchange) exchange.onForwarded(undefined)
    }
  }
}
