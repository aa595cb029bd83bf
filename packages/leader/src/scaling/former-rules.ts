/** The rules as they were before the bounds. They run beside the new ones, and every difference is counted. */
import { appendFileSync } from 'node:fs'
import type { Clocks, Millis } from '@waiter/base'
import {
  type Bound,
  limitFailingStarts,
  limitSuperseded,
  type Resolution,
  rangeForPolicy,
  type ScaleDecision,
  type ScaleSpec,
  scaleSpecOf,
} from '@waiter/scaling'
import { sessionIdleSecsOf } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/**
 * Returns the current scaling limits of a service. A new version grows to the size that it needs (`floor`). The
 * previous version keeps its size for a while in case of a rollback, and then shrinks to its `ceiling`. A withdrawn
 * version keeps one instance for debugging.
 */
function scaleSpecFor(service: ManagedService, floor: number, ceiling: number | undefined, clocks: Clocks): ScaleSpec {
  const isStale = service.staleness !== undefined
  const described = scaleSpecOf(service.definition.effective, { isStale })
  if (isStale && service.isWithdrawn) return { ...described, minInstances: 1, maxInstances: 1 }
  if (ceiling !== undefined) {
    const maxInstances = Math.min(described.maxInstances, ceiling)
    return { ...described, minInstances: Math.min(1, maxInstances), maxInstances }
  }
  const figures = { healthy: service.healthyCount, outstanding: service.usage().outstanding }
  const spec = service.hasFailingStarts ? limitFailingStarts(described, figures) : described
  const least = mayBeZero(service, clocks)
    ? 0
    : Math.max(1, spec.minInstances, isStale ? 0 : service.needs.scheduledInstances)
  const held = clocks.nowMs() < service.needs.hold.untilMs ? service.needs.hold.size : 0
  const left = floor === 0 && held === 0 ? countLeftAfterExit(service, clocks) : undefined
  if (left !== undefined) return { ...spec, minInstances: 0, maxInstances: Math.min(spec.maxInstances, left) }
  // A draining host waits until all its instances are replaced, so start all replacements at once.
  const rate = service.isAnyEvacuating ? { expiredInstanceRestartRate: 1 } : {}
  return { ...spec, ...rate, minInstances: Math.min(spec.maxInstances, Math.max(least, floor, held)) }
}

function mayBeZero(service: ManagedService, clocks: Clocks): boolean {
  const { scaler, needs } = service
  if (needs.hasAlwaysOnToken || (scaler.isChosen && !scaler.choice.scalesToZero)) return false
  if (service.loads.outstanding > 0 || clocks.nowMs() < needs.expectsRequestUntilMs) return false
  // A service that has no instances, or is removing all of them, may stay at zero. The checks below only prevent the
  // removal of a last instance; they must not start one.
  if (service.requested <= service.pendingRemovals || service.standby !== undefined) return true
  // Let a start continue after its client disconnects. Otherwise a slow or failing service would never become healthy.
  return service.healthyCount > 0 && mayLoseLast(service, clocks)
}

function mayLoseLast({ scaler, needs, staleness }: ManagedService, clocks: Clocks): boolean {
  const { scalesToZero, keepsOneUntilMs } = scaler.choice
  return scalesToZero && !needs.hasAlwaysOnToken && staleness === undefined && clocks.wallMs() >= keepsOneUntilMs
}

/**
 * An idle instance that exits with code 0 has stopped itself. If the service may scale to zero, nothing replaces it until
 * the next request. Returns how many instances remain from before that exit, or undefined if there was none.
 */
function countLeftAfterExit(service: ManagedService, clocks: Clocks): number | undefined {
  const isAskedFor = service.loads.outstanding > 0 || clocks.nowMs() < service.needs.expectsRequestUntilMs
  if (isAskedFor || !mayLoseLast(service, clocks)) return undefined
  let exitedAtMs = Number.POSITIVE_INFINITY
  for (const { state, endCause, endedAtMs } of service.instances.values()) {
    const isOwnExit = state === 'killed' && endCause?.kind === 'exit' && endedAtMs !== null
    if (isOwnExit && endedAtMs > service.lastModifiedMs) exitedAtMs = Math.min(exitedAtMs, endedAtMs)
  }
  if (exitedAtMs === Number.POSITIVE_INFINITY) return undefined
  return service.staying().filter(({ startedAtMs }) => startedAtMs < exitedAtMs).length
}

const NEVER = Number.POSITIVE_INFINITY
const tally: Record<string, number> = {}
process.on('exit', () => appendFileSync(process.env['FORMER_RULES_LOG'] ?? '/dev/stderr', `${JSON.stringify(tally)}\n`))

/** The questions that the new code has asked in this decision, with their answers. */
export const asked: { lock?: [to: number, answer: number]; share?: [to: number, answer: number]; standby?: boolean } =
  {}

function ceilingOf(state: LeaderState, service: ManagedService, nowMs: Millis): number | undefined {
  const { superseded, hold, expectsRequestUntilMs } = service.needs
  const { outstanding } = service.usage()
  const isAskedFor = outstanding > 0 || nowMs < expectsRequestUntilMs
  const isStopping = service.requested <= service.pendingRemovals
  if (superseded === undefined) {
    const isTakingOver = [...service.successions.values()].some(({ isPending }) => isPending)
    return isStopping && nowMs < state.settledAtMs && !isAskedFor && !isTakingOver ? 0 : undefined
  }
  if (service.isWithdrawn) return undefined
  if ((isStopping || service.standby !== undefined) && !isAskedFor) return 0
  return limitSuperseded({
    outstanding,
    concurrencyLevel: service.definition.effective['concurrency-level'],
    keepsSizeUntilMs: Math.max(superseded.quietAtMs, hold.untilMs, expectsRequestUntilMs),
    keepsOneUntilMs: superseded.fallbackEndsAtMs,
    isOutlived: superseded.isOutlived,
    nowMs,
  }).instancesMax
}

function keepLast(state: LeaderState, service: ManagedService, from: number, isBusy: boolean, nowMs: Millis): number {
  const { definition, staleness, lastModifiedMs, loads } = service
  const endMs = staleness
    ? (staleness.sinceMs ?? lastModifiedMs) + staleness.keepMs + state.settings.drainTimeoutMs
    : NEVER
  if (nowMs >= endMs || !service.staying().some(({ healthyAtMs }) => healthyAtMs !== null)) return 0
  const warmSecs = staleness === undefined ? definition.effective['keep-warm-secs'] : undefined
  const secs = service.isWithdrawn ? undefined : sessionIdleSecsOf(definition.effective)
  const usedAtMs = service.staying().some(one => loads.hasSessionRequests(one.instanceId)) ? nowMs : lastModifiedMs
  const isTimed = nowMs < Math.max(lastModifiedMs + (warmSecs ?? -NEVER) * 1_000, usedAtMs + (secs ?? -NEVER) * 1_000)
  if (!isTimed && !isBusy) return 0
  const expired = service.expired(nowMs, state.settings.suspectAfterFailures).ids
  const fresh = service.staying().filter(({ instanceId }) => !expired.has(instanceId))
  if (expired.size === 0 || fresh.some(({ state }) => state === 'healthy')) return 1
  if (staleness !== undefined || !isTimed) return 0
  return from > 1 && fresh.length === 0 ? 1 : 2
}

/** Compares the policy's range at once, and returns the comparison of everything that follows the policy. */
export function compareWithFormer(
  state: LeaderState,
  service: ManagedService,
  bounds: readonly Bound[],
  nowMs: Millis,
): (wish: ScaleDecision, resolution: Resolution) => void {
  const count = (name: string): void => void (tally[name] = (tally[name] ?? 0) + 1)
  const same = (what: string, former: unknown, present: unknown): void => {
    if (former !== present) count(`DIFFERS ${what} ${former} -> ${present} [${bounds.map(({ rule }) => rule)}]`)
  }
  const spec = scaleSpecFor(service, service.needs.takeoverSize, ceilingOf(state, service, nowMs), state.clock)
  const range = rangeForPolicy(bounds)
  const wasOnStandby = service.standby !== undefined
  const from = service.requested - service.pendingRemovals
  if (!service.hasOnlyDeletedTokens) {
    same('range', `${spec.minInstances}..${spec.maxInstances}`, `${range.minInstances}..${range.maxInstances}`)
    if (service.isAnyEvacuating) same('rate', spec.expiredInstanceRestartRate, 1)
  }
  return (wish: ScaleDecision, { decision, winner }: Resolution): void => {
    count('decisions')
    count(`won by ${winner?.rule ?? 'the policy'}`)
    if (service.hasOnlyDeletedTokens || wasOnStandby) return same('unchanged count', from, decision.scaleTo)
    const isBusy = bounds.some(({ rule }) => rule === 'busy-check')
    let to = wish.scaleTo > 0 || wish.amount === 0 ? wish.scaleTo : keepLast(state, service, from, isBusy, nowMs)
    to = Math.min(to, service.scaler.instanceLimit)
    same('question to the lock', to, asked.lock?.[0])
    to = asked.lock?.[1] ?? to
    same('claim', to, asked.share?.[0])
    to = asked.share?.[1] ?? to
    const isSettled = nowMs >= state.settledAtMs
    same('offer of standby', to === 0 && from === 1 && isSettled, asked.standby)
    if (service.standby !== undefined || (to < from && !isSettled)) to = from
    same('count', to, decision.scaleTo)
  }
}
