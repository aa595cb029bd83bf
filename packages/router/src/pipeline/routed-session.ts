import { hash } from 'node:crypto'
import type { InstanceId, ServiceId } from '@waiter/base'
import type { HeaderGetter } from '@waiter/proxy'
import type { QueuedRequest, SessionPlace, SessionQuestion, Slot } from '@waiter/slots'
import type { ProxiedRequestParts } from '../request/request-environment.ts'
import type { RequestSession } from '../request/request-session.ts'
import { SESSION_UNKNOWN } from '../services/request-errors.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'

/** A request's session, as it was read from its head. */
export interface Sought {
  /** The request as it was admitted, before it was sent to the version that has its session. */
  readonly parts: ProxiedRequestParts
  /** The header that identifies the session, or undefined for a cookie. */
  readonly header: string | undefined
  /** The hash of the request's value for that header, if it has one. */
  readonly key: string | undefined
  /** True if the client gets Waiter's cookie only together with a cookie of the application. */
  readonly awaitsCookie: boolean
  /** The versions that may have the session. */
  readonly serviceIds: ServiceId[]
  readonly restarts: number
}

/** The leader's answer: the session's instance, undefined if it has none, or `unknown` if there was no answer. */
export type Lookup = SessionPlace | undefined | 'unknown'

/** The operations that a session needs from the router. */
export interface SessionSteps {
  /** Asks the leader. The callback is never called synchronously. @returns a function that cancels the question */
  ask(sought: Sought, question: SessionQuestion, onAnswer: (lookup: Lookup) => void): () => void
  bind(place: SessionPlace, key: string): void
  renderCookie(sought: Sought, place: SessionPlace): string
  restart(sought: Sought, request: QueuedRequest): void
}

/** Shortens a session's value to 128 bits. Waiter keeps and sends only this hash. */
export function sessionKeyOf(value: string): string {
  return hash('sha256', value, 'buffer').toString('base64url', 0, 16)
}

/** The session of one request, after the version that serves it has been chosen. */
export class RoutedSession implements RequestSession {
  instanceId: InstanceId | undefined
  readonly isEstablished: boolean
  readonly #sought: Sought
  readonly #runtime: ServiceRuntime
  readonly #steps: SessionSteps
  #countedOn: InstanceId | undefined
  /** The slot that is kept while the leader decides whether its instance gets the session. */
  #claim: { readonly slot: Slot; readonly cancel: () => void } | undefined

  constructor(sought: Sought, runtime: ServiceRuntime, instanceId: InstanceId | undefined, steps: SessionSteps) {
    this.instanceId = instanceId
    this.isEstablished = instanceId !== undefined
    this.#sought = sought
    this.#runtime = runtime
    this.#steps = steps
    this.#countOn(instanceId)
  }

  get key(): string | undefined {
    return this.#sought.key
  }

  /** Browsers fetch a web app manifest without cookies. If it took a turn, every second instance would get no visitors. */
  get keepsTurn(): boolean {
    return this.#sought.parts.exchange.head.get('sec-fetch-dest') === 'manifest'
  }

  takeSlot(request: QueuedRequest, slot: Slot): string | undefined {
    if (this.instanceId !== undefined) {
      // A borrowed slot shortens the queue without a call to the runtime.
      this.#runtime.armTimer()
      return ''
    }
    const { header, key, serviceIds, awaitsCookie } = this.#sought
    if (header === undefined) return awaitsCookie ? '' : this.#issueCookie(slot)
    if (key === undefined) return ''
    const proposal = this.#placeOf(slot)
    // Another router may have a first request with the same value, so the leader decides.
    const onAnswer = (lookup: Lookup): void => this.#settleClaim(request, slot, lookup)
    this.#claim = { slot, cancel: this.#steps.ask(this.#sought, { serviceIds, key, proposal }, onAnswer) }
    return undefined
  }

  dropSlot(): boolean {
    const claim = this.#claim
    if (claim === undefined) return false
    this.#claim = undefined
    claim.cancel()
    this.#runtime.release(claim.slot, 'unused')
    return true
  }

  onResponseHead(slot: Slot, get: HeaderGetter): string {
    const { header, awaitsCookie } = this.#sought
    if (header === undefined) return awaitsCookie && get('set-cookie') ? this.#issueCookie(slot) : ''
    const value = get(header)
    if (!value) return ''
    this.#countOn(slot.instanceId)
    this.#steps.bind(this.#placeOf(slot), sessionKeyOf(value))
    return ''
  }

  end(): void {
    this.#countOn(undefined)
  }

  restart(request: QueuedRequest): void {
    this.#steps.restart(this.#sought, request)
  }

  #issueCookie(slot: Slot): string {
    this.#countOn(slot.instanceId)
    return this.#steps.renderCookie(this.#sought, this.#placeOf(slot))
  }

  #settleClaim(request: QueuedRequest, slot: Slot, lookup: Lookup): void {
    if (lookup === 'unknown') {
      this.dropSlot()
      request.failed({ kind: 'service-failure', failure: SESSION_UNKNOWN })
    } else if (lookup?.instanceId === slot.instanceId) {
      this.#claim = undefined
      this.instanceId = slot.instanceId
      request.pinnedTo = slot.instanceId
      this.#countOn(slot.instanceId)
      request.granted(slot)
    } else this.restart(request)
  }

  #placeOf({ instanceId }: Slot): SessionPlace {
    return { serviceId: this.#runtime.id, instanceId }
  }

  #countOn(instanceId: InstanceId | undefined): void {
    if (instanceId === this.#countedOn) return
    if (this.#countedOn !== undefined) this.#runtime.countSession(this.#countedOn, -1)
    if (instanceId !== undefined) this.#runtime.countSession(instanceId, 1)
    this.#countedOn = instanceId
  }
}
