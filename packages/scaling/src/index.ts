/**
 * How many instances a service needs, which of them may go, and when a service as a whole may.
 *
 * Every function takes a snapshot and answers with a decision *and its reason*; none of them acts, waits or remembers.
 * The leader calls them in this order:
 *
 * 1. `decideExpired` says which instances are to be replaced;
 * 2. one of the `POLICIES` says how many should be requested;
 * 3. `applyLimits` says which step towards that may be taken now;
 * 4. `chooseVictims` names the instances to stop, which the leader then takes away from all routers *before* it stops
 *    them (`SlotLedger.isReleased` in `@waiter/slots`).
 *
 * `decideDeploymentError` says that a service cannot start, `explainStart` why an instance does not, `describeProgress`
 * and `describeFailingStarts` what is known meanwhile; `decideIdle` and `decideBroken` say when a service is deleted.
 * Whatever depends on time answers with the next moment at which its answer can change, so no caller has to poll.
 *
 * Rules are numbered in SPEC.md.
 */
export {
  type ApplyLimitsInput,
  applyLimits,
  DEFAULT_SCALE_LIMITS,
  type ScaleAction,
  type ScaleLimits,
} from './apply-limits.ts'
export {
  type ChooseVictimsInput,
  chooseSurplus,
  chooseVictims,
  LINGERING_REQUEST_MS,
  type VictimCandidate,
} from './choose-victims.ts'
export { type DecideBusyInput, decideBusy } from './decide-busy.ts'
export {
  type DecideExpiredInput,
  decideExpired,
  type ExpiredInstance,
  type ExpiredInstances,
  type ExpiryReason,
} from './decide-expired.ts'
export {
  type BrokenServiceConfig,
  DEFAULT_BROKEN_SERVICE,
  type DecideBrokenInput,
  type DecideIdleInput,
  decideBroken,
  decideIdle,
  type GarbageVerdict,
  type ServiceUsage,
} from './decide-garbage.ts'
export {
  DEFAULT_DEPLOYMENT_ERROR,
  type DecideDeploymentErrorInput,
  type DeploymentError,
  type DeploymentErrorCode,
  type DeploymentErrorConfig,
  decideDeploymentError,
  decideInstability,
  type FailureFacts,
} from './deployment-error.ts'
export { explainStart, type StartCause } from './explain-start.ts'
export { type Contender, FULL_PLATFORM_TIMES, FullPlatform } from './full-platform.ts'
export type { InstanceFacts } from './instance-facts.ts'
export { tellingLineOf } from './last-output.ts'
export { limitFailingStarts } from './limit-failing-starts.ts'
export { adaptivePolicy, DEFAULT_PRICE, DEFAULT_WEAR } from './policies/adaptive.ts'
export { DEFAULT_KPA, kpaPolicy } from './policies/kpa.ts'
export { POLICIES, type PolicyName } from './policies/policies.ts'
export { EXPIRED_UNHEALTHY_MAX } from './policies/replacements.ts'
export { decideScale, waiterPolicy } from './policies/waiter.ts'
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
export {
  type DescribeProgressInput,
  type DescribeRecentFailureInput,
  type DescribeFailingStartsInput,
  describeProgress,
  describeRecentFailure,
  describeFailingStarts,
  type StartNews,
} from './start-progress.ts'
export { type StatusFacts, type StatusLabel, statusLabel } from './status-label.ts'
export {
  computeSuccessorSize,
  DEFAULT_TAKEOVER,
  decideTakeover,
  type SuccessorSizeInput,
  type TakeoverConfig,
  type TakeoverDecision,
  type TakeoverInput,
} from './takeover.ts'
export { Budget, type CapacityConfig, type Claim, type Quota, quotaOf, shareCapacity } from './share-capacity.ts'
