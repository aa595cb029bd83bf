import type { ServiceId } from '@waiter/base'
import type { MemberId, RowEntry } from '@waiter/gossip'
import type { EjectionReport } from '@waiter/slots'
import { EJECTED_PREFIX, parseObservation } from './row.ts'

/** The limit on ejection reports from one router. Further ones are ignored. */
const OBSERVATIONS_MAX = 256

interface Received {
  readonly serviceId: ServiceId
  readonly value: string
  readonly report: EjectionReport
}

/** Stores the instance ejections that other routers report through gossip. */
export class AdviceBoard {
  readonly #bySender = new Map<MemberId, ReadonlyMap<string, Received>>()

  /**
   * Replaces the ejections that one router has reported.
   *
   * @param reporter the id under which the reports count; the routers of one node share it, because they have the same
   * view of the network
   * @returns the services whose ejections have changed
   */
  receive(
    from: MemberId,
    reporter: string,
    said: { readonly entries: readonly RowEntry[]; readonly nowMs: number },
  ): ReadonlySet<ServiceId> {
    const before = this.#bySender.get(from)
    const now = new Map<string, Received>()
    const changed = new Set<ServiceId>()
    for (const { key, value, ttlMs } of said.entries.slice(0, OBSERVATIONS_MAX)) {
      const known = before?.get(key)
      if (known?.value === value) {
        now.set(key, known)
        continue
      }
      const observation = parseObservation(value)
      if (observation === undefined || !Number.isFinite(ttlMs)) continue
      const { serviceId } = observation
      const { nowMs: receivedAtMs } = said
      const instanceId = key.slice(EJECTED_PREFIX.length)
      const report = { instanceId, reporter, receivedAtMs, untilMs: receivedAtMs + ttlMs }
      now.set(key, { serviceId, value, report })
      changed.add(serviceId)
      if (known !== undefined) changed.add(known.serviceId)
    }
    for (const [key, { serviceId }] of before ?? []) if (!now.has(key)) changed.add(serviceId)
    if (now.size === 0) this.#bySender.delete(from)
    else this.#bySender.set(from, now)
    return changed
  }

  /** Returns all reported ejections of a service's instances. */
  against(serviceId: ServiceId): readonly EjectionReport[] {
    const found: EjectionReport[] = []
    for (const received of this.#bySender.values())
      for (const { serviceId: about, report } of received.values()) if (about === serviceId) found.push(report)
    return found
  }

  /** The number of reports by all routers. */
  get size(): number {
    let size = 0
    for (const received of this.#bySender.values()) size += received.size
    return size
  }
}
