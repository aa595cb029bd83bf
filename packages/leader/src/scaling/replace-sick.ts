import type { Millis } from '@waiter/base'
import type { ServiceLoadRow } from '@waiter/protocol'
import { decisionOf, type SickInstance } from '@waiter/scaling'
import { LoggedDecision } from '../services/decision-log.ts'
import type { ManagedService } from '../services/managed-service.ts'
import { isEnded } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** A queue that has not been empty for this long is more than a burst. */
const QUEUE_STANDING_MS = 5_000
/** The requests on a sick instance get at least this long, or twice the time of the slowest recent success. */
const DRAIN_MS_MIN = 30_000
const NEVER = Number.POSITIVE_INFINITY

/** Records how a router's requests have ended at each instance. @returns true if the service needs a review for that */
export function takeOutcomes(service: ManagedService, { outcomes }: ServiceLoadRow, nowMs: Millis): boolean {
  if (outcomes === undefined) return false
  let hasHangs = false
  const { key } = service.sick
  for (const row of outcomes) {
    const record = service.instances.get(row.instanceId)
    if (record !== undefined && !isEnded(record)) service.sick.add(row.instanceId, row, nowMs)
    hasHangs ||= row.hanging > 0
  }
  return key !== service.sick.key || (service.healthyCount > 1 && service.sick.needsReview(hasHangs, nowMs))
}

/**
 * Continues the search for a sick instance, and removes one that is found. The scaling policy then starts another, if
 * the service still needs it. @returns when to call this again
 */
export function replaceSick(state: LeaderState, service: ManagedService, nowMs: Millis): Millis {
  const { sick, loads } = service
  const hangs = loads.hangs()
  // A new leader may not know all instances yet.
  if (service.deletion !== undefined || nowMs < state.settledAtMs || !sick.needsReview(hangs.size > 0, nowMs))
    return NEVER
  const found = sick.review({
    instances: service
      .reachable()
      .filter(({ state, reported }) => state === 'healthy' && reported.hostContact === undefined),
    hangs,
    inUse: loads.inUseByInstance(),
    isComplete: service.healthyCount >= (service.lastDecision?.target ?? 0),
    isQueueStanding: loads.waiting > 0 && nowMs - loads.waitingSinceMs >= QUEUE_STANDING_MS,
    slowestSuccessMs: loads.slowestSuccessMs,
    failuresMin: state.settings.suspectAfterFailures,
    nowMs,
  })
  if (found !== undefined) remove(state, service, found)
  return sick.dueMs
}

/** Lets the instances that have grown near their `mem` expire, one at a time, if a successor can start beside them. */
export function replaceGrown({ log, settings }: LeaderState, service: ManagedService, nowMs: Millis): void {
  const { requested, scaler, definition, obstacles } = service
  for (const record of service.reachable()) {
    if (record.reported.nearMemory === undefined || record.reported.standby !== undefined) continue
    const hasRoom =
      requested < scaler.instanceLimit && obstacles.shortage === null && !definition.effective['single-instance']
    if (!hasRoom || service.expired(nowMs, settings.suspectAfterFailures).ids.size > 0) return
    const reason = service.expireForMemory(record, nowMs)
    if (reason !== undefined)
      log.warn({ serviceId: service.id, instanceId: record.instanceId, reason }, 'replacing an instance')
  }
}

function remove(
  { log, settings }: LeaderState,
  service: ManagedService,
  { instanceId, evidence, mayBeBusy, atMs }: SickInstance,
): void {
  const reason = `${evidence} It is taken out.`
  log.warn({ serviceId: service.id, instanceId, reason }, 'taking out a sick instance')
  const from = service.requested - service.pendingRemovals
  const decision = { ...decisionOf(from, from - 1, reason), target: service.lastDecision?.target ?? from }
  service.decisions.add(new LoggedDecision(decision, service.scaler.policyName, atMs))
  const drainMs = Math.min(settings.drainTimeoutMs, Math.max(DRAIN_MS_MIN, 2 * service.loads.slowestSuccessMs))
  service.beginRemoval(instanceId, {
    reason,
    sinceMs: atMs,
    isStopping: false,
    isFinal: true,
    isHurried: true,
    ...(!mayBeBusy && { drainUntilMs: atMs + drainMs }),
  })
}
