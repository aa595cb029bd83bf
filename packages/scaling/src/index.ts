/**
 * Decides how many instances a service needs, which of them to stop, and when to delete the service.
 *
 * Every function is pure: it takes a snapshot and returns a decision *and its reason*. The leader calls them in this
 * order:
 *
 * 1. `decideExpired` finds the instances that must be replaced.
 * 2. `findBounds` applies the rules for the number of instances, and one of the `POLICIES` chooses a number within them.
 * 3. `resolveBounds` turns that number and all bounds into the decision.
 * 4. `applyLimits` computes the step that may be taken now.
 * 5. `chooseVictims` selects the instances to stop. The leader removes them from all routers *before* it stops them
 * (`SlotLedger.isReleased` in `@waiter/slots`).
 * 6. `decideStay` postpones a stop for sessions and `busy-check`.
 *
 * `decideDeploymentError` detects that a service cannot start, and `explainStart` explains why an instance does not.
 * `describeProgress` and `describeFailingStarts` describe starts in progress. `decideIdle` and `decideBroken` decide
 * when a service is deleted. A function that depends on time also returns when its result can next change, so no caller
 * has to poll.
 *
 * Rules are numbered in SPEC.md.
 */
export { applyLimits, DEFAULT_SCALE_LIMITS, type ScaleLimits } from './apply-limits.ts'
export { type Bound, boundOf, findBounds, findLastInstanceBounds, rankOf } from './bounds/bound.ts'
export { type BoundFacts, isAskedFor, type Superseded } from './bounds/bound-facts.ts'
export { lastingSessionSecsOf } from './bounds/lasting-sessions.ts'
export { countBelow, countFirm, findLongest, rangeForPolicy, resolveBounds } from './bounds/resolve-bounds.ts'
export { describeHeld, LAST_INSTANCE_RULES, POLICY_RULES, type SuppliedRule, TOTAL_RULES } from './bounds/rules.ts'
export { keepLast } from './bounds/terms.ts'
export { chooseSurplus, chooseVictims, LINGERING_REQUEST_MS, type VictimCandidate } from './choose-victims.ts'
export { decideBusy } from './decide-busy.ts'
export { decideExpired, type ExpiredInstance } from './decide-expired.ts'
export { type BrokenServiceConfig, DEFAULT_BROKEN_SERVICE, decideBroken, decideIdle } from './decide-garbage.ts'
export { decideJobWait, type JobWait } from './decide-job-wait.ts'
export { decideOvertaking, type Overtaking } from './decide-overtaking.ts'
export { decideQueueOrder, IN_ORDER, type QueueOrder } from './decide-queue-order.ts'
export {
  BUSY_CHECK_MS,
  type BusyAnswer,
  type BusyFacts,
  type DecideStayInput,
  decideStay,
  permitsStop,
  type Stay,
  type Stop,
  saysBusy,
} from './decide-stay.ts'
export { type DeploymentError, type DeploymentErrorConfig, decideDeploymentError } from './deployment-error.ts'
export { explainStart, type StartCause } from './explain-start.ts'
export { type Contender, FullPlatform } from './full-platform.ts'
export { type InstanceFacts, isOverMemory } from './instance-facts.ts'
export {
  type Experience,
  type Handover,
  isAsGood,
  nextWriteAt,
  type Trouble,
  type UsualRoute,
  WRITE_PAUSE_SECONDS,
} from './learner/handover.ts'
export { LATENCY_OFFSET_SECONDS, type Observation, type RouteLimit, type RouteWork } from './learner/observation.ts'
export { PROBE_PAUSE_SECONDS } from './learner/probe.ts'
export { RESERVE_SECONDS } from './learner/reserve.ts'
export { ServiceLearner, slotsOfInstance } from './learner/service-learner.ts'
export { SLOW_START_SECONDS, SlowStart } from './learner/slow-start.ts'
export { isFittingLevel } from './learner/tuning.ts'
export { adaptivePolicy } from './policies/adaptive.ts'
export { decisionOf } from './policies/decision.ts'
export { kpaPolicy } from './policies/kpa.ts'
export { POLICIES, type PolicyName } from './policies/policies.ts'
export { waiterPolicy } from './policies/waiter.ts'
export { RouterLag } from './router-lag.ts'
export { scaleSpecOf } from './scale-spec.ts'
export type {
  KpaSettings,
  PolicyInput,
  PolicyOutcome,
  ScaleDecision,
  ScaleLabel,
  ScaleSnapshot,
  ScaleSpec,
  ScalingPolicy,
  Traffic,
} from './scaling-policy.ts'
export { Budget, type CapacityConfig, type Claim, quotaOf, type Resources, subtractClaims } from './share-capacity.ts'
export type { Hang } from './sick/fault-series.ts'
export { MemoryReplacements } from './sick/memory-replacements.ts'
export { type SickInstance, SickInstances } from './sick/sick-instances.ts'
export {
  chooseStandbyStops,
  NO_SLEEPS,
  rankStandby,
  recordSleep,
  type SleepHistory,
  STANDBY_CPUS_MAX,
  STANDBY_START_SECONDS_MIN,
  type StandbyCandidate,
} from './standby.ts'
export { describeFailingStarts, describeProgress, describeRecentFailure, type StartNews } from './start-progress.ts'
export { statusLabel } from './status-label.ts'
export { computeSuccessorSize, DEFAULT_TAKEOVER, decideTakeover, type TakeoverConfig } from './takeover.ts'
export { CapacityUsage } from './turns/capacity-usage.ts'
export { ServiceActivity, TURN_TIMES, turnMsOf } from './turns/service-activity.ts'
export { shareInTurns } from './turns/share-in-turns.ts'
export type { TurnClaim } from './turns/turn-claim.ts'
export { type Heads, WarmUp } from './warm-up.ts'
export { RequestTimes, SLOW_REQUEST_SECONDS, type TimedRequest, type Timings } from './workers/request-times.ts'
export { type Passage, Timeline } from './workers/timeline.ts'
