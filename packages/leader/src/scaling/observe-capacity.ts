import type { Millis } from '@waiter/base'
import { type Observation, type ScaleSnapshot, ServiceCapacity, type Traffic } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'

/**
 * Tells a service's `capacity` what its instances have achieved since the last decision. Only `adaptive` has one, and
 * only while all requests pass routers that measure them.
 */
export function observeCapacity(
  service: ManagedService,
  { healthy, requested, scheduled, expiredHealthy, expiredUnhealthy }: ScaleSnapshot,
  traffic: Traffic | undefined,
  nowMs: Millis,
): void {
  const { loads, scaler, definition } = service
  const work = loads.work.take(traffic?.arrivals ?? 0, nowMs)
  const routes = loads.takeRoutes(nowMs)
  const control = controlOf(service)
  const isUsed = service.capacity !== undefined || control === 'level' || loads.outstanding + work.answers > 0
  if (scaler.policyName !== 'adaptive' || traffic === undefined || !loads.isWorkKnown || !isUsed) {
    service.capacity = undefined
    return
  }
  const { pending } = loads.work
  // Replacements come on top of a limit, so one that follows the begun instances would rise with each of them.
  const filledCores = expiredHealthy + expiredUnhealthy > 0 ? 0 : service.obstacles.filledCores
  const seen: Observation = {
    seconds: service.capacity === undefined ? 0 : scaler.secondsSinceDecision(nowMs),
    work,
    routes,
    pending,
    streams: Math.max(0, loads.outstanding - loads.waiting - pending),
    waiting: loads.waiting,
    healthy,
    requested,
    fullCpu: filledCores > 0 ? { cores: filledCores, begun: scheduled } : undefined,
    held: service.obstacles.shortage === null ? Math.max(0, requested - scheduled) : 0,
    concurrencyLevel: definition.effective['concurrency-level'],
    isBalanced: definition.effective['load-balancing'] !== 'oldest',
    control,
  }
  if (service.capacity?.control !== control) service.capacity = new ServiceCapacity(seen)
  // Until a new version gets the traffic, the best guess about it is what its predecessor has shown.
  for (const { predecessor, isPending } of service.successions.values())
    if (isPending && predecessor?.capacity !== undefined) service.capacity.inherit(predecessor.capacity)
  service.capacity.observe(seen)
}

function controlOf({ definition: { effective } }: ManagedService): Observation['control'] {
  // The requests of a session can only use their own instance, so they need all its slots.
  if (effective.affinity !== undefined) return 'instances'
  return effective['auto-tune'] === true ? 'level' : 'ceiling'
}
