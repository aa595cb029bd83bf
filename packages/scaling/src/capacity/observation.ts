/** What has happened at the instances of one service since the last decision, summed over all routers. */
export interface Work {
  readonly arrivals: number
  /** The responses with a status below 500, even those whose client has left. A stream counts when it begins. */
  readonly answers: number
  /** The sum of the times that instances took for those answers, and the sum of their squares. */
  readonly answerSeconds: number
  readonly answerSquares: number
  /** The sum of the routers' own delays at those answers. They are part of `answerSeconds`. */
  readonly lagSeconds?: number
  /** The requests whose client left, and those of them that were pending then. */
  readonly left: number
  readonly dropped: number
  /** The integral of `pending` over time. */
  readonly pendingSeconds: number
}

/** The state of one service at a decision, and its work since the last one. */
export interface Observation {
  readonly seconds: number
  readonly work: Work
  /** The requests that an instance has and has not answered yet. */
  readonly pending: number
  /** The requests that keep a slot after their answer has begun, such as WebSockets. */
  readonly streams: number
  readonly waiting: number
  readonly healthy: number
  readonly requested: number
  /** Set while the healthy instances fill the cores of all hosts. `begun` also counts those that are starting. */
  readonly fullCpu?: { readonly cores: number; readonly begun: number } | undefined
  /** The requested instances whose start has not begun although there is room, as when hosts have no free core. */
  readonly held?: number
  readonly concurrencyLevel: number
  /** True if `load-balancing` spreads the requests. By default, they fill the oldest instance first. */
  readonly isBalanced?: boolean
  /** `ceiling` limits the requests at instances. `level` also starts instances for the rest, as `auto-tune` asks. */
  readonly control: 'instances' | 'ceiling' | 'level'
}
