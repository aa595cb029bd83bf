import type { BrokenServiceConfig, CapacityConfig, DeploymentErrorConfig, ScaleLimits } from '@waiter/scaling'
import type { ServiceDefinition } from '@waiter/services'

import type { SuccessionSettings } from '../services/succession.ts'

/** The cluster's settings for scaling and service lifecycle. */
export interface LeaderSettings {
  /** The minimum time between two scaling decisions for one service. */
  readonly decisionFloorMs: number
  /** The interval between decisions while a service's target is still changing. */
  readonly decisionIntervalMs: number
  /** A disconnected router may still be serving, so it is declared dead only after this long. */
  readonly routerDeadAfterMs: number
  /** A removed instance may finish its requests for this long. */
  readonly drainTimeoutMs: number
  /** A new leader does not stop any instance for this long, so that live routers have time to report. */
  readonly settleMs: number
  /** The minimum time from SIGTERM to SIGKILL. A service may ask for more with `termination-grace-period-secs`. */
  readonly killGraceMsMin: number
  /** The number of consecutive failures after which an instance is replaced. */
  readonly suspectAfterFailures: number
  readonly deploymentError: DeploymentErrorConfig
  readonly brokenService: BrokenServiceConfig
  readonly limits: ScaleLimits
  /** The cluster's capacity and quotas. If absent, the leader starts as many instances as the policies request. */
  readonly capacity?: CapacityConfig | undefined
  /** The memory that instances on standby may use on each host. If it is absent or 0, idle instances stop. */
  readonly standbyMemMb?: number
  readonly succession: SuccessionSettings
}

/** How long an instance may take from SIGTERM until it is killed. */
export function killGraceMsOf({ effective }: ServiceDefinition, settings: LeaderSettings): number {
  return Math.max(settings.killGraceMsMin, effective['termination-grace-period-secs'] * 1_000)
}
