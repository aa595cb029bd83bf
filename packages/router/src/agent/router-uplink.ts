import type { ServiceId, Term } from '@waiter/base'
import { type AgentHost, fromLoadRow, fromReference, type ServiceUseRow, toUse } from '@waiter/protocol'
import type { AttachRequest, ServiceNeeded, Welcome } from '@waiter/protocol/messages'
import { LoopLag } from './loop-lag.ts'

/**
 * Requests to start services are sent to the leader in batches, whose size grows by one for every this many unsent
 * requests. So the first requests of a burst are sent individually, and their services start without delay.
 */
const NEEDS_PER_STEP = 8
const BATCH_NEEDS_MAX = 16

/** The sending half of a router's stream. */
interface UplinkStream {
  write(request: AttachRequest, onSent?: () => void): unknown
}

/**
 * Sends a router's messages on one stream. gRPC sends only one message per turn of the event loop, so a busy router
 * would build up a backlog. Therefore start requests are batched, and at most one report and one acknowledgement are
 * pending at a time.
 */
export class RouterUplink {
  readonly lag: LoopLag = new LoopLag()
  readonly #stream: UplinkStream
  readonly #host: AgentHost
  readonly #term: Term
  readonly #needs: ServiceNeeded[] = []
  #unsentNeeds = 0
  /** The services whose assignments have been applied but not yet acknowledged. */
  readonly #assigned = new Set<ServiceId>()
  #version = 0
  #acknowledgedVersion = 0
  #isUseReduced = false
  #isAcknowledging = false
  #isReportDue = false
  #isReporting = false
  #isFirstReport = true
  #isRepeatDue = false
  #isSendingSessions = false
  #isClosed = false

  constructor(stream: UplinkStream, host: AgentHost, { term }: Pick<Welcome, 'term'>) {
    this.#stream = stream
    this.#host = host
    this.#term = term
  }

  /** The version of the last assignment that was applied. */
  get version(): number {
    return this.#version
  }

  need(need: ServiceNeeded): void {
    const batchSize = Math.min(BATCH_NEEDS_MAX, 1 + Math.floor(this.#unsentNeeds / NEEDS_PER_STEP))
    if (this.#needs.push(need) >= batchSize) this.#sendNeeds()
  }

  /** Sends a message after any pending start requests, because the leader ignores messages about unknown services. */
  send(message: NonNullable<AttachRequest['message']>, onSent?: () => void): void {
    this.#sendNeeds()
    if (!this.#isClosed) this.#stream.write({ message }, onSent)
  }

  /** Sends a load report. The first one lists all services that were used, and later ones list only those that have changed. */
  report(): void {
    this.#isReportDue = this.#isReporting
    if (this.#isReporting || this.#isClosed) return
    const all = this.#isFirstReport
    this.#isFirstReport = false
    const references = this.#host.collectReferences(all).map(fromReference)
    if (references.length > 0) this.send({ $case: 'referenced', value: { references } })
    const isComplete = this.#isRepeatDue
    this.#isRepeatDue = false
    if (isComplete) this.#host.markLoaded?.()
    const services = this.#host.collectLoads(all, this.lag.ms).map(fromLoadRow)
    if (services.length === 0 && !all && !isComplete) return
    this.#isReporting = true
    this.send({ $case: 'report', value: { services, isComplete } }, () => {
      this.#isReporting = false
      if (this.#isReportDue) this.report()
    })
  }

  /** Sends the router's messages about sessions, one at a time. */
  sendSessions(): void {
    if (this.#isSendingSessions || this.#isClosed) return
    const value = this.#host.sessions?.collect()
    if (value === undefined) return
    this.#isSendingSessions = true
    this.send({ $case: 'sessions', value }, () => {
      this.#isSendingSessions = false
      this.sendSessions()
    })
  }

  /** Reports all services that have requests, changed or not. This corrects any earlier report that was lost. */
  repeatLoads(): void {
    this.#isRepeatDue = this.#host.markLoaded !== undefined
    this.report()
  }

  /** Acknowledges that the router has applied an assignment for these services. */
  acknowledge(version: number, serviceIds: readonly ServiceId[]): void {
    this.#version = version
    for (const id of serviceIds) this.#assigned.add(id)
    this.#acknowledgeNext()
  }

  /** Notifies the leader that a request has ended on a slot that is no longer assigned to this router. */
  acknowledgeReducedUse(): void {
    this.#isUseReduced = true
    this.#acknowledgeNext()
  }

  /**
   * Stops sending. Load changes that were not reported yet stay marked, and are sent on the next stream to a leader.
   */
  close(): void {
    this.#isClosed = true
  }

  #sendNeeds(): void {
    const [first] = this.#needs
    if (first === undefined) return
    const needs = this.#needs.splice(0)
    this.#unsentNeeds += needs.length
    this.send(needs.length === 1 ? { $case: 'needed', value: first } : { $case: 'needBatch', value: { needs } }, () => {
      this.#unsentNeeds -= needs.length
      if (this.#unsentNeeds === 0) this.#sendNeeds()
    })
  }

  #acknowledgeNext(): void {
    if (this.#isAcknowledging || this.#isClosed || this.#version === 0) return
    if (this.#version === this.#acknowledgedVersion && !this.#isUseReduced) return
    const value = { term: this.#term, version: this.#version, services: this.#takeUse().map(toUse) }
    this.#isAcknowledging = true
    this.send({ $case: 'ack', value }, () => {
      this.#isAcknowledging = false
      this.#acknowledgeNext()
    })
  }

  #takeUse(): readonly ServiceUseRow[] {
    const reduced = this.#isUseReduced ? this.#host.collectReducedUse() : []
    this.#isUseReduced = false
    if (this.#version === this.#acknowledgedVersion) return reduced
    this.#acknowledgedVersion = this.#version
    const assigned = this.#host.collectUse([...this.#assigned])
    this.#assigned.clear()
    // A service may appear in both lists, which is harmless because its counts are the same.
    return [...assigned, ...reduced]
  }
}
