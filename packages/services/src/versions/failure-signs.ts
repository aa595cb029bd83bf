import { bucketBounds, medianBucket } from './latency-histogram.ts'
import { NO_SHARE, percentOf, type Share } from './shares.ts'
import { countSlower, type Sample, type TrafficFigures, type TrafficLog } from './traffic-log.ts'
import type { WithdrawalCode } from './withdrawal-record.ts'

/** The error rate must exceed the predecessor's by both this margin and this factor. */
const ERRORS = { margin: 0.1, factor: 3 }
/** A request is slow if it exceeds the predecessor's median by both this margin and this factor. */
const SLOW = { marginMs: 100, factor: 5 }
/** The same for a request that is still running. The limits are higher, because its outcome is unknown. */
const HANGING = { marginMs: 2_000, factor: 10 }
/** Fewer requests of the predecessor give no median. */
const MEDIAN_SAMPLES_MIN = 20

/** One way in which requests go wrong (rules J2 to J4). */
export interface Sign {
  readonly code: WithdrawalCode
  /** The share of the predecessor, from when it carried the load. */
  readonly usual: Share
  /** The version is warming up until both this time has passed since its takeover, and so many requests have finished. */
  readonly warmUp: { readonly ms: number; readonly requests: number }
  /** Fewer bad requests do not get a version withdrawn. Half as many can raise a doubt. */
  readonly badMin: number
  /** True if the clients of a bad request get no answer. Slow answers are answers. */
  readonly isFailure: boolean
  /** True if the share says how the requests stand now, and not what has happened to them. */
  readonly isPresent?: boolean
  /** Returns the highest rate that is as good as the predecessor's. */
  limitBeside(rate: number): number
  /** Counts the requests of one version since a sample. `unknown` of them are not included, because they have no result. */
  count(log: TrafficLog, side: 'own' | 'other', from: Sample): Share & { readonly unknown: number }
  /** Says what has happened to the bad requests, to follow "50 % of 10 requests". */
  readonly verb: string
}

/** Returns the latency in ms above which a request of the new version is slow, or `Infinity` if none is. */
export function slowAboveMs(usual: TrafficFigures): number {
  return exceedMedian(usual, SLOW)
}

/** @param usual the predecessor's traffic from when it carried the load */
export function listSigns(usual: TrafficFigures, hasSessions: boolean): readonly Sign[] {
  const errors: Sign = {
    code: 'error-rate',
    usual: { bad: usual.failed, of: usual.finished },
    warmUp: { ms: 5_000, requests: 0 },
    badMin: 5,
    isFailure: true,
    limitBeside: rate => Math.min(halfwayToAll(rate), Math.max(rate + ERRORS.margin, rate * ERRORS.factor)),
    count: (log, side, from) => countFinished(log, side, from, 'failed'),
    verb: 'failed',
  }
  const [slowMs, hangingMs] = [slowAboveMs(usual), exceedMedian(usual, HANGING)]
  // Versions with sessions serve different clients, and the duration of a poll or a stream depends on its session.
  if (hasSessions || slowMs === Number.POSITIVE_INFINITY) return [errors]
  const slow: Sign = {
    code: 'latency',
    usual: { bad: countSlower(usual.latencyCounts, slowMs), of: usual.finished },
    warmUp: { ms: 60_000, requests: 200 },
    badMin: 10,
    isFailure: false,
    limitBeside: halfwayToAll,
    count: (log, side, from) => countFinished(log, side, from, 'slow'),
    verb: `took more than ${Math.round(slowMs)} ms`,
  }
  const hanging: Sign = {
    code: 'latency',
    usual: { ...NO_SHARE, of: usual.finished },
    warmUp: { ms: 15_000, requests: 0 },
    // WebSockets and streams look the same, so a few open ones must not count.
    badMin: 50,
    isFailure: true,
    isPresent: true,
    limitBeside: halfwayToAll,
    count: (log, side, from) => {
      // This is a lower bound, because routers report only counts.
      const of = Math.max(0, log.at(log.latest.atMs - hangingMs)[side].begun - from[side].begun)
      return { bad: Math.max(0, of - (log.latest[side].ended - from[side].ended)), of, unknown: 0 }
    },
    verb: `have not ended after ${Math.round(hangingMs)} ms`,
  }
  return [errors, slow, hanging]
}

export function describeShare({ verb }: Sign, share: Share): string {
  return `${percentOf(share)} of ${share.of} requests ${verb}`
}

function countFinished({ latest }: TrafficLog, side: 'own' | 'other', from: Sample, kind: 'failed' | 'slow') {
  const [before, now] = [from[side], latest[side]]
  const good = now.finished - now[kind] - (before.finished - before[kind])
  const others = Math.max(0, now.begun - before.begun - good)
  // Requests from before the period may end badly within it, such as those that an outage has left to time out.
  const bad = Math.max(0, Math.min(now[kind] - before[kind], others))
  return { bad, of: good + bad, unknown: others - bad }
}

/** A limit of several times a high rate would be above 100 %, and never be reached. */
function halfwayToAll(rate: number): number {
  return (1 + rate) / 2
}

function exceedMedian({ finished, latencyCounts }: TrafficFigures, { marginMs, factor }: typeof SLOW): number {
  const bucket = medianBucket(latencyCounts)
  if (bucket === undefined || finished < MEDIAN_SAMPLES_MIN) return Number.POSITIVE_INFINITY
  const { toMs } = bucketBounds(bucket)
  return Math.max(toMs * factor, toMs + marginMs)
}
