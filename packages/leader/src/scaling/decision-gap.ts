import type { Millis } from '@waiter/base'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderSettings } from '../state/leader-settings.ts'

/** Up to ten routers, the default floor of 100 ms applies. */
const GAP_MS_PER_ROUTER = 10
/** Requests per slot. Above this, the load has risen by more than its noise. */
const SURGE_LOAD = 1.25

/**
 * The usual time between two decisions. The load of a service with many routers changes with every report, and each
 * decision may change many assignments. So such a service is decided less often, except in a surge.
 */
export function decisionGapMs(service: ManagedService, settings: LeaderSettings): number {
  const { decisionFloorMs, decisionIntervalMs } = settings
  const calmMs = Math.min(decisionIntervalMs, service.subscribers.size * GAP_MS_PER_ROUTER)
  if (calmMs <= decisionFloorMs) return decisionFloorMs
  return service.loads.outstanding > calmLoadMaxOf(service) ? decisionFloorMs : calmMs
}

/**
 * When the next decision may be made. With a long gap, each service has its own moments. Otherwise all services that
 * were once decided together would stay together, and wait for each other every time.
 */
export function nextDecisionAtMs(service: ManagedService, lastMs: Millis, settings: LeaderSettings): Millis {
  const gapMs = decisionGapMs(service, settings)
  const earliestMs = lastMs + settings.decisionFloorMs
  if (gapMs < 2 * settings.decisionFloorMs) return lastMs + gapMs
  return Math.max(earliestMs, (Math.floor((lastMs + service.hash) / gapMs) + 1) * gapMs - service.hash)
}

/** More outstanding requests than these are a surge. */
export function calmLoadMaxOf({ requested, definition }: ManagedService): number {
  return Math.floor(requested * definition.effective['concurrency-level'] * SURGE_LOAD)
}
