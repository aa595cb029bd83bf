import type { ServiceDefinition } from '@waiter/services'
import type { BrokenServiceConfig, CapacityConfig, DeploymentErrorConfig, ScaleLimits } from '@waiter/scaling'

import type { SuccessionSettings } from '../services/succession.ts'

/** What a deployment decides about scaling and lifecycle. */
export interface LeaderSettings {
  /** After a decision the next one for the same service comes no sooner. */
  readonly decisionFloorMs: number
  /** While a service's target still moves, it is looked at this often. */
  readonly decisionIntervalMs: number
  /** A router whose stream broke may still be serving; only after this long it no longer counts. */
  readonly routerDeadAfterMs: number
  /** A removed instance may finish its requests for this long. */
  readonly drainTimeoutMs: number
  /** A new leader stops nothing before this has passed: routers that live must have had time to say so. */
  readonly settleMs: number
  /** From SIGTERM to SIGKILL at least; a service may ask for more (`termination-grace-period-secs`). */
  readonly killGraceMsMin: number
  /** Failures in a row after which an instance is replaced. */
  readonly suspectAfterFailures: number
  readonly deploymentError: DeploymentErrorConfig
  readonly brokenService: BrokenServiceConfig
  readonly limits: ScaleLimits
  /** Absent: the leader starts whatever policies ask for. */
  readonly capacity?: CapacityConfig | undefined
  readonly succession: SuccessionSettings
}

/** How long an instance may take from SIGTERM until it is killed. */
export function killGraceMsOf({ effective }: ServiceDefinition, settings: LeaderSettings): number {
  return Math.max(settings.killGraceMsMin, effective['termination-grace-period-secs'] * 1_000)
}
