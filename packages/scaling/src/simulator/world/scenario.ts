/** Describes one service and its visitors. The simulator and the live benchmark `no-tuning` run the same scenarios. */
export interface Scenario {
  readonly name: string
  readonly application: Application
  readonly dependency?: Dependency
  /** The periods of the load, one after the other. The service has no instance when the first begins. */
  readonly load: readonly Period[]
  /** A client leaves after this time. An answer is timely if it arrives before that. */
  readonly patienceSeconds: number
  /** How often a client that has left sends its request again. */
  readonly retries?: number
}

/** A request first computes, then waits, and then queries the dependency. It holds a worker for all of that. */
export interface Application {
  /** How many requests an instance works on at once. The others wait inside it. The default is no limit. */
  readonly workers?: number
  /** An instance computes on one core at a time, or on one for each of its `workers`. */
  readonly cpuSeconds?: number
  readonly waitSeconds?: number
  /** The standard deviation of the logarithm of a request's size. The default is 0. */
  readonly spread?: number
  /** A start first computes, and then waits. */
  readonly startCpuSeconds: number
  readonly startWaitSeconds?: number
  /** An instance's first requests take `factor` times as long to compute and to wait. */
  readonly warmUp?: { readonly requests: number; readonly factor: number }
  /** At this time, the oldest instance begins to fail or to hang on every request. Its health check still passes. */
  readonly sickness?: { readonly atSeconds: number; readonly kind: 'fails' | 'hangs' }
}

/** Something that all instances share, such as a database. */
export interface Dependency {
  readonly querySeconds: number
  /** How many queries run at full speed. Further ones share that capacity. The default is no limit. */
  readonly parallel?: number
  /** With `n` queries beyond `parallel`, the capacity is divided by 1 + `n` · `loss`. */
  readonly loss?: number
}

export interface Period {
  readonly seconds: number
  /** Requests arrive at random, at this mean rate per second. */
  readonly rate: number
  /** This many further requests arrive at once when the period begins. */
  readonly burst?: number
  /** The speed of the dependency in this period: 0 is a stall, and the default is 1. */
  readonly dependencySpeed?: number
}
