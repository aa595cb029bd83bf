/** A report of steady traffic uses up `SERVICE_MS` of the budget for each of its services, and at least this much. */
const REPORT_MS = 200
const SERVICE_MS = 10
const REPORT_MS_MAX = 1_000
/** The budget that a quiet router saves up. */
const SAVED_MS_MAX = 4_000

/**
 * Decides which services belong in the next load report. A report costs the router and the leader as much as several
 * requests, and so does each service in it, because the leader reviews it. So steady traffic has a budget, which refills
 * with time. After a quiet period nothing is delayed. Lasting traffic is reported five times a second, and once a second
 * if it is spread over 100 services or more.
 */
export class DueReports<Service extends { readonly isSteady: boolean }> {
  readonly #changed = new Set<Service>()
  readonly #withTraffic = new Set<Service>()
  /** While a service cannot start, the leader may give it another's room, and must see short pauses between requests. */
  readonly #troubled = new Set<Service>()
  #spentUntilMs = Number.NEGATIVE_INFINITY

  /** True if the last `take` has left traffic for a later report. */
  get hasTraffic(): boolean {
    return this.#withTraffic.size > 0
  }

  has(service: Service): boolean {
    return this.#changed.has(service) || this.#withTraffic.has(service)
  }

  /** Marks a service for the next report. */
  noteChange(service: Service): void {
    this.#changed.add(service)
  }

  /** Marks a service whose report may wait for the budget while it is steady. */
  noteTraffic(service: Service): void {
    this.#withTraffic.add(service)
  }

  noteStartTrouble(service: Service, hasTrouble: boolean): void {
    if (hasTrouble) this.#troubled.add(service)
    else this.#troubled.delete(service)
  }

  forget(service: Service): void {
    for (const services of [this.#changed, this.#withTraffic, this.#troubled]) services.delete(service)
  }

  /** Returns the services that are due, and unmarks them. */
  take(nowMs: number): readonly Service[] {
    const isAllDue = this.hasTraffic && (this.#troubled.size > 0 || this.#spend(nowMs))
    for (const service of this.#withTraffic) if (isAllDue || !service.isSteady) this.#changed.add(service)
    const due = [...this.#changed]
    this.#changed.clear()
    for (const service of due) this.#withTraffic.delete(service)
    return due
  }

  /** Pays for a report of all traffic. Returns false if the budget is used up. */
  #spend(nowMs: number): boolean {
    if (this.#spentUntilMs - nowMs > SAVED_MS_MAX) return false
    const costMs = Math.min(REPORT_MS_MAX, Math.max(REPORT_MS, this.#withTraffic.size * SERVICE_MS))
    this.#spentUntilMs = Math.max(this.#spentUntilMs, nowMs) + costMs
    return true
  }
}
