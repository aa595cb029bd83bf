/** What `auto-tune` knows about one service. The package's README explains how the parts work together. */
import type { CapacityFinding } from '@waiter/services'
import { type GrowthLimit, TunedGrowth } from './growth-limit.ts'
import { InstanceTrials } from './instance-trials.ts'
import { Level } from './level.ts'
import { FIRST_LIMIT, Limiter } from './limiter.ts'
import type { Observation, RouteLimit, RouteWork } from './observation.ts'
import { Refusals } from './refusals.ts'
import { RouteHistory, sumOf } from './route-history.ts'
import { HEADROOM, NONE, SLOW } from './tuning.ts'

/** The limit on the routes that are remembered, and the time for which an idle one is. */
export const REMEMBERED_ROUTES_MAX = 128
const IDLE_SECONDS_MAX = 300

const NO_ANSWERS = { answers: 0, logSeconds: 0, quickestSeconds: NONE, dropped: 0, left: 0 }
const NO_SENDS = { sends: 0, refusals: 0, crowdAtSends: 0, crowdAtRefusals: 0 }
const IDLE = { inFlight: 0, waiting: 0, inFlightSeconds: 0, arrivals: 0, ...NO_ANSWERS, ...NO_SENDS }

/** What routers and the scaling policy are told. Infinite numbers leave `concurrency-level` as it is. */
export interface Orders {
  /** The slots of all instances together. */
  readonly slots: number
  /** The slots of one instance with which the policy should plan. */
  readonly level: number
  readonly routeLimit: RouteLimit | undefined
  readonly growthLimit: GrowthLimit | undefined
  /** True while so many clients leave the limited routes that only a new request can be answered in time. */
  readonly isLosingClients: boolean
  /** True while silence is news too, so that the next observation is due soon. */
  readonly isWatching: boolean
}

export class Learner {
  readonly level: Level = new Level()
  readonly #routes = new Map<string, RouteHistory>()
  readonly #refusals = new Refusals()
  readonly #growth = new TunedGrowth()
  #limiter: Limiter | undefined
  #trials: InstanceTrials | undefined
  #now = 0
  /** False until the present instances have been observed, as after a cold start or a change of leader. */
  #isWarm = false
  /** The slots of one instance under the last orders. */
  #slotsEach: number = NONE
  #waiting = 0

  get finding(): CapacityFinding {
    const [limiter, growth] = [this.#limiter, this.#trials?.finding]
    const cause = limiter?.steering?.cause
    const hasCeiling = cause !== undefined && growth?.hasHelped === false && limiter!.limit < cause.inFlight
    const hold = this.#describeHold()
    return {
      ...(growth && { growth }),
      ...(hasCeiling && {
        ceiling: { slots: limiter!.limit, slotsBefore: Math.round(cause.inFlight), answers: cause.throughput },
      }),
      ...(limiter?.isStalled && { isStalled: true }),
      ...(hold && { hold }),
    }
  }

  /** Begins with the level of an earlier version of the service. */
  inherit({ level }: Learner): void {
    if (this.#routes.size > 0 || level.isUnsure) return
    if (level.isRefused) this.level.learnFromRefusals(level.value, this.#now)
    else this.level.learn(level.value, this.#now)
  }

  observe(seen: Observation): Orders {
    const { healthy, waiting } = seen
    this.#now += seen.seconds
    this.#waiting = waiting
    if (healthy === 0) this.#forgetInstances()
    else this.#learn(this.#isWarm ? seen : { ...seen, seconds: 0 })
    const [limiter, trials, { level }] = [this.#limiter, this.#trials, this]
    const [limited, trial] = [limiter?.routes ?? [], trials?.trial]
    const others = Math.max(0, seen.outstanding - sumOf(limited, ({ work }) => work.inFlight + work.waiting))
    const { slots, routeLimit } = this.#limitRequests(seen, others)
    this.#slotsEach = Math.min(seen.concurrencyLevel, slots / Math.max(1, healthy))
    return {
      slots,
      routeLimit,
      // The policy wants the instances of a trial only if the requests seem to fill them.
      level:
        trial === undefined
          ? level.value
          : Math.min(trial.level, Math.max(1, Math.floor(seen.outstanding / trial.plan.to))),
      growthLimit: this.#growth.limit(seen, { level, limiter, trials, others }),
      isLosingClients: limiter?.isStalled === true || (waiting > 0 && limited.some(route => route.isLosing)),
      isWatching: waiting > 0 || limiter !== undefined || this.#refusals.check !== undefined,
    }
  }

  #forgetInstances(): void {
    this.#routes.clear()
    this.#limiter = undefined
    this.#trials = undefined
    this.#refusals.check = undefined
    this.#isWarm = false
  }

  #learn(seen: Observation): void {
    const { healthy, outstanding, waiting, fullest } = seen
    const [{ level }, now] = [this, this.#now]
    const routes = this.#followRoutes(seen)
    const suspects = routes.filter(route => route.isSuspect)
    if (!this.#isWarm)
      this.#limiter = Limiter.forColdStart(
        Math.max(outstanding - waiting, level.value < NONE ? healthy * level.value : 0),
      )
    else if (suspects.length > 0) this.#limiter ??= Limiter.forSuspects(suspects)
    this.#isWarm = true
    const limiter = this.#limiter
    if (limiter !== undefined) {
      this.#trials ??= new InstanceTrials()
      const isDraining = healthy > 1 && fullest > HEADROOM * this.#slotsEach + 1
      if (!this.#trials.trial?.isRunning) limiter.observe(routes, seen, isDraining)
      this.#trials.observe(seen, limiter, level, now)
      if (limiter.isOver) this.#endLimit(limiter, seen)
    }
    const accepted = this.#refusals.observe(seen, Math.min(this.#slotsEach, this.#limiter?.limit ?? NONE), now)
    if (accepted !== undefined) level.learnFromRefusals(accepted, now)
    level.observe(seen, routes, this.#limiter !== undefined && (this.#limiter.isHolding || suspects.length > 0), now)
  }

  #followRoutes({ routes, seconds, outstanding, waiting }: Observation): RouteHistory[] {
    const [known, limiter] = [this.#routes, this.#limiter]
    const news = new Map<string, RouteWork>(routes.map(work => [work.route, work]))
    for (const work of routes) if (!known.has(work.route)) known.set(work.route, new RouteHistory(work))
    for (const [route, history] of known) {
      const isLimited =
        limiter !== undefined && (limiter.isCold || !limiter.isOpening) && limiter.routes.includes(history)
      history.observe(news.get(route) ?? { route, ...IDLE }, seconds, outstanding - waiting, isLimited)
      if (history.idleSeconds > (known.size > REMEMBERED_ROUTES_MAX ? 0 : IDLE_SECONDS_MAX)) known.delete(route)
    }
    return [...known.values()]
  }

  #endLimit({ routes, limit, steering }: Limiter, { healthy, requested, outstanding }: Observation): void {
    const [trial, { level }] = [this.#trials?.trial, this]
    const spread = (limit + outstanding - sumOf(routes, ({ work }) => work.inFlight)) / healthy
    // Other routes may have filled the instances, and then the first test of this level shows it.
    if (trial !== undefined && requested > trial.plan.from && level.value === NONE)
      level.learn(trial.level, this.#now, true)
    // An even spread has ended the queue. With more slots, the oldest instances would get all requests again.
    else if (steering?.isProven && healthy > 1 && spread < level.value && level.value < NONE)
      level.learn(Math.max(spread, level.value / SLOW), this.#now)
    this.#limiter = undefined
    this.#trials = undefined
  }

  /** Slots are exact across routers, so they serve as the limit while no other route has requests. */
  #limitRequests({ healthy }: Observation, others: number): Pick<Orders, 'slots' | 'routeLimit'> {
    const [limiter, trial] = [this.#limiter, this.#trials?.trial]
    const each = Math.min(this.level.slots, this.#refusals.check?.slots ?? NONE)
    const slots = each * Math.max(1, healthy)
    if (healthy === 0) return { slots: each < NONE ? each : FIRST_LIMIT, routeLimit: undefined }
    if (limiter === undefined) return { slots, routeLimit: undefined }
    if (trial?.isRunning) return { slots: trial.slotsFor(healthy, limiter.limit, others), routeLimit: undefined }
    const { routes, limit } = limiter
    const isAlone = routes.length === 0 ? limiter.ageSeconds === 0 : others === 0 && routes.length === this.#routes.size
    if (isAlone || routes.length === 0)
      return { slots: isAlone ? Math.min(slots, limit) : slots, routeLimit: undefined }
    return { slots, routeLimit: { routes: routes.map(({ work }) => work.route), inFlight: limit } }
  }

  #describeHold(): CapacityFinding['hold'] {
    const [limiter, { level }] = [this.#limiter, this]
    const routes = limiter?.routes.filter(({ work }) => work.waiting > 0) ?? []
    if (limiter === undefined || routes.length === 0 || !(limiter.isHolding || this.#trials?.trial?.isRunning))
      return this.#waiting > 0 && this.#isWarm && level.value < NONE
        ? { evidence: level.isRefused ? 'refusals' : 'level', routes: [], atMost: level.value, waiting: this.#waiting }
        : undefined
    routes.sort((a, b) => b.work.waiting - a.work.waiting)
    const cause = limiter.steering?.cause
    return {
      evidence: limiter.isStalled ? 'stall' : limiter.isOpening ? 'opening' : 'queue',
      routes: routes.map(({ work }) => work.route),
      atMost: limiter.limit,
      waiting: sumOf(routes, ({ work }) => work.waiting),
      ...(cause && {
        crowd: {
          inFlight: Math.round(cause.inFlight),
          seconds: cause.latency,
          baseSeconds: cause.latency / cause.slowdown,
        },
      }),
    }
  }
}
