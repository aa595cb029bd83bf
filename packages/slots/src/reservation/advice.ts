import { type InstanceId, type Millis, NO_ENTRIES, NO_MEMBERS, withMember, withoutMember } from '@waiter/base'
import type { InstanceEntry } from '../balancing/instance-entry.ts'

/** Another router's report that it has ejected an instance. */
export interface EjectionReport {
  readonly instanceId: InstanceId
  /** Identifies the sender. Routers of one node share this id, because they have the same view of the network. */
  readonly reporter: string
  /** When this router received the report. A later ejection by the same reporter counts as a new report. */
  readonly receivedAtMs: Millis
  readonly untilMs: Millis
}

/** This router ejects an instance that others report as failing only if this many of the reporters agree (rule V2). */
const REPORTERS_MIN = 2

/** Tracks other routers' ejections of one service's instances, and their effect on this router (rules V1–V5). */
export class Advice {
  readonly #maxMs: number
  #reports: ReadonlyMap<InstanceId, readonly EjectionReport[]> = NO_ENTRIES
  /** The instances that are the last choice: they are busy, or another router reports them as failing. */
  doubted: ReadonlySet<InstanceEntry> = NO_MEMBERS

  /** @param maxMs the maximum lifetime of an ejection report, whatever period it asks for */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  /**
   * Replaces the other routers' reports of ejected instances. An earlier report that is missing from `reports` ends.
   */
  replace(reports: readonly EjectionReport[]): void {
    this.#reports = reports.length === 0 ? NO_ENTRIES : Map.groupBy(reports, ({ instanceId }) => instanceId)
  }

  concerns(instanceId: InstanceId): boolean {
    return this.#reports.has(instanceId)
  }

  /** Recomputes the effect of the active reports on an instance. */
  weigh(entry: InstanceEntry, nowMs: number): void {
    const endByReporter = new Map<string, number>()
    for (const { reporter, receivedAtMs, untilMs } of this.#reports.get(entry.instanceId) ?? []) {
      if (receivedAtMs <= entry.acquittedAtMs) continue
      const endMs = Math.min(untilMs, receivedAtMs + this.#maxMs)
      if (endMs > nowMs && endMs > (endByReporter.get(reporter) ?? 0)) endByReporter.set(reporter, endMs)
    }
    const ends = [...endByReporter.values()].sort((a, b) => b - a)
    const others = entry.consecutiveFailures > 0 ? REPORTERS_MIN - 1 : REPORTERS_MIN
    entry.doubt(ends[0] ?? 0, ends[others - 1] ?? 0, nowMs)
    if (entry.isDoubted) this.doubted = withMember(this.doubted, entry)
    else this.forget(entry)
  }

  forget(entry: InstanceEntry): void {
    this.doubted = withoutMember(this.doubted, entry)
  }

  /** When the next active report ends. */
  get nextEndMs(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { doubtedUntilMs, advisedUntilMs } of this.doubted)
      next = Math.min(next, advisedUntilMs > 0 ? Math.min(advisedUntilMs, doubtedUntilMs) : doubtedUntilMs)
    return next
  }
}
