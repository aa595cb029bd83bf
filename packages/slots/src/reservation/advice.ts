import type { InstanceId, Millis } from '@waiter/base'
import type { InstanceEntry } from './instance-entry.ts'

/** Another router's report that it has ejected an instance. */
export interface Accusation {
  readonly instanceId: InstanceId
  /** Identifies the sender. Routers of one node share this id, because they have the same view of the network. */
  readonly accuser: string
  /** When this router received it. A later ejection by the same accuser is another accusation. */
  readonly receivedAtMs: Millis
  readonly untilMs: Millis
}

/** This many accusers must agree before an instance is ejected on their advice (rule V2). */
const ACCUSERS_MIN = 2

/** Tracks other routers' ejections of one service's instances, and their effect on this router (rules V1–V5). */
export class Advice {
  readonly #maxMs: number
  #accusations: ReadonlyMap<InstanceId, readonly Accusation[]> = new Map()
  /** The instances with an active accusation. */
  readonly doubted: Set<InstanceEntry> = new Set()

  /** @param maxMs the maximum lifetime of an accusation, whatever it asks for */
  constructor(maxMs: number) {
    this.#maxMs = maxMs
  }

  /** Replaces all accusations. Those that are not repeated end. */
  replace(accusations: readonly Accusation[]): void {
    const byInstance = new Map<InstanceId, Accusation[]>()
    for (const accusation of accusations) {
      const list = byInstance.get(accusation.instanceId)
      if (list === undefined) byInstance.set(accusation.instanceId, [accusation])
      else list.push(accusation)
    }
    this.#accusations = byInstance
  }

  concerns(instanceId: InstanceId): boolean {
    return this.#accusations.has(instanceId)
  }

  /** Recomputes the effect of the active accusations on an instance. */
  weigh(entry: InstanceEntry, nowMs: number): void {
    const endByAccuser = new Map<string, number>()
    for (const { accuser, receivedAtMs, untilMs } of this.#accusations.get(entry.instanceId) ?? []) {
      if (receivedAtMs <= entry.acquittedAtMs) continue
      const endMs = Math.min(untilMs, receivedAtMs + this.#maxMs)
      if (endMs > nowMs && endMs > (endByAccuser.get(accuser) ?? 0)) endByAccuser.set(accuser, endMs)
    }
    const ends = [...endByAccuser.values()].sort((a, b) => b - a)
    const others = entry.consecutiveFailures > 0 ? ACCUSERS_MIN - 1 : ACCUSERS_MIN
    entry.doubtedUntilMs = ends[0] ?? 0
    entry.advisedUntilMs = ends[others - 1] ?? 0
    if (entry.isDoubted) this.doubted.add(entry)
    else this.doubted.delete(entry)
  }

  /** When the next active accusation ends. */
  get nextEndMs(): number {
    let next = Number.POSITIVE_INFINITY
    for (const { doubtedUntilMs, advisedUntilMs } of this.doubted)
      next = Math.min(next, advisedUntilMs > 0 ? Math.min(advisedUntilMs, doubtedUntilMs) : doubtedUntilMs)
    return next
  }
}
