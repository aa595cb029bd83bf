import { INSTANT_SECONDS, LATENCY_OFFSET_SECONDS, type RouteWork } from '../src/learner/observation.ts'

type Counts = { -readonly [Key in keyof RouteWork]: RouteWork[Key] }

/** Counts the requests of one route of a simulated service between two decisions, as a router does. */
export class RouteCounter {
  readonly route: string
  inFlight = 0
  streams = 0
  waiting = 0
  /** Its `inFlight`, `streams` and `waiting` are filled in when it is taken. */
  counts: Counts

  constructor(route: string) {
    this.route = route
    this.counts = noCounts(route)
  }

  answer(seconds: number): void {
    const { counts } = this
    const logSeconds = Math.log(seconds + LATENCY_OFFSET_SECONDS)
    counts.answers += 1
    counts.logSeconds += logSeconds
    counts.quickestSeconds = Math.min(counts.quickestSeconds, seconds)
    if (seconds < INSTANT_SECONDS) {
      counts.instants += 1
      counts.instantLogSeconds += logSeconds
    } else counts.quickestOtherSeconds = Math.min(counts.quickestOtherSeconds, seconds)
  }

  /** Adds what has happened in another counter. */
  add(work: RouteWork): void {
    const { counts } = this
    counts.inFlightSeconds += work.inFlightSeconds
    counts.arrivals += work.arrivals
    counts.dropped += work.dropped
    counts.left += work.left
    counts.answers += work.answers
    counts.logSeconds += work.logSeconds
    counts.instants += work.instants
    counts.instantLogSeconds += work.instantLogSeconds
    counts.sends += work.sends
    counts.refusals += work.refusals
    counts.crowdAtRefusals += work.crowdAtRefusals
    counts.refusedBeside += work.refusedBeside
    counts.quickestSeconds = Math.min(counts.quickestSeconds, work.quickestSeconds)
    counts.quickestOtherSeconds = Math.min(counts.quickestOtherSeconds, work.quickestOtherSeconds)
  }

  /** Adds the requests that another counter has open. */
  addOpen({ inFlight, streams, waiting }: RouteWork): void {
    this.inFlight += inFlight
    this.streams += streams
    this.waiting += waiting
  }

  take(): RouteWork {
    const { counts } = this
    this.counts = noCounts(this.route)
    counts.inFlight = this.inFlight
    counts.streams = this.streams
    counts.waiting = this.waiting
    return counts
  }
}

function noCounts(route: string): Counts {
  return {
    route,
    inFlight: 0,
    streams: 0,
    waiting: 0,
    inFlightSeconds: 0,
    arrivals: 0,
    dropped: 0,
    left: 0,
    answers: 0,
    logSeconds: 0,
    quickestSeconds: Number.POSITIVE_INFINITY,
    instants: 0,
    instantLogSeconds: 0,
    quickestOtherSeconds: Number.POSITIVE_INFINITY,
    sends: 0,
    refusals: 0,
    crowdAtRefusals: 0,
    refusedBeside: 0,
  }
}
