import type { ServiceSummary } from '@waiter/protocol'
import { statusLabel } from '@waiter/scaling'
import { describeObstacle } from '@waiter/services'
import type { ManagedService } from './managed-service.ts'
import { FIRST_START_WAITS } from './service-obstacles.ts'

/** Returns the state and the counts of a service, as routers get them. */
export function summarizeService(service: ManagedService): ServiceSummary {
  const { obstacles, starts, references, successions, healthyWithLingering: healthy } = service
  const staying = service.staying().length
  const scheduled = staying + service.lingering.length
  const { outstanding, total, lastRequestMs } = service.usage()
  // A service that waits for its lock or for standby is starting, although the scheduler has no request for it yet.
  const { wait } = obstacles
  const requested = wait === null ? service.requested : Math.max(1, service.requested)
  const progress = scheduled === 0 && obstacles.waitsForCpu ? FIRST_START_WAITS : starts.progress
  return {
    status: statusLabel({
      hasDeploymentError: starts.problem !== null,
      requested: obstacles.shortage === null ? requested : Math.max(1, requested),
      scheduled,
      healthy,
    }),
    healthy,
    unhealthy: scheduled - healthy,
    requested,
    scalingState: service.lastDecision?.label ?? 'stable',
    problem: starts.problem,
    startTrouble: obstacles.findTrouble(service.lacksInstances, starts)?.text ?? null,
    startProgress: wait === null ? progress : describeObstacle(wait),
    awaitsJob: obstacles.lockWait?.awaitsJob === true,
    ...(healthy === 0 && service.staying().some(({ state }) => state === 'unhealthy') && { isUnresponsive: true }),
    startOutput: starts.output,
    recentFailure: starts.recentFailure,
    startingSinceMs: healthy === 0 ? service.startWatch.startingSinceMs : 0,
    sourceTokens: references.sourceTokens,
    isOnTheFly: references.isOnTheFly,
    isStale: service.staleness !== undefined,
    successions: successions.size === 0 ? [] : [...successions.values()].map(one => one.describe()),
    outstanding,
    total,
    lastRequestMs,
  }
}
