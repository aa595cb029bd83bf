import { INSTANT_SECONDS, LATENCY_OFFSET_SECONDS, type RouteWork } from '../learner/observation.ts'

type Counts = { -readonly [Key in Exclude<keyof RouteWork, 'route' | 'inFlight' | 'streams' | 'waiting'>]: number }

/** Counts the requests of one route of a simulated service between two decisions, as a router does. */
export class RouteCounter {
  readonly route: string
  inFlight = 0
  streams = 0
  waiting = 0
  counts: Counts = noCounts()

  constructor(route: string) {
    this.route = route
  }

  answer(seconds: number): void {
    const [{ counts }, logSeconds] = [this, Math.log(seconds + LATENCY_OFFSET_SECONDS)]
    counts.answers += 1
    counts.logSeconds += logSeconds
    counts.quickestSeconds = Math.min(counts.quickestSeconds, seconds)
    if (seconds < INSTANT_SECONDS) {
      counts.instants += 1
      counts.instantLogSeconds += logSeconds
    } else counts.quickestOtherSeconds = Math.min(counts.quickestOtherSeconds, seconds)
  }

  take(): RouteWork {
    const { route, inFlight, streams, waiting, counts } = this
    this.counts = noCounts()
    return { route, inFlight, streams, waiting, ...counts }
  }
}

function noCounts(): Counts {
  const answered = { answers: 0, logSeconds: 0, quickestSeconds: Number.POSITIVE_INFINITY }
  const instant = { instants: 0, instantLogSeconds: 0, quickestOtherSeconds: Number.POSITIVE_INFINITY }
  const sent = { sends: 0, refusals: 0, crowdAtSends: 0, crowdAtRefusals: 0, refusedBeside: 0 }
  return { inFlightSeconds: 0, arrivals: 0, dropped: 0, left: 0, ...answered, ...instant, ...sent }
}
