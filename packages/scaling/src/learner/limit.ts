/** Keeps the state of one limit on routes, and applies `LIMIT_RULES` to it. */
import {
  type Evidence,
  type Facts,
  inFlightOf,
  isQueue,
  isUnanswered,
  longestDelayOf,
  type Routes,
  totalOf,
} from './facts.ts'
import type { Trouble } from './handover.ts'
import {
  findFirstLimit,
  HEADROOM,
  isPiling,
  LIMIT_RULES,
  type LimitFacts,
  type LimitRule,
  type Phase,
} from './limit-rules.ts'
import type { RouteHistory } from './route-history.ts'
import { Sample } from './sample.ts'
import { Steering } from './steering.ts'
import { sumOf } from './sums.ts'
import { NONE } from './tuning.ts'

const FIRST_RULE = {
  name: 'no-more-work',
  reason: 'Requests may be queueing behind the router, so the instances get few further ones while others start.',
}
const REOPENED = {
  name: 'more-work',
  reason: 'Further instances have given further answers, so the limit rises again.',
}
const RESUMED = { name: 'resumed', reason: 'An earlier leader or version had set this limit.' }
/** A limit ends when it has had no reason for this long. */
const NEEDLESS_SECONDS = { opening: 1, steering: 10, stalled: 10 }
/** The answers to requests from before a change are waited for at most this long. */
const DRAIN_SECONDS_MAX = 5
const SILENT_SECONDS_MAX = 0.25
/** An answer counts as relief below the first time or twice the base, up to the second. It fades in the third. */
const RELIEF_SECONDS = { least: 0.5, most: 20, fading: 3 }
/** A route leaves a shared limit if it is at most this slow, and another waits so many times as long, and at least this time. */
const WELL = { slowdown: 1.3, factor: 4, seconds: 0.15 }

export class Limit {
  phase: Phase = 'opening'
  routes: Routes
  value: number
  /** The rule that has last set the value. */
  rule: Pick<LimitRule, 'name' | 'reason'> = FIRST_RULE
  steering: Steering | undefined
  isHolding = false
  hasQueued = false
  readonly #evidence: Evidence | undefined
  #valueBefore: number = NONE
  #hasHeld = false
  #sample = new Sample()
  #workBefore: number | undefined
  #sinceDrop = new Sample()
  #relief = 0
  #seconds = { inPhase: 0, unchanged: 0, needless: 0 }
  /** False while the answers still belong to requests that were sent under an earlier limit. */
  #isFresh = true

  constructor(routes: Routes, evidence: Evidence | undefined) {
    this.routes = routes
    this.value = findFirstLimit(routes, evidence)
    this.#evidence = evidence
    this.#workBefore = sumOf(routes, ({ latency }) => latency.rate.perSecond * latency.baseSeconds) || undefined
  }

  /** Goes on where an earlier leader or version has stopped. */
  static resume({ limit, isStalled, hasQueued }: Trouble, routes: Routes): Limit {
    const resumed = new Limit(routes, undefined)
    resumed.hasQueued = hasQueued
    resumed.rule = RESUMED
    resumed.#enter(isStalled ? 'stalled' : 'opening', hasQueued ? limit : Math.max(limit, resumed.value))
    return resumed
  }

  get isOver(): boolean {
    return this.#seconds.needless > NEEDLESS_SECONDS[this.phase]
  }

  get trouble(): Trouble {
    const { value, phase, hasQueued, routes } = this
    const limit = Math.max(1, Math.round(value))
    return { limit, isStalled: phase === 'stalled', hasQueued, routes: routes.map(route => route.usual) }
  }

  /** @param permits the limit that routers obey, which other rules may have raised */
  observe(facts: Facts, permits: number, isGrowing: boolean): void {
    this.#chooseRoutes(facts)
    this.#count(facts, permits)
    const sample = this.#takeSample(facts.seconds, permits)
    const { routes, value, isHolding, hasQueued } = this
    const state: LimitFacts = {
      ...{ routes, value, isHolding, hasQueued, isGrowing, sample },
      areWorkersComing: facts.doWorkersAddUp && facts.requested > facts.healthy,
      filledCores: facts.filledCores,
      hasProbeWaited: facts.hasProbeWaited,
      isStarting: facts.isStarting,
      isLevelFirm: facts.isLevelFirm,
      sharedWorkers: facts.sharedWorkers,
      evidence: this.#evidence,
      valueBefore: this.#valueBefore,
      hasHeld: this.#hasHeld,
      phaseSeconds: this.#seconds.inPhase,
      quietSeconds: Number(this.#isFresh) * Math.min(this.#seconds.unchanged, this.#sinceDrop.seconds),
      sinceDrop: this.#sinceDrop,
      relief: this.#relief,
      hasAnswers: this.#sample.answers > 0,
      workBefore: this.#workBefore,
      advice: sample && this.steering?.judge(sample, routes, permits > value + 1 ? permits : 0),
    }
    this.#workBefore = sample?.work ?? this.#workBefore
    this.#hasHeld ||= isHolding && sample !== undefined
    for (const rule of LIMIT_RULES) {
      const next = rule.from.includes(this.phase) ? rule.find(state) : undefined
      if (next === undefined) continue
      this.#apply(rule, next, sample)
      return
    }
  }

  /** Lets the limit rise again, because further instances have given further answers. */
  reopen(): void {
    this.rule = REOPENED
    this.#enter('opening', Math.max(this.value, inFlightOf(this.routes)))
  }

  #enter(phase: Phase, value: number): void {
    this.phase = phase
    this.hasQueued ||= phase !== 'opening'
    this.steering = undefined
    this.#workBefore = undefined
    this.#relief = 0
    this.#seconds.inPhase = 0
    this.#change(value)
  }

  #apply(rule: LimitRule, value: number, sample: Sample | undefined): void {
    this.rule = rule
    if (rule.to !== this.phase) this.#valueBefore = this.value
    for (const route of this.routes) rule.tell?.(route, this.phase)
    if (rule.to === this.phase) this.#change(value)
    else this.#enter(rule.to, value)
    if (rule.to === 'steering') this.steering ??= new Steering(sample!)
  }

  #change(value: number): void {
    this.#isFresh = Math.abs(Math.log(value / this.value)) < Math.log(HEADROOM) / 2
    this.value = Math.max(1, value)
    this.#seconds.unchanged = 0
    this.#sample = new Sample()
  }

  /** Suspects join the limit, and routes that are well beside a late one leave it. */
  #chooseRoutes({ routes, suspects, isStarting }: Facts): void {
    const [known, longest] = [this.routes, longestDelayOf(this.routes)]
    const isWell = ({ latency: { slowdown, delaySeconds, silentSeconds }, signs }: RouteHistory): boolean =>
      !signs.isSilent &&
      slowdown < WELL.slowdown &&
      longest > Math.max(WELL.factor * delaySeconds, WELL.seconds, silentSeconds)
    // A route that left in a cold start would send its whole backlog at once.
    const leaves = isStarting ? isUnanswered : isWell
    const staying = known.every(leaves) ? known : known.filter(route => !leaves(route))
    this.routes = routes.filter(route => staying.includes(route) || suspects.includes(route))
    if (this.phase === 'opening') this.value = Math.max(1, this.value + inFlightOf(this.routes) - inFlightOf(known))
  }

  #count({ seconds, suspects }: Facts, permits: number): void {
    const [{ routes }, times] = [this, this.#seconds]
    const [waiting, dropped] = [totalOf(routes, 'waiting'), totalOf(routes, 'dropped')]
    this.isHolding = waiting > 0 && HEADROOM * inFlightOf(routes) + 1 >= permits
    const isWanted = isPiling(routes) || (this.hasQueued ? isQueue(waiting, routes) : this.isHolding)
    times.inPhase += seconds
    times.unchanged += seconds
    times.needless = isWanted || routes.some(route => suspects.includes(route)) ? 0 : times.needless + seconds
    this.#sinceDrop = dropped > 0 ? new Sample() : this.#sinceDrop.add(routes, seconds)
    const relief = this.#relief * Math.exp(-seconds / RELIEF_SECONDS.fading) + sumOf(routes, countRelief) - 2 * dropped
    this.#relief = Math.max(-2, relief)
  }

  /** Returns the sample if this observation completes it. */
  #takeSample(seconds: number, permits: number): Sample | undefined {
    const [{ routes }, sample, isOpening] = [this, this.#sample, this.phase === 'opening']
    const drainSeconds = Math.min(DRAIN_SECONDS_MAX, Math.max(...routes.map(({ latency }) => latency.recentSeconds)))
    this.#isFresh ||=
      isOpening || (this.#seconds.unchanged >= drainSeconds && inFlightOf(routes) <= HEADROOM * permits + 1)
    if (!this.#isFresh) return undefined
    sample.add(routes, seconds)
    // A silence before the first answer would pass for a low throughput.
    if (sample.answers + sample.dropped === 0 && sample.seconds > SILENT_SECONDS_MAX) this.#sample = new Sample()
    if (!sample.isComplete && !(isOpening && sample.isAlarming)) return undefined
    this.#sample = new Sample()
    return sample
  }
}

function countRelief({ latency: { last, baseSeconds } }: RouteHistory): number {
  const promptSeconds = Math.max(RELIEF_SECONDS.least, Math.min(2 * baseSeconds, RELIEF_SECONDS.most))
  return last.quickestSeconds < promptSeconds ? last.answers : 0
}
