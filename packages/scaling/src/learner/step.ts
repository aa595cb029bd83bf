/** One step of growth. It compares what the old instances gave with what all of them give (rule H9). */
import { answersOf, type Facts, inFlightOf, type Routes, someHave, totalOf } from './facts.ts'
import type { Latency } from './latency.ts'
import { WAITED_SECONDS } from './probe.ts'
import { Rate } from './rate.ts'
import type { RouteHistory } from './route-history.ts'
import type { StepFacts } from './step-rules.ts'
import { sumOf } from './sums.ts'

/** The old instances are measured over about this time. */
const MEAN_SECONDS = 2
/** A start that a bound or a full cluster prevents is waited for this long, and the other starts for the second time after the first. */
const START_SECONDS = { prevented: 1, others: 10 }
/**
 * The verdict is due this long after the instances have doubled, plus the time of a few requests, but at most the last time.
 * It comes sooner under a cut, because the room for new instances may flood a database.
 */
const VERDICT_SECONDS = { usual: 2.5, underCut: 1.5, most: 8 }
/** A trouble comes and goes, so only a calm of this length ends it. */
const CALM_SECONDS = 1
/** Probes count once they have waited for this long in all. */
const PROBED_SECONDS = 0.25
/** The old instances are taken to end this share of the requests, until their flood has gone. */
const FLOOD_SHARE = 0.4

/** The answers of one route in a second: while the new instances started, and at best. */
interface Rates {
  readonly latency: Latency
  readonly mean: Rate
  peak: number
}

type ReadRate = (rates: Rates) => number

const NOW: ReadRate = ({ latency }) => latency.rate.perSecond
const MEAN: ReadRate = ({ mean }) => mean.perSecond
const BEST: ReadRate = ({ mean, peak }) => Math.max(peak, mean.perSecond)

export class Step {
  readonly from: number
  to: number
  routes: Routes = []
  /** The requests at the fullest instance when the step began. */
  readonly crowd: number
  #probedSeconds: number
  #wasOverrun = false
  /** The last state of the old instances. `working` is the most that they have worked on at once. */
  before = { working: 0, inFlight: 0, outstanding: 0, perSecond: 0, slowdown: 1, isSilent: false }
  /** The requests from before the step that are probably still in flight. */
  flood = 0
  readonly #rates = new Map<RouteHistory, Rates>()
  readonly #times: { verdict: number; troubled: number; ready: number }

  constructor(facts: Facts, troubled: Routes, to: number) {
    const { healthy, fullest, probeSeconds, now } = facts
    this.from = healthy
    this.to = to
    this.crowd = fullest
    this.#probedSeconds = probeSeconds
    this.#times = { verdict: now + START_SECONDS.others, troubled: now, ready: now }
    this.#measureOld({ ...facts, requested: to }, troubled)
  }

  /** True if probes have waited inside the old instances. One short wait may come from the CPU time of a start. */
  get hasProbeWaited(): boolean {
    return this.#probedSeconds > PROBED_SECONDS
  }

  /** @param isCut true while a limit cuts a queue, which may add answers by itself */
  observe(facts: Facts, troubled: Routes, isCut: boolean): Omit<StepFacts, 'hadRelief'> {
    const [{ healthy, requested, held, filledCores, now, isLevelKnown }, times] = [facts, this.#times]
    const [isRunning, isTroubled] = [healthy > this.from, troubled.length > 0]
    if (isTroubled) times.troubled = now
    if (filledCores > 0) this.to = Math.min(this.to, requested - held)
    if (isRunning) this.#followNew(facts, isCut)
    else this.#measureOld(facts, troubled)
    const { routes, before, hasProbeWaited } = this
    const [working, count] = [
      this.#workOf(NOW),
      sumOf(this.#rates.values(), rates => NOW(rates) * rates.latency.rateSeconds),
    ]
    return {
      ...{ isRunning, isTroubled, isCut, isLevelKnown, filledCores, hasProbeWaited, before, slowdown: this.#slowdown },
      isLevelFirm: facts.isLevelFirm,
      isShared: facts.sharedWorkers !== undefined,
      wasOverrun: this.#wasOverrun,
      factor: this.to / this.from,
      isDue: now >= times.verdict,
      isCalm: now > times.troubled + CALM_SECONDS,
      wasNeeded: times.troubled >= times.ready && isRunning,
      isSilent: someHave(routes, 'isSilent'),
      outstanding: inFlightOf(routes) + totalOf(routes, 'waiting'),
      gain: working / this.#workOf(MEAN) - 1 / Math.sqrt(count),
      gainOverBest: working / this.#workOf(BEST) - 1 / Math.sqrt(count),
    }
  }

  #measureOld(facts: Facts, troubled: Routes): void {
    const { probeSeconds, evidence, isStarting, seconds, now, requested, healthy } = facts
    const [routes, times] = [[...new Set([...this.routes, ...troubled])], this.#times]
    for (const route of routes) {
      const [known, latency] = [this.#rates.get(route), route.latency.isFirm ? route.latency : route.all]
      const rates = known?.latency === latency ? known : { latency, mean: new Rate(), peak: 0 }
      rates.mean.add(latency.rate.perSecond * seconds, seconds, MEAN_SECONDS)
      rates.peak = Math.max(latency.peakPerSecond, latency.usualRate.perSecond)
      this.#rates.set(route, rates)
    }
    this.routes = routes
    this.#probedSeconds += Number(probeSeconds > WAITED_SECONDS) * seconds
    this.#wasOverrun ||= evidence === 'overrun' && !isStarting
    this.flood = inFlightOf(routes)
    this.before = {
      working: this.#workOf(BEST),
      inFlight: this.flood,
      outstanding: this.flood + totalOf(routes, 'waiting'),
      perSecond: answersOf(routes),
      slowdown: this.#slowdown,
      isSilent: routes.every(({ signs, all }) => signs.isSilent || all.base === undefined),
    }
    times.ready = now
    times.verdict =
      requested > healthy ? now + START_SECONDS.others : Math.min(times.verdict, now + START_SECONDS.prevented)
  }

  #followNew({ healthy, requested, now }: Facts, isCut: boolean): void {
    const [{ routes }, times] = [this, this.#times]
    this.flood = Math.max(0, this.flood - FLOOD_SHARE * (totalOf(routes, 'answers') + totalOf(routes, 'dropped')))
    // No instance can help while a dependency pauses. In a stall before any answer, nothing tells how long a new one needs.
    if (isCut ? routes.every(({ all }) => all.base === undefined) : someHave(routes, 'isSilent'))
      times.verdict = Math.min(
        times.ready + START_SECONDS.others,
        Math.max(times.verdict, now + VERDICT_SECONDS.underCut),
      )
    if (healthy < Math.min(requested, 2 * this.from)) return
    const roundSeconds = Math.max(0, ...routes.map(({ latency }) => latency.rateSeconds))
    const seconds = isCut && !this.hasProbeWaited ? VERDICT_SECONDS.underCut : VERDICT_SECONDS.usual
    times.verdict = Math.min(times.verdict, now + Math.min(VERDICT_SECONDS.most, seconds + roundSeconds))
  }

  /** The base may change meanwhile, so work is computed from the answers each time. */
  #workOf(read: ReadRate): number {
    return sumOf(this.#rates.values(), rates => read(rates) * rates.latency.workSeconds)
  }

  get #slowdown(): number {
    return this.#workOf(rates => NOW(rates) * rates.latency.slowdown) / this.#workOf(NOW)
  }
}
