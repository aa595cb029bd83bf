/**
 * Decides how many instances a service should have. A policy is pure, so the simulator and the leader run the same
 * code. It keeps no state itself: the caller stores its `Memory` between decisions.
 */
export interface ScalingPolicy<Memory = unknown> {
  readonly name: string
  decide(input: PolicyInput<Memory>): PolicyOutcome<Memory>
  /** Returns at most 40 numbers to store for the next leader, which passes them back as `restored.learned`. */
  learned?(memory: Memory): readonly number[]
}

export interface PolicyInput<Memory> {
  readonly spec: ScaleSpec
  readonly snapshot: ScaleSnapshot
  /** The memory from the previous decision. Undefined for this leader's first decision about the service. */
  readonly memory: Memory | undefined
  /** The fractional seconds since the previous decision. Undefined for the first decision. */
  readonly elapsedSeconds: number | undefined
  /** The traffic since the last decision. If it is unknown, the policy estimates it from the outstanding requests. */
  readonly traffic?: Traffic | undefined
  /** The mean start time of the instances that have become healthy since the previous decision, if any have. */
  readonly startSeconds?: number | undefined
  /** The time by which a new instance's first answer is slower than later ones, as `WarmUp` has found it. */
  readonly warmUpSeconds?: number | undefined
  /** The state that a previous leader saved. It is used only if `memory` is undefined. */
  readonly restored?: { readonly learned: readonly number[]; readonly idleSeconds: number } | undefined
}

/** The traffic since the previous decision, summed over all routers. */
export interface Traffic {
  /** The integral of outstanding requests over time. */
  readonly requestSeconds: number
  readonly arrivals: number
  /** The number of requests that have ended, with any outcome. */
  readonly answers: number
}

export interface PolicyOutcome<Memory> {
  readonly decision: ScaleDecision
  readonly memory: Memory
  /** The next decision is due after this time, or when an input changes. It may be `Infinity`. */
  readonly nextSeconds: number
}

/** The parameters of a service that matter for scaling. */
export interface ScaleSpec {
  /** The minimum number of instances. For a service that no current token version refers to, it is already set to 1. */
  readonly minInstances: number
  readonly maxInstances: number
  readonly concurrencyLevel: number
  readonly scaleFactor: number
  /**
   * The fraction of the gap between the smoothed target and the ideal instance count that is closed in one second when
   * scaling up, between 0 and 1 (exclusive).
   */
  readonly scaleUpFactor: number
  readonly scaleDownFactor: number
  /** Differences between the target and the requested count that are smaller than this are ignored. */
  readonly jitterThreshold: number
  /** Share of the expired instances for which a replacement is started at a time. */
  readonly expiredInstanceRestartRate: number
  /** `adaptive`: how many instance-seconds it is worth to save one request one second of waiting. */
  readonly price?: number | undefined
  /** For the `adaptive` policy: the cost of a start in addition to its duration, in instance-seconds. */
  readonly wear?: number | undefined
  /** `adaptive`: further instances could not begin soon or may add no answers, so it plans and keeps no credit for them. */
  readonly usefulInstances?: number | undefined
  readonly kpa?: Partial<KpaSettings> | undefined
}

/** The settings of Knative's autoscaler, named after its annotations. */
export interface KpaSettings {
  readonly metric: 'concurrency' | 'rps'
  /** The target value per instance. 0 means the concurrency level, or 200 requests per second. */
  readonly target: number
  readonly targetUtilizationPercentage: number
  readonly windowSecs: number
  readonly panicWindowPercentage: number
  readonly panicThresholdPercentage: number
  readonly maxScaleUpRate: number
  readonly maxScaleDownRate: number
  readonly scaleDownDelaySecs: number
  readonly scaleToZeroRetentionSecs: number
  readonly initialScale: number
  readonly activationScale: number
  readonly aggregation: 'linear' | 'weighted-exponential'
}

/** The current state of a service, from all routers and the scheduler. */
export interface ScaleSnapshot {
  /** Requests in flight or waiting (`O`). */
  readonly outstanding: number
  /** Instances that pass their health checks, expired ones included (`H`). */
  readonly healthy: number
  /** Instances that the scheduler was asked to run (`T`). */
  readonly requested: number
  /** Instances that the scheduler runs or is starting (`K`). */
  readonly scheduled: number
  readonly expiredHealthy: number
  readonly expiredUnhealthy: number
}

export type ScaleLabel = 'scale-up' | 'scale-down' | 'stable'

/** A policy's scaling decision for one service, before step limits are applied. */
export interface ScaleDecision {
  /** The number of instances that the policy would choose without its minimum and maximum. */
  readonly wanted: number
  /** The smoothed target (`g'`), not rounded. */
  readonly target: number
  /** Instances to request. */
  readonly scaleTo: number
  /** `scaleTo` minus the instances requested now. */
  readonly amount: number
  readonly label: ScaleLabel
  /** A sentence that explains the decision. It is formatted lazily by a getter, so `{ ...decision }` omits it. */
  readonly reason: string
}
