/** Finds the idle services that stop early when a full platform has no room for a service with waiting requests. */
import { type Millis, MS_PER_SECOND } from '@waiter/base'
import { TURN_TIMES, turnMsOf } from '@waiter/scaling'
import type { ManagedService } from '../services/managed-service.ts'

const NEIGHBOURS_MAX = 32

export function hasDemand(service: ManagedService, nowMs: Millis): boolean {
  const { needs, loads } = service
  return needs.isTakingOver || service.isAskedFor(nowMs) || needs.busyCount > 0 || loads.asyncInstances(nowMs).size > 0
}

/**
 * Returns true if the service has no request and would scale to zero later anyway. During its first turn, its pause
 * must have lasted half a start time. Otherwise two services with steady traffic would do little but start.
 */
export function mayGiveWay(service: ManagedService, nowMs: Millis): boolean {
  const { scaler, healthyCount, lastModifiedMs } = service
  const scalesToZero = scaler.isChosen && scaler.choice.scalesToZero
  if (!scalesToZero || healthyCount === 0 || service.standby !== undefined || hasDemand(service, nowMs)) return false
  const { lastStartSeconds } = scaler
  const startMs = lastStartSeconds === undefined ? TURN_TIMES.unknownStartMs : lastStartSeconds * MS_PER_SECOND
  const isTurnOver = service.staying().some(({ healthyAtMs }) => nowMs >= (healthyAtMs ?? nowMs) + turnMsOf(startMs))
  return isTurnOver || nowMs >= lastModifiedMs + startMs / 2
}

/**
 * Returns the services that may give way and run where `refused` would, least recently used first. A platform names a
 * service's place only when it refuses the service, so the parameters that determine the place are compared instead.
 */
export function findIdleNeighbours(
  refused: ManagedService,
  services: Iterable<ManagedService>,
  nowMs: Millis,
): readonly ManagedService[] {
  const place = placeOf(refused)
  return [...services]
    .filter(service => mayGiveWay(service, nowMs) && placeOf(service) === place)
    .sort((a, b) => a.lastModifiedMs - b.lastModifiedMs)
    .slice(0, NEIGHBOURS_MAX)
}

export function placeOf({ definition: { effective } }: ManagedService): string {
  const labels = Object.entries(effective['node-selector'] ?? {}).map(pair => pair.join('='))
  return JSON.stringify([effective.scheduler, effective.image === undefined, effective.namespace, labels.sort()])
}
