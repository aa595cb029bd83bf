import type { Durations, ServiceId } from '@waiter/base'
import type { SharedHealth } from '@waiter/store'

export type StartReason = 'first' | 'scale-up' | 'replacement'
export type FailureReason = 'memory' | 'start-timeout' | 'start-failed' | 'exited' | 'other'

/** The instance starts and failures of one service under the current leader. */
export interface InstanceCounts {
  readonly serviceId: ServiceId
  /** The tokens that lead to the service. */
  readonly tokens?: readonly string[]
  readonly starts: Record<StartReason, number>
  readonly failures: Partial<Record<FailureReason, number>>
  readonly startTimes: Durations
  /** True if requests wait, and more instances would not help. */
  readonly isAtBottleneck?: boolean
  /** Absent unless the service has been on standby. */
  readonly standby?: StandbyCounts
}

export interface StandbyCounts {
  /** The memory of the instance that is on standby, or 0 if none is. */
  readonly memMb: number
  readonly seconds: number
  /** How often an instance was needed and came from standby. */
  readonly savedStarts: number
}

/** The metrics of a control process. The routers of its node export them to Prometheus. */
export interface ControlMeasures {
  readonly eventLoopDelay: Durations
  readonly diskSyncs: Durations
  /** The age of the oldest disk sync (fsync) that has not finished. */
  readonly diskWaitMs: number
  /** The health of Redis. Absent unless the tokens are stored there. */
  readonly redis?: SharedHealth | undefined
  /** The instance counters of each service. Empty unless this node is the leader. */
  readonly services: readonly InstanceCounts[]
}
