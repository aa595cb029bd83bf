import type { Passage } from '../workers/timeline.ts'

/** This is added to each latency, so that the jitter of very quick requests does not look like a queue. */
export const LATENCY_OFFSET_SECONDS = 0.01
/** An answer is _instant_ if it takes less than this. */
export const INSTANT_SECONDS = 0.03

/** The requests of one route now, and what has happened to them since the last decision, summed over all routers. */
export interface RouteWork {
  /** The name is users' data, and must not reach logs, metrics or gossip. */
  readonly route: string
  /**
   * The requests at instances until the end of their response, also after the client has left. Upgraded connections
   * and asynchronous work count only until their head.
   */
  readonly inFlight: number
  /** Those of them that are event streams and have had their answer. */
  readonly streams: number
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
   * The sum of `Math.log(latency + LATENCY_OFFSET_SECONDS)` over the answers. A latency is in seconds from the grant of the slot or the
   * end of the upload, less four times the lag of the router's event loop.
   */
  readonly logSeconds: number
  /** The least such latency, or `Infinity` without answers. */
  readonly quickestSeconds: number
  /** The instant ones among the answers, their part of `logSeconds`, and the least latency of the other answers. */
  readonly instants: number
  readonly instantLogSeconds: number
  readonly quickestOtherSeconds: number
  /**
   * The clients that left after an instance had had their request for 0.5 to 15 s, and before any byte of the body. Those
   * that had outlasted most other clients in the router's queue do not count.
   */
  readonly dropped: number
  /** The other clients that left before any byte of the body, mostly while they waited in the router. */
  readonly left: number
  /** The responses with 429 or 503, or with gRPC's UNAVAILABLE or RESOURCE_EXHAUSTED. */
  readonly refusals: number
  /** The requests that got a slot. */
  readonly sends: number
  /** The sum over the refused requests of the requests that the same router already had in flight at their instance. */
  readonly crowdAtRefusals: number
  /** The requests that are left out of `crowdAtRefusals`, because they were refused too. */
  readonly refusedBeside: number
}

/** The state of one service at a decision, and its work since the last one. */
export interface Observation {
  readonly seconds: number
  /** The time of day, which only explanations need. */
  readonly wallMs?: number
  /** The routes that have requests or news. Routers sort requests only with `auto-tune`, and only under pressure. */
  readonly routes: readonly RouteWork[]
  /** Some of the requests that have ended, with what they found at their instances. */
  readonly passages?: readonly Passage[]
  /** All requests in routers and at instances, including those that no route counts, such as WebSockets. */
  readonly outstanding: number
  readonly waiting: number
  /** The most requests that one instance has. */
  readonly fullest: number
  /** For how long the health check that the leader has sent to the fullest instance has been waiting, or 0. */
  readonly probeSeconds: number
  readonly healthy: number
  readonly requested: number
  /** The requested instances whose start has not begun although there is room, as when hosts have no free core. */
  readonly held: number
  /** The cores of all hosts while the healthy instances fill them, and otherwise 0. */
  readonly filledCores: number
  readonly concurrencyLevel: number
  /** The requests that one instance works on at once, if the service's command or environment says so. */
  readonly statedWorkers?: number | undefined
  /** True if no instance has started under this leader, so that those which run have served under an earlier one. */
  readonly isInherited?: boolean
  /** True if what the instances have shown since the cold start comes from a warm-up (`WarmUp.isUnderWay`). */
  readonly isWarmingUp?: boolean
  /** True if an instance has been killed for its memory since the last decision. */
  readonly wasOutOfMemory?: boolean
  /** True if requests belong to sessions, which can use only their own instance. No request is then held back. */
  readonly hasSessions?: boolean
  /** True if Waiter may choose how many requests are in flight, as `auto-tune` asks. */
  readonly isTuned: boolean
}

/** Together, these routes may have so many requests in flight. */
export interface RouteLimit {
  readonly routes: readonly string[]
  readonly inFlight: number
  /** True if the limit has evidence of a queue. One without may be rounded up, so that no router must wait for its part. */
  readonly isExact: boolean
}
