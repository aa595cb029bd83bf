import type { Clock, Millis } from '@waiter/base'
import { type ScaleSnapshot, ServiceLearner, type Traffic } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'
import { fromStored } from '../services/stored-handover.ts'

/** Returns true if the service's keys let `adaptive` learn what its instances achieve. */
export function isAutoTuned({ definition: { effective } }: ManagedService): boolean {
  // The requests of a session can only use their own instance, so they need all its slots.
  return effective['auto-tune'] === true && effective.affinity === undefined
}

/**
 * Tells a service's `learner` what its instances have achieved since the last decision. Only `adaptive` has one, and
 * only while all requests pass routers that measure them.
 */
export function feedLearner(
  service: ManagedService,
  { healthy, requested, scheduled, expiredHealthy, expiredUnhealthy }: ScaleSnapshot,
  traffic: Traffic | undefined,
  probeSeconds: number,
  nowMs: Millis,
  clock: Pick<Clock, 'wallMs'>,
): void {
  const { loads, scaler, obstacles } = service
  const { effective } = service.definition
  const seconds = service.learner === undefined ? 0 : scaler.secondsSinceDecision(nowMs)
  const sorted = loads.takeRoutes(nowMs)
  const unsorted = loads.work.take(loads, traffic?.arrivals ?? 0, seconds)
  const isTuned = isAutoTuned(service)
  // Without `auto-tune`, there is nothing to remember through a sleep.
  const isUsed = isTuned || requested + loads.outstanding > 0
  if (scaler.policyName !== 'adaptive' || traffic === undefined || !loads.isWorkKnown || !isUsed) {
    service.learner = undefined
    return
  }
  if (service.learner === undefined) {
    service.learner = new ServiceLearner()
    if (service.storedLevel !== undefined) service.learner.recall(fromStored(service.storedLevel, clock.wallMs()))
  }
  // A router of 0.4.0 obeys no limit on routes, and a learner that remembers several would keep ordering one.
  if (!loads.areRoutesKnown && service.learner.routeLimit !== undefined) {
    const { learned } = service.learner
    service.learner = new ServiceLearner()
    service.learner.recall({ ...learned, trouble: undefined })
  }
  // Until a new version gets the traffic, the best guess about it is what its predecessor has shown.
  for (const succession of service.successions.values()) {
    const handover = succession.takeHandover()
    if (isTuned && handover !== undefined) service.learner.recall(handover)
  }
  let fullest = 0
  if (isTuned) for (const inUse of loads.inUseByInstance().values()) fullest = Math.max(fullest, inUse)
  service.learner.observe({
    seconds,
    routes: loads.areRoutesKnown ? sorted : [unsorted],
    outstanding: loads.outstanding,
    waiting: loads.waiting,
    fullest,
    probeSeconds,
    healthy,
    requested,
    held: obstacles.shortage === null ? Math.max(0, requested - scheduled) : 0,
    // Replacements come on top of a limit, so one that follows the begun instances would rise with each of them.
    filledCores: expiredHealthy + expiredUnhealthy > 0 ? 0 : obstacles.filledCores,
    concurrencyLevel: effective['concurrency-level'],
    isTuned,
  })
}
