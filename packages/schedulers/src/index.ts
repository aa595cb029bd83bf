/**
 * The {@link Scheduler} port, which runs the instances of services, and the schedulers that combine others.
 *
 * A scheduler is the database of instances. It keeps the requested number running, checks health, replaces failed instances,
 * and reports every change. The leader decides how many run. Its orders carry a fence, so a deposed leader cannot act.
 *
 * `fleet/` spreads instances over hosts, and `composite/` over platforms. The platforms are in `@waiter/drivers`, and the test
 * suite that each must pass is `@waiter/testkit/scheduler-contract`.
 */

export { schedulerClock } from './clock.ts'
export {
  dataUnavailable,
  ObstacleError,
  obstacleOf,
  obstacleOfProblem,
  refusedStart,
  type StartError,
  schedulerError,
} from './errors.ts'
export { EventHub } from './event-hub.ts'
export type { HostCapacity } from './fleet/choose-hosts.ts'
export type { DataRecordSource, VolumeRecords } from './fleet/data-placement.ts'
export { FleetScheduler } from './fleet/fleet-scheduler.ts'
export { type ContactLimits, DEFAULT_CONTACT_LIMITS } from './fleet/host-contact.ts'
export type { FleetHost, HostReport } from './fleet/host-follower.ts'
export { type CallInstance, callInstance } from './health/call-instance.ts'
export type { OutputAnswer, OutputChunk, OutputPage, OutputQuery } from './output/output.ts'
export type {
  EngineStatus,
  FailedPlace,
  Fence,
  HostScheduler,
  InstanceRecord,
  InstanceRef,
  InstanceState,
  KillRequest,
  KillResult,
  LogEntry,
  LogPiece,
  LogRange,
  NoRoom,
  OutputSource,
  PlatformResource,
  PlatformStatus,
  Scheduler,
  SchedulerEvent,
  ServiceRecord,
  SilentHost,
} from './scheduler.ts'
export type { StandbyNote, StandbyRecord } from './standby.ts'
export { STOP_GRACE_MS_MIN } from './stop-grace.ts'
export {
  type FollowedBuild,
  type HostTasks,
  noTasks,
  type PlatformBuilds,
  type StepHistory,
  type TaskRunner,
} from './tasks.ts'
export { type ServiceUsage, UsageTotals } from './usage.ts'
