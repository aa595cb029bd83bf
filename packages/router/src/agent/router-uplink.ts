import type { ServiceId, Term } from '@waiter/base'
import { type AgentHost, fromLoadRow, fromReference, type ServiceUseRow, toUse } from '@waiter/protocol'
import type { AttachRequest, ServiceNeeded, Welcome } from '@waiter/protocol/messages'

/**
 * The first needs of a burst are sent one by one, so that the leader starts them without delay. The batch size grows by
 * one after every this many needs.
 */
const NEEDS_PER_STEP = 8
const BATCH_NEEDS_MAX = 16

/** The sending half of a router's stream. */
interface UplinkStream {
  write(request: AttachRequest, onSent?: () => void): unknown
}

/**
 * Sends a router's messages on one stream. gRPC sends only one message per turn of the event loop, so a busy router would
 * build up a backlog. Therefore needs go in batches, and only one report and one acknowledgement wait at a time.
 */
export class RouterUplink {
  readonly #stream: UplinkStream
  readonly #host: AgentHost
  readonly #term: Term
  readonly #batchMax: number
  readonly #needs: ServiceNeeded[] = []
  #unsentNeeds = 0
  /** Services of assignments that were applied, but not acknowledged yet. */
  readonly #assigned = new Set<ServiceId>()
  #version = 0
  #acknowledgedVersion = 0
  #isUseReduced = false
  #isAcknowledging = false
  #isReportDue = false
  #isReporting = false
  #isFirstReport = true
  #isRepeatDue = false
  #isClosed = false

  constructor(stream: UplinkStream, host: AgentHost, { term, takesNeedBatches }: Welcome) {
    this.#stream = stream
    this.#host = host
    this.#term = term
    this.#batchMax = takesNeedBatches ? BATCH_NEEDS_MAX : 1
  }

  /** The last assignment that was applied. */
  get version(): number {
    return this.#version
  }

  need(need: ServiceNeeded): void {
    const batchSize = Math.min(this.#batchMax, 1 + Math.floor(this.#unsentNeeds / NEEDS_PER_STEP))
    if (this.#needs.push(need) >= batchSize) this.#sendNeeds()
  }

  /** Earlier needs go first, because the leader ignores messages about unknown services. */
  send(message: NonNullable<AttachRequest['message']>, onSent?: () => void): void {
    this.#sendNeeds()
    if (!this.#isClosed) this.#stream.write({ message }, onSent)
  }

  /** The first report has all services, and later ones have those that changed. */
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
    const services = this.#host.collectLoads(all).map(fromLoadRow)
    if (services.length === 0 && !all && !isComplete) return
    this.#isReporting = true
    this.send({ $case: 'report', value: { services, isComplete } }, () => {
      this.#isReporting = false
      if (this.#isReportDue) this.report()
    })
  }

  /** Reports all services that have requests, changed or not. This corrects any earlier report that was lost. */
  repeatLoads(): void {
    this.#isRepeatDue = this.#host.markLoaded !== undefined
    this.report()
  }

  /** The router has applied an assignment of these services. */
  acknowledge(version: number, serviceIds: readonly ServiceId[]): void {
    this.#version = version
    for (const id of serviceIds) this.#assigned.add(id)
    this.#acknowledgeNext()
  }

  /** Tells the leader that a request has ended on a slot that the router no longer has. */
  acknowledgeReducedUse(): void {
    this.#isUseReduced = true
    this.#acknowledgeNext()
  }

  /** Figures that were not collected stay marked for the next stream. */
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
    // A service may be in both lists, with the same figures.
    return [...assigned, ...reduced]
  }
}
