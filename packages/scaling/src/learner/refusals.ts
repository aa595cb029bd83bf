/** Tells the refusals of a full instance from those of a rate limit, which come at any number in flight (rule H12). */
import { clamp } from '../policies/decision.ts'
import { AcceptedPeak } from './accepted-peak.ts'
import type { Observation, RouteWork } from './observation.ts'
import { Pauses } from './pauses.ts'
import { sumOf } from './sums.ts'
import { FEW, MANY, MEMORY_SECONDS, MOMENT_SECONDS, NONE, SILENCE_SECONDS } from './tuning.ts'

/** A full instance refuses at this share of its highest count or more. The `limited-user` of `healthy` stays below. */
const FULL_SHARE = 0.9
/** Routers have this long to show that fewer slots end the refusals. No instance starts meanwhile, which `refusals` bears. */
const CHECK_SECONDS = 1
/** A quiet service of `faults` has few refusals, so they are remembered long. Those of a past flood must soon fade. */
const MEMORY = { requests: 100, secondsMin: 30, secondsMax: 120, refusals: 50 }
/** Rare refusals must come in more than so many separate seconds. Those of a `limited-user` may all fall into one burst. */
const BURSTS_MIN = 1.4

interface Check {
  readonly beganAt: number
  readonly slots: number
  /** The share of the requests that were refused before. */
  readonly share: number
  /** The requests that waited in routers before. */
  readonly waiting: number
  refusals: number
  sends: number
  /** The observations in which an instance had all those slots in use. */
  filled: number
}

export class Refusals {
  /** True once an instance has refused a request. */
  hasSeenAny = false
  /** Set while fewer slots are being tried. */
  check: Check | undefined
  /** These are sums that fade, over the refusals and over all requests since refusals began. */
  #refused = { count: 0, crowd: 0, fullest: 0 }
  #sent = { count: 0, crowd: 0 }
  /** The same sums for each route. */
  readonly #byRoute = new Map<string, { sends: number; refusals: number }>()
  #bursts = { count: 0, lastAt: -NONE }
  /** The most requests that one instance has lately had, and the most beside which it has accepted another. */
  readonly #peak = new AcceptedPeak()
  readonly #acceptedCrowd = new AcceptedPeak()
  /** These sums fade within a second. They give the mean number of accepted requests at an instance. */
  readonly #busy = { requestSeconds: 0, instanceSeconds: 0 }
  /** Instances may work for clients who have left until shortly after their next answer. */
  #abandonedUntil = 0
  readonly #pauses = new Pauses(MEMORY_SECONDS / 2, 2 * MEMORY_SECONDS)

  /**
   * Returns the requests that one instance accepts, once fewer slots have ended its refusals.
   *
   * @param slots the slots of one instance now
   */
  observe({ routes, seconds, fullest, waiting, healthy }: Observation, slots: number, now: number): number | undefined {
    const [count, sends] = [sumOf(routes, route => route.refusals), sumOf(routes, route => route.sends)]
    const crowdAtSends = sumOf(routes, route => route.crowdAtSends)
    const [held, beside] = [sumOf(routes, route => route.crowdAtRefusals), sumOf(routes, route => route.refusedBeside)]
    const excess = now < this.#abandonedUntil ? 0 : Math.max(0, count - sumOf(routes, route => route.answers))
    const period = { seconds, refusals: count, excess }
    this.#peak.observe(fullest, period, now)
    this.#acceptedCrowd.observe(sends > count ? (crowdAtSends - held) / (sends - count) : 0, period, now)
    // Requests whose refusal is under way are in flight too, in about the share that the refused ones have seen.
    const acceptedShare = beside === 0 ? 1 : held / (held + beside)
    const mean = this.#followMean(acceptedShare * sumOf(routes, route => route.inFlightSeconds), healthy, seconds)
    const peak = this.#peak.value
    this.hasSeenAny ||= count > 0
    if (this.check !== undefined && fullest >= this.check.slots) this.check.filled += 1
    if (routes.some(route => route.dropped > 0)) this.#abandonedUntil = NONE
    else if (routes.some(route => route.answers > 0))
      this.#abandonedUntil = Math.min(this.#abandonedUntil, now + CHECK_SECONDS)
    // Requests whose clients have left may still fill an instance, and no router counts them.
    const isExplained = count > 0 && now < this.#abandonedUntil && fullest < peak - 1 / 2
    if (isExplained) return this.check && this.#review(this.check, { refusals: 0, sends: 0, waiting }, now)
    if (this.check !== undefined && holdsTooMuch(this.check, waiting)) {
      this.check = undefined
      this.#forget()
      // For a while, only frequent refusals begin another check.
      this.#bursts.lastAt = now + 2 * MEMORY_SECONDS
    }
    if (this.check !== undefined) return this.#review(this.check, { refusals: count, sends, waiting }, now)
    if (this.#isRefuted) {
      this.#forget()
      this.#pauses.dueAt = Math.max(this.#pauses.dueAt, now + MEMORY_SECONDS / 2)
    }
    const age = clamp(seconds / MEMORY.secondsMax, seconds / MEMORY.secondsMin, sends / MEMORY.requests)
    const kept = Math.exp(-age - count / MEMORY.refusals)
    const [refused, sent] = [this.#refused, this.#sent]
    // While all slots are in use, the count is the same for every request, and proves nothing.
    if (count > 0 && fullest >= slots) return undefined
    refused.count = kept * refused.count + count
    refused.crowd = kept * refused.crowd + held
    // A router reports a fall of its load sooner than a rise, so `fullest` can be below the mean.
    refused.fullest = kept * refused.fullest + count * Math.max(acceptedShare * fullest, mean)
    const keptSends = refused.count < 1 / 2 ? 0 : kept
    sent.count = keptSends * sent.count + sends
    sent.crowd = keptSends * sent.crowd + crowdAtSends
    const sparesRoutes = this.#followRoutes(routes, keptSends)
    if (count > 0 && now > this.#bursts.lastAt + CHECK_SECONDS)
      this.#bursts = { count: this.#bursts.count + 1, lastAt: now }
    this.#bursts.count *= Math.exp(-age)
    const areEnough = this.#areFrequent(routes.length, now) || this.#bursts.count > BURSTS_MIN
    if (count === 0 || !areEnough || this.#isRefuted || sparesRoutes || now < this.#pauses.dueAt) return undefined
    // Each router counts only its own requests in the crowd.
    const [crowd, atRefusal] = [refused.crowd / refused.count, Math.max(refused.crowd, refused.fullest) / refused.count]
    const atOthers = (sent.crowd - refused.crowd) / Math.max(1, sent.count - refused.count)
    // An instance that refuses most requests is always nearly full. Otherwise a large crowd differs more by chance.
    const margin = Math.max(FULL_SHARE, (1 / 2 - refused.count / sent.count) * Math.sqrt(atRefusal))
    const dependsOnCrowd = crowd > 0 && crowd - atOthers >= (margin * crowd) / atRefusal
    if (dependsOnCrowd && atRefusal >= Math.min(peak - 1, FULL_SHARE * peak))
      this.check = {
        beganAt: now,
        // Even a full instance has a free place at times, so the mean of `fullest` is a little too low.
        slots: Math.max(1, Math.floor(crowd + 0.01), Math.round(refused.fullest / refused.count)),
        // The requests of a backlog may have been sent before the first refusal, and are then missing from `sent`.
        share: Math.min(1, refused.count / sent.count),
        waiting,
        refusals: 0,
        sends: 0,
        filled: 0,
      }
    return undefined
  }

  #followMean(requestSeconds: number, healthy: number, seconds: number): number {
    const [busy, kept] = [this.#busy, Math.exp(-seconds / CHECK_SECONDS)]
    busy.requestSeconds = kept * busy.requestSeconds + requestSeconds
    busy.instanceSeconds = kept * busy.instanceSeconds + Math.max(1, healthy) * seconds
    return busy.instanceSeconds > 0 ? busy.requestSeconds / busy.instanceSeconds : 0
  }

  /** True if an instance has accepted a request beside as many others as it had at its refusals. A full one would not. */
  get #isRefuted(): boolean {
    const { count, crowd, fullest } = this.#refused
    return Math.max(crowd, fullest) < count * (this.#acceptedCrowd.value + 1 / 2)
  }

  /** The backlog of a `limited-user` exceeds its rate limit in one burst. So one route of several must show a second one. */
  #areFrequent(routes: number, now: number): boolean {
    const refusedRoutes = sumOf([...this.#byRoute.values()], ({ refusals }) => Number(refusals >= 1 / 2))
    const areBurstsCounted = now >= this.#bursts.lastAt
    if (routes > 1 && refusedRoutes === 1 && areBurstsCounted) return false
    return this.#refused.count >= 2 * FEW - 1 && this.#refused.count > this.#sent.count / (2 * FEW)
  }

  #forget(): void {
    this.#refused = { count: 0, crowd: 0, fullest: 0 }
    this.#sent = { count: 0, crowd: 0 }
    this.#bursts.count = 0
    this.#byRoute.clear()
  }

  /** Returns true if some routes are spared. A full instance would refuse their requests too. */
  #followRoutes(routes: readonly RouteWork[], kept: number): boolean {
    for (const [route, sums] of this.#byRoute) {
      sums.sends *= kept
      sums.refusals *= kept
      if (sums.sends < 1 / MANY) this.#byRoute.delete(route)
    }
    if (kept === 0) return false
    for (const { route, sends, refusals } of routes) {
      const sums = this.#byRoute.get(route) ?? { sends: 0, refusals: 0 }
      this.#byRoute.set(route, { sends: sums.sends + sends, refusals: sums.refusals + refusals })
    }
    const spared = sumOf([...this.#byRoute.values()], ({ sends, refusals }) => (refusals < 1 / 2 ? sends : 0))
    return (spared * this.#refused.count) / Math.max(1, this.#sent.count - spared) > FEW
  }

  #review(
    check: Check,
    { refusals, sends, waiting }: Pick<Check, 'refusals' | 'sends' | 'waiting'>,
    now: number,
  ): number | undefined {
    if (now < check.beganAt + SILENCE_SECONDS / 2) return undefined
    check.refusals += refusals
    check.sends += sends
    // A check in which hardly any refusal was to be expected proves nothing yet, as in a pause of a dependency.
    const haveEnded = FEW * check.refusals < check.share * check.sends
    const isTelling = check.share * check.sends >= 2 && (check.filled > 1 || !haveEnded)
    // Long requests may hold all slots of an instance that refused most requests, so that none can be sent.
    const isBlocked = check.share > 1 / 2 && check.sends === 0 && now > check.beganAt + MOMENT_SECONDS
    if (!isBlocked && now < check.beganAt + (isTelling ? CHECK_SECONDS : MEMORY_SECONDS)) return undefined
    this.check = undefined
    this.#forget()
    // Slots that were never all in use cannot be what has ended the refusals.
    if (isBlocked || (haveEnded && check.filled > 0)) return check.slots
    // A check with too many slots holds nobody back. While most requests are refused, the next one must not wait.
    if (waiting > 0 || check.share <= 1 / 2) this.#pauses.postpone(now)
    return undefined
  }
}

/**
 * Returns true if a check of rare refusals holds back far more requests than were refused. It would also slow a
 * `limited-user` down, and so end the refusals of a rate limit. A full instance refuses many of these requests, and is checked again.
 */
function holdsTooMuch({ share, sends, waiting: before }: Check, waiting: number): boolean {
  return share < 1 / (2 * FEW) && waiting - before > MANY + FEW * share * sends
}
