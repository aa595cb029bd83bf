import { type Millis, MS_PER_SECOND } from '@waiter/base'
import { SLOW_START_SECONDS } from '@waiter/scaling'
import { isSingleInstance, slotsForSessions } from '@waiter/services'
import type { ManagedService } from './managed-service.ts'

/** Until there is a learner, a new service begins with so many requests, if its `concurrency-level` is above the other number. */
const WITHOUT_LEARNER = { requests: 4, levelAbove: 64 }

/**
 * Returns the requests with which all routers together begin a cold start, or undefined if there is no slow start.
 *
 * There is none without a healthy instance, because routers have no slots then. So a sleeping service costs no orders,
 * the order travels with the first slots, and routers see it end between two cold starts.
 */
export function slowStartOf(service: ManagedService, nowMs: Millis): number | undefined {
  const { limitingLearner: learner, healthyCount } = service
  const { affinity, 'concurrency-level': most } = service.definition.effective
  if (healthyCount === 0 || affinity !== undefined) return undefined
  if (learner !== undefined) return learner.slowStart
  if (most <= WITHOUT_LEARNER.levelAbove || service.level < most) return undefined
  return isNew(service, nowMs) ? WITHOUT_LEARNER.requests : undefined
}

/**
 * Returns the most slots that one instance gets now. Sessions get all slots, except in the first seconds of a cold start:
 * the first instance would take the whole backlog, and keep those sessions while the other instances start.
 */
export function slotsEachOf(service: ManagedService, nowMs: Millis): number {
  const { slotsEach, level, definition, healthyCount } = service
  if (definition.effective.affinity === undefined || level >= slotsEach || healthyCount === 0) return slotsEach
  const mayGrow = definition.effective['max-instances'] > 1 && !isSingleInstance(definition.effective)
  const isCold = isNew(service, nowMs) && service.lingering.length === 0
  return isCold && mayGrow ? Math.min(slotsEach, slotsForSessions(level)) : slotsEach
}

/** Returns when a slow start must be looked at again, because it ends with time alone. */
export function nextSlowStartReviewMs(service: ManagedService, nowMs: Millis): Millis {
  const isOn = service.definition.effective['auto-tune'] === true && slowStartOf(service, nowMs) !== undefined
  return isOn || slotsEachOf(service, nowMs) < service.slotsEach ? nowMs + MS_PER_SECOND : Number.POSITIVE_INFINITY
}

/** A new leader has no learner either, but it has seen no instance start. */
function isNew(service: ManagedService, nowMs: Millis): boolean {
  if (service.scaler.lastStartSeconds === undefined) return false
  const sinceMs = nowMs - SLOW_START_SECONDS * MS_PER_SECOND
  return service.staying().every(({ healthyAtMs }) => healthyAtMs === null || healthyAtMs > sinceMs)
}
