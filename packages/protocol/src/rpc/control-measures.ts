import type { Durations, ServiceId } from '@waiter/base'
import type { SharedHealth } from '@waiter/store'

export type StartReason = 'first' | 'scale-up' | 'replacement'
export type FailureReason = 'memory' | 'start-timeout' | 'start-failed' | 'exited' | 'other'

/** What happened to the instances of one service under the present leader. */
export interface InstanceCounts {
  readonly serviceId: ServiceId
  readonly starts: Record<StartReason, number>
  readonly failures: Partial<Record<FailureReason, number>>
  readonly startTimes: Durations
}

/** What a control process has measured. The routers of its node show it to Prometheus. */
export interface ControlMeasures {
  readonly eventLoopDelay: Durations
  readonly diskSyncs: Durations
  /** The age of the oldest sync that has not finished. */
  readonly diskWaitMs: number
  /** Absent unless the tokens are in Redis. */
  readonly redis?: SharedHealth | undefined
  /** Empty unless this node is the leader. */
  readonly services: readonly InstanceCounts[]
}
