/** A report of steady traffic uses up this much of the budget, and `SERVICE_MS` more for each of its services. */
const REPORT_MS = 200
const SERVICE_MS = 1
const REPORT_MS_MAX = 1_000
/** The budget that a quiet router saves up. */
const SAVED_MS_MAX = 4_000
/** The least time between two reports that find a service idle, for each service with unreported traffic. */
const IDLE_GAP_MS = 4
const IDLE_GAP_MS_MAX = 2_500
const NEVER = Number.NEGATIVE_INFINITY

/** What decides whether the report of a service's traffic can wait. */
interface ReportedService {
  readonly isSteady: boolean
  /**
   * The time of the last report, if the service had no request then, has none now, and may be left out of reports.
   * Otherwise it is `-Infinity`.
   */
  readonly idleReportAtMs: number
}

/**
 * Decides which services belong in the next load report. A report costs the router and the leader as much as several
 * requests, and each service in it about as much as two. So steady traffic has a budget, which refills with time. After
 * a quiet period nothing is delayed. Lasting traffic is reported five times a second, and once a second if it is spread
 * over 800 services or more.
 *
 * Of so many services, most have only brief requests between two reports. Their rows say no more than that they are
 * still in use, so up to two reports in three leave them out.
 */
export class DueReports<Service extends ReportedService> {
  readonly #changed = new Set<Service>()
  /**
   * The services with unreported traffic. The value is true if the service was last seen idle and steady. It stays so
   * until its next request or assignment, and looking at a thousand such services would cost a percent of the CPU.
   */
  readonly #withTraffic = new Map<Service, boolean>()
  /** While a service cannot start, the leader may give it another's room, and must see short pauses between requests. */
  readonly #troubled = new Set<Service>()
  #spentUntilMs = NEVER

  /** True if the last `take` has left traffic for a later report. */
  get hasTraffic(): boolean {
    return this.#withTraffic.size > 0
  }

  /** Marks a service for the next report. */
  noteChange(service: Service): void {
    this.#changed.add(service)
  }

  /** Marks a service whose report may wait for the budget while it is steady. */
  noteTraffic(service: Service): void {
    this.#withTraffic.set(service, false)
  }

  noteAssignment(service: Service, hasStartTrouble: boolean): void {
    if (this.#withTraffic.has(service)) this.noteTraffic(service)
    if (hasStartTrouble) this.#troubled.add(service)
    else this.#troubled.delete(service)
  }

  forget(service: Service): void {
    for (const services of [this.#changed, this.#withTraffic, this.#troubled]) services.delete(service)
  }

  /** Returns the services that are due, and unmarks them. */
  take(nowMs: number): readonly Service[] {
    const isAllDue = this.#troubled.size > 0
    const isPaid = this.hasTraffic && !isAllDue && this.#spend(nowMs)
    const gapBeganMs = nowMs - Math.min(IDLE_GAP_MS_MAX, this.#withTraffic.size * IDLE_GAP_MS)
    for (const [service, isAtRest] of this.#withTraffic) {
      const isTrafficDue = isAllDue || (isPaid && service.idleReportAtMs <= gapBeganMs)
      if (isTrafficDue || !(isAtRest || service.isSteady)) this.#changed.add(service)
      else if (!isAtRest && service.idleReportAtMs > NEVER) this.#withTraffic.set(service, true)
    }
    const due = [...this.#changed]
    this.#changed.clear()
    for (const service of due) this.#withTraffic.delete(service)
    return due
  }

  /** Pays for a report of steady traffic. Returns false if the budget is used up. */
  #spend(nowMs: number): boolean {
    if (this.#spentUntilMs - nowMs > SAVED_MS_MAX) return false
    const costMs = Math.min(REPORT_MS_MAX, REPORT_MS + this.#withTraffic.size * SERVICE_MS)
    this.#spentUntilMs = Math.max(this.#spentUntilMs, nowMs) + costMs
    return true
  }
}
