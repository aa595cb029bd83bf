import { type Clock, type Logger, OwnerShares } from '@waiter/base'
import { ASYNC_SLOT_MS_MAX, AsyncMonitor, type Slot, type StatusCheck } from '@waiter/slots'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { StatusQuestion } from './ask-status.ts'
import { judgeLocation, type LocationBase } from './async-location.ts'
import type { AsyncTicket, AsyncTickets } from './async-tickets.ts'

/** Owners share this limit on the requests that hold slots on one router. Further ones are served without a slot. */
export const HELD_MAX = 10_000

export interface AsyncRequestsOptions {
  readonly routerId: string
  readonly tickets: AsyncTickets
  readonly clock: Clock
  readonly askStatus: (question: StatusQuestion) => Promise<StatusCheck>
  readonly nextId: () => string
  readonly log: Logger
}

/** A request to which the instance responded with 202. */
export interface AnsweredRequest
  extends Required<Pick<AsyncTicket, 'isOpen' | 'isPreauthorized' | 'token' | 'authorizationMode'>> {
  readonly runtime: ServiceRuntime
  readonly slot: Slot
  readonly base: LocationBase
  readonly times: { readonly asyncRequestTimeoutMs: number; readonly asyncCheckIntervalMs: number }
  /** Returns the headers for status checks. */
  readonly headers: () => Readonly<Record<string, string>>
}

/** A request whose work continues after its response. */
export interface AsyncWork {
  /** The URL at which clients poll the status. */
  readonly url: string
  /** Keeps the request's slot after its 202 response has ended. Returns false if the router already holds too many. */
  begin(): boolean
}

interface Held {
  readonly ticket: AsyncTicket
  readonly runtime: ServiceRuntime
  readonly slot: Slot
  readonly monitor: AsyncMonitor
  readonly question: StatusQuestion
  cancelTimer: () => void
}

/**
 * Holds the slots of this router's asynchronous requests. It polls their instances, and releases each slot when a poll
 * or a client shows that the work has ended.
 */
export class AsyncRequests {
  readonly tickets: AsyncTickets
  readonly #options: AsyncRequestsOptions
  readonly #held = new Map<string, Held>()
  readonly #shares = new OwnerShares(HELD_MAX)
  #isStopped = false

  constructor(options: AsyncRequestsOptions) {
    this.#options = options
    this.tickets = options.tickets
  }

  get count(): number {
    return this.#held.size
  }

  isHeld(requestId: string): boolean {
    return this.#held.has(requestId)
  }

  /** Starts tracking a response whose work continues on the instance. Returns undefined for an ordinary response. */
  accept(request: AnsweredRequest, location: string | undefined): AsyncWork | undefined {
    const { kind, target } = judgeLocation(location, request.base)
    if (kind !== 'own') return undefined
    const { routerId, clock, nextId } = this.#options
    const { runtime, slot, times, isOpen, isPreauthorized, token, authorizationMode } = request
    const ticket: AsyncTicket = {
      requestId: nextId(),
      routerId,
      serviceId: runtime.id,
      instanceId: slot.instanceId,
      location: target,
      acceptedAtMs: clock.wallMs(),
      requestTimeoutMs: times.asyncRequestTimeoutMs,
      checkIntervalMs: times.asyncCheckIntervalMs,
      isOpen,
      isPreauthorized,
      token,
      authorizationMode,
    }
    return {
      url: this.tickets.urlOf('status', ticket),
      begin: () => {
        if (!this.#mayHold(runtime)) return false
        this.#hold(ticket, request, this.#options.clock.nowMs())
        return true
      },
    }
  }

  /** Takes over a running request from a lost router by reserving a slot on its instance, if one is free here. */
  adopt(ticket: AsyncTicket, request: Pick<AnsweredRequest, 'runtime' | 'base' | 'headers'>): boolean {
    const { clock, log } = this.#options
    const ageMs = Math.max(0, clock.wallMs() - ticket.acceptedAtMs)
    if (this.#held.has(ticket.requestId) || !this.#mayHold(request.runtime) || ageMs >= ASYNC_SLOT_MS_MAX) return false
    const slot = request.runtime.machine.reserveOn(ticket.instanceId)
    if (slot === undefined) return false
    log.info(
      { serviceId: ticket.serviceId, instanceId: ticket.instanceId },
      'took over the slot of an asynchronous request from a lost router',
    )
    request.runtime.addOpenRequest()
    this.#hold(ticket, { ...request, slot }, clock.nowMs() - ageMs)
    return true
  }

  /**
   * Releases the slot of a request after a client's status or result call has shown that it has ended. Returns false if
   * this router does not hold the slot.
   */
  complete(requestId: string): boolean {
    const held = this.#held.get(requestId)
    if (held === undefined) return false
    this.#end(held, 'success')
    return true
  }

  stop(): void {
    this.#isStopped = true
    for (const held of this.#held.values()) held.cancelTimer()
    this.#held.clear()
  }

  #mayHold(runtime: ServiceRuntime): boolean {
    // Below the limit every owner has room, and working out a share would cost each request a sort.
    if (this.#held.size < HELD_MAX || this.#shares.hasRoom(ownerOf(runtime))) return !this.#isStopped
    this.#options.log.warn({ count: HELD_MAX }, 'asynchronous request limit reached; not holding another slot')
    return false
  }

  #hold(ticket: AsyncTicket, request: Pick<AnsweredRequest, 'runtime' | 'slot' | 'base' | 'headers'>, sinceMs: number) {
    const { runtime, slot, base } = request
    const monitor = new AsyncMonitor(ticket, sinceMs)
    const question = { ...base, target: ticket.location, headers: request.headers() }
    const held: Held = { ticket, runtime, slot, monitor, question, cancelTimer: () => undefined }
    this.#held.set(ticket.requestId, held)
    this.#shares.take(ownerOf(runtime))
    runtime.keepAsync(slot)
    this.#checkAt(held, monitor.firstCheckAtMs)
  }

  #checkAt(held: Held, atMs: number): void {
    const delayMs = Math.max(0, Math.ceil(atMs - this.#options.clock.nowMs()))
    held.cancelTimer = this.#options.clock.schedule(delayMs, () => void this.#check(held))
  }

  async #check(held: Held): Promise<void> {
    const check = await this.#options.askStatus(held.question)
    // A client's own status or result call may have completed the request while this router was polling the instance.
    if (this.#held.get(held.ticket.requestId) !== held) return
    const verdict = held.monitor.onCheck(check, this.#options.clock.nowMs())
    if (verdict.kind === 'check') this.#checkAt(held, verdict.atMs)
    else this.#end(held, verdict.status)
  }

  #end(held: Held, status: 'success' | 'instance-error'): void {
    held.cancelTimer()
    this.#held.delete(held.ticket.requestId)
    this.#shares.release(ownerOf(held.runtime))
    held.runtime.endAsync(held.slot, status)
  }
}

function ownerOf({ definition }: ServiceRuntime): string {
  return definition.effective['run-as-user']
}
