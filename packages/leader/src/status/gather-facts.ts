import type { Clocks, Millis } from '@waiter/base'
import type { LeaderFacts } from '@waiter/protocol'
import { explainStart, type StartCause } from '@waiter/scaling'
import { describeObstacle, isAffinityGuessed } from '@waiter/services'
import { isAutomatic } from '@waiter/services/data'
import type { Fault, Supply } from '@waiter/status/diagnosis'
import type { ManagedService } from '../services/managed-service.ts'
import { isEnded, onLeaderClock, recordOf } from '../services/tracked-instance.ts'

/** A queue that has not been empty for this long is more than a burst. */
const QUEUE_STANDING_MS = 5_000
/** A start is long once it has outlasted the default grace period. */
const START_LONG_MS = 30_000
const LOST_HOSTS_MAX = 5
/** The status names a sick instance for this long after its replacement. */
const SICK_SHOWN_MS = 120_000

/** Collects what only the leader knows about a service's troubles. @param sinceMs the beginning of the last minute */
export function gatherFacts(service: ManagedService, sinceMs: Millis, clocks: Clocks): LeaderFacts {
  const { loads, starts } = service
  const { startingSinceMs } = service.startWatch
  const live = [...service.instances.values()].map(recordOf).filter(record => !isEnded(record))
  const lost = live.filter(({ hostContact }) => hostContact !== undefined)
  const { lockWait } = service.obstacles
  const isStarting = service.healthyCount === 0 && !lockWait?.awaitsJob && !lockWait?.awaitsTask
  const { effective } = service.definition
  const platform = live.find(({ isPlatformDown }) => isPlatformDown)?.extra['platform']
  return {
    overridden: Object.keys(service.appliedOverrides ?? {}),
    failures: service.traffic.failuresSince(sinceMs),
    sessionWaiting: loads.sessionWaiting,
    isQueueStanding: isQueueStanding(service, clocks.nowMs()),
    obstacle: supplyOf(service).obstacle,
    routerLagMs: loads.lag?.findNotableMs(clocks.nowMs()),
    autoTune: describeAutoTune(service),
    capacity: describeCapacity(service),
    hasAffinity: effective.affinity !== undefined,
    ...(effective['single-instance'] && isAutomatic(effective, 'single-instance') && { isSingleGuessed: true }),
    ...(effective.affinity === 'cookie' && isAffinityGuessed(effective) && { awaitsCookies: true }),
    lastRefusal: service.journal.refusals?.supply,
    start: describeStart(service),
    symptom: starts.symptom ?? null,
    ...(starts.cause?.otherPort !== undefined && { otherPort: starts.cause.otherPort }),
    ...(service.obstacles.waitsForCpu && { waitsForCpu: true }),
    startSeconds: service.scaler.lastStartSeconds,
    isStartLong:
      isStarting &&
      service.obstacles.preparation === null &&
      startingSinceMs > 0 &&
      clocks.wallMs() - startingSinceMs >= START_LONG_MS,
    crash: faultOf(starts.crash),
    unhealthy: describeUnhealthy(service),
    sick: describeSick(service, clocks.nowMs()),
    lostHosts: [...new Set(lost.map(({ host }) => host))].slice(0, LOST_HOSTS_MAX),
    lostPlatform: platform ? String(platform) : service.obstacles.lostPlatform,
  }
}

/** The backlog of a cold start is no standing queue until the first instance has had its time. */
function isQueueStanding(service: ManagedService, nowMs: Millis): boolean {
  const { loads, healthyCount } = service
  const sinceMs = nowMs - QUEUE_STANDING_MS
  if (loads.waiting === 0 || loads.waitingSinceMs > sinceMs) return false
  return healthyCount === 0 || service.staying().some(({ healthyAtMs }) => (healthyAtMs ?? nowMs) <= sinceMs)
}

/** Says how many instances serve, and what keeps others from starting. */
export function supplyOf(service: ManagedService): Supply {
  const { starts, obstacles, healthyCount: healthy } = service
  const obstacle =
    starts.problem === null
      ? obstacles.findTrouble(service.lacksInstances, starts)?.fault
      : obstacles.explainProblem(starts.problem, starts.problemKind)
  return { healthy, ...(obstacle && { obstacle }), ...(service.learner?.finding.hold && { isHeld: true }) }
}

/** The deciding rule may change several times a second. So only `explain` has it, and no status that routers follow. */
function describeCapacity({ learner }: ManagedService): LeaderFacts['capacity'] {
  if (learner === undefined) return undefined
  const { rule: _, ...capacity } = learner.finding
  return capacity
}

function describeAutoTune({ scaler, definition }: ManagedService): LeaderFacts['autoTune'] {
  const setting = definition.effective['auto-tune']
  if (scaler.policyName !== 'adaptive' || setting === false) return undefined
  return setting ? 'on' : 'possible'
}

function describeStart({ obstacles: { lockWait, preparation }, loads, starts }: ManagedService): Fault | undefined {
  if (lockWait === null && preparation?.cause === 'release-step' && loads.waiting > 0)
    return { kind: preparation.cause, text: preparation.message }
  if (lockWait === null || loads.waiting === 0) return starts.progress === null ? undefined : faultOf(starts.cause)
  return {
    kind: 'single-instance',
    text: `The token allows only one instance at a time. ${describeObstacle(lockWait)}`,
    advice: lockWait.awaitsTask
      ? 'waiter tasks list shows the task, and waiter tasks stop ends it. A command with --beside leaves the instance running.'
      : 'An instance ends when its requests have, so shorten those, stream-close-secs or termination-grace-period-secs.',
  }
}

function faultOf(cause: Omit<StartCause, 'isCertain'> | undefined): Fault | undefined {
  return cause && { kind: cause.kind, text: cause.text, advice: cause.advice }
}

function describeSick({ sick: { kept, replaced } }: ManagedService, nowMs: Millis): LeaderFacts['sick'] {
  const [waiting] = kept.values()
  if (waiting !== undefined) return { evidence: waiting.evidence, isReplaced: false }
  return replaced && nowMs < replaced.atMs + SICK_SHOWN_MS
    ? { evidence: replaced.evidence, isReplaced: true }
    : undefined
}

function describeUnhealthy(service: ManagedService): LeaderFacts['unhealthy'] {
  const unhealthy = service
    .reachable()
    .filter(({ state, healthyAtMs }) => state === 'unhealthy' && healthyAtMs !== null)
  const cause = unhealthy[0] && explainStart(onLeaderClock(unhealthy[0]), service.definition)
  return cause && { count: unhealthy.length, text: cause.text }
}
