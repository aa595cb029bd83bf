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

/** The requests of one route now, and what has happened to them since the last decision, summed over all routers. */
export interface RouteWork {
  /** The name is users' data, and must not reach logs, metrics or gossip. */
  readonly route: string
  /**
   * The requests at instances until the end of their response, also after the client has left. Upgraded connections
   * and asynchronous work count only until their head.
   */
  readonly inFlight: number
  /** The requests in routers, which wait for the limit of their route or for a slot. */
  readonly waiting: number
  /** The integral of `inFlight` over time. */
  readonly inFlightSeconds: number
  readonly arrivals: number
  /**
   * The responses that ended with a status below 500 other than 429, even if the client had left. An event stream counts
   * at the first byte of its body, and an upgrade or asynchronous work at its head.
   */
  readonly answers: number
  /**
   * The sum of `Math.log(latency + 0.01)` over the answers. A latency is in seconds from the grant of the slot or the
   * end of the upload, less four times the lag of the router's event loop.
   */
  readonly logSeconds: number
  /** The least such latency, or `Infinity` without answers. */
  readonly quickestSeconds: number
  /** The other statuses from 500, time-outs and broken responses, if they took at least a second. */
  readonly failures: number
  /** The clients that left while an instance had their request, after 0.5 to 15 s in all and before any byte of the body. */
  readonly dropped: number
  /** The clients that left while they waited in the router. */
  readonly left: number
  /** The responses with 429 or 503, or with gRPC's UNAVAILABLE or RESOURCE_EXHAUSTED. */
  readonly refusals: number
  /** The requests that got a slot. */
  readonly sends: number
  /** The sum over `sends` of the requests that the same router already had in flight at that instance. */
  readonly crowdAtSends: number
  /** The same sum over the requests that were then refused. */
  readonly crowdAtRefusals: number
}

/** The state of one service at a decision, and its work since the last one. */
export interface Observation {
  readonly seconds: number
  readonly work: Work
  /** The routes that have requests or news. Routers sort requests only with `auto-tune`, and only under pressure. */
  readonly routes?: readonly RouteWork[]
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
