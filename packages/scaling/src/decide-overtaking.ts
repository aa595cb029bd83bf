/** Lets new requests overtake in a queue that only grows, because a load balancer may hide that clients have left. */
import type { Millis } from '@waiter/base'
import type { RouteWork } from './learner/observation.ts'
import { sumOf } from './learner/sums.ts'
import { clamp } from './policies/decision.ts'

/** A queue is long if it has more requests than got a slot in about this time. */
const LONG_MS = 3_000
/** Its growth counts once it has been long for the first time, or for the second while instances start or warm up. */
const STANDING_MS = { usual: 5_000, whileStarting: 60_000 }
/** A route counts if its queue has this share of the longest one. Otherwise a busy, healthy route would hide the others. */
const ROUTE_SHARE = 0.25
/** A queue may grow by this share by chance, which must not reorder the rest of a burst. */
const CHANCE_SHARE = 0.1
/** The credit is at most the sends of this time, or so many requests, so that overtaking ends soon after the growth. */
const CREDIT_MAX = { ms: 2_000, requests: 10 }

/** What `decideOvertaking` remembers. */
export interface Overtaking {
  /** True while the newest requests should go first. */
  readonly isOn: boolean
  /** The growth of the queue, less the requests that got a slot while the newest went first. */
  readonly credit: number
  /** The requests that got a slot in about the last `LONG_MS`. */
  readonly sends: number
  readonly longSinceMs: Millis
  /** When `isOn` last held in this long queue. */
  readonly onAtMs?: Millis | undefined
  readonly atMs: Millis
}

export interface OvertakingInput {
  /** The figures of all routers since the last call. */
  readonly routes: readonly Pick<RouteWork, 'waiting' | 'inFlight' | 'streams' | 'arrivals' | 'sends' | 'left'>[]
  readonly healthy: number
  readonly requested: number
  readonly isWarmingUp: boolean
  readonly nowMs: Millis
}

/**
 * Rules Q3 and Q4: for each request by which a long queue grows, one may overtake. An overtaken request then waits no
 * longer than the last of the queue would in order of arrival, so a wrong guess costs patient clients little.
 *
 * @returns undefined while no request waits for a running service
 */
export function decideOvertaking(before: Overtaking | undefined, input: OvertakingInput): Overtaking | undefined {
  const { healthy, requested, isWarmingUp, nowMs } = input
  const longest = input.routes.reduce((most, { waiting }) => Math.max(most, waiting), 0)
  if (longest === 0 || healthy === 0) return undefined
  const routes = input.routes.filter(({ waiting }) => waiting >= ROUTE_SHARE * longest)
  const total = (key: keyof (typeof routes)[number]): number => sumOf(routes, route => route[key])
  const sends = total('sends') + (before === undefined ? 0 : before.sends * Math.exp((before.atMs - nowMs) / LONG_MS))
  const waiting = total('waiting')
  const longSinceMs = before !== undefined && waiting > sends ? before.longSinceMs : nowMs
  // Once requests have overtaken, the learner's trials of further instances must not interrupt that.
  const isStarting = (requested > healthy || isWarmingUp) && before?.onAtMs === undefined
  const standingMs = isStarting ? STANDING_MS.whileStarting : STANDING_MS.usual
  // A queue dips when many requests end together. It has not grown when their clients send the next ones.
  const chance = Math.max(CHANCE_SHARE * waiting, total('inFlight') - total('streams'))
  if (before === undefined || nowMs - longSinceMs < standingMs)
    return { isOn: false, credit: -chance, sends, longSinceMs, atMs: nowMs }

  // Requests that time out or find the queue full count as growth, so a queue at its limits still grows.
  const growth = total('arrivals') - total('sends') - total('left')
  const most = Math.max(CREDIT_MAX.requests, (sends * CREDIT_MAX.ms) / LONG_MS)
  const debtMax = 2 * Math.max(most, chance)
  const credit = clamp(-debtMax, most, before.credit + growth - (before.isOn ? total('sends') : 0))
  const isOn = before.isOn ? credit > 0 : credit >= most / 2
  return { isOn, credit, sends, longSinceMs, onAtMs: isOn ? nowMs : before.onAtMs, atMs: nowMs }
}
