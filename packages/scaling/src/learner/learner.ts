/** What `auto-tune` knows about one service. The package's README explains how the parts work together. */
import type { CapacityFinding } from '@waiter/services'
import { Workers } from '../workers/workers.ts'
import { describeFinding } from './describe-finding.ts'
import { answersOf, type Facts, gatherFacts, inFlightOf, longestDelayOf, type Routes, someHave } from './facts.ts'
import { Growth, type Outcome } from './growth.ts'
import { Guess } from './guess.ts'
import { type Handover, keyOf, type Trouble } from './handover.ts'
import { Level } from './level.ts'
import { Limit } from './limit.ts'
import { MemoryKills } from './memory-kills.ts'
import type { Observation } from './observation.ts'
import { OfferedLoad } from './offered-load.ts'
import { type Orders, resolveOrders } from './orders.ts'
import { Probe, readProbe } from './probe.ts'
import { Refusals } from './refusals.ts'
import { Reserve } from './reserve.ts'
import { keepsPace } from './route-signs.ts'
import { RouteTable } from './route-table.ts'
import { SLOW_START_SECONDS } from './slow-start.ts'
import { sumOf } from './sums.ts'
import { isFittingLevel, NONE } from './tuning.ts'

/** Full cores seem to be free for a moment now and then, so they count as full for this much longer. */
const FULL_CORES_SECONDS = 10
/** Instances are steady once none has started or stopped for this long. */
const STEADY_SECONDS = 5
/** A handed over limit waits this long for its routes to appear. */
const INHERITED_SECONDS = 10
/** Suspects are handed over once they wait this long. Their limit has room for so many requests, and the arrivals of this time. */
const SUSPICION = { delaySeconds: 1, requests: 8, arrivalSeconds: 3 }
/** After instances have helped, the clients of the old ones' flood may leave for this long. */
const GRACE_SECONDS = 4

export class Learner {
  readonly level: Level = new Level()
  orders: Orders | undefined
  readonly #routes = new RouteTable()
  readonly #workers = new Workers()
  readonly #guess = new Guess()
  readonly #probe = new Probe()
  readonly #refusals = new Refusals()
  readonly #kills = new MemoryKills()
  readonly #reserve = new Reserve()
  readonly #offered = new OfferedLoad()
  #growth = new Growth()
  #limit: Limit | undefined
  #inherited: { readonly trouble: Trouble; until?: number } | undefined
  #facts: Facts | undefined
  #now = 0
  /** When the service last had no healthy instance, or was warming up. */
  #coldAt: number = -NONE
  #servedBefore = 0
  #full = { cores: 0, until: 0 }
  #steady = { healthy: 0, since: 0 }

  /** An instance that refuses requests when it is full may count its streams too. */
  get countsStreams(): boolean {
    return this.level.countsStreams || this.#refusals.check !== undefined
  }

  get finding(): CapacityFinding {
    const [{ level, orders }, facts] = [this, this.#facts]
    return describeFinding({ level, orders, facts, limit: this.#limit, growth: this.#growth.finding })
  }

  /** The handover is undefined while there is no level, no trouble and no reserve. */
  get handover(): Handover | undefined {
    const [{ learned }, trouble] = [this.level, this.#limit?.trouble ?? this.#inherited?.trouble ?? this.#suspicion]
    const { instances, kept: reserve, ageSeconds: reserveAgeSeconds } = this.#reserve
    if (trouble === undefined && instances === 0) return learned
    return { ...learned, ...(trouble && { trouble }), ...(instances > 0 && { reserve, reserveAgeSeconds }) }
  }

  /** A later learner must know the base latency of late routes, although they have no limit yet. */
  get #suspicion(): Trouble | undefined {
    const late = this.#facts?.suspects.filter(route => longestDelayOf([route]) > SUSPICION.delaySeconds) ?? []
    if (late.length === 0) return undefined
    const room = SUSPICION.requests + SUSPICION.arrivalSeconds * sumOf(late, route => route.arrivalsPerSecond)
    const limit = Math.ceil(inFlightOf(late) + room)
    return { limit, isStalled: false, hasQueued: false, routes: late.map(route => route.usual) }
  }

  /** True if there is something to remember while the service has no instance. */
  get hasLearned(): boolean {
    return this.handover !== undefined || this.#refusals.hasSeenAny || this.#workers.each.hasLead
  }

  /** Begins with what an earlier leader or version knew. A version that has had requests before keeps its own level. */
  recall({ trouble, reserve, reserveAgeSeconds, ...experience }: Handover): void {
    if (reserve !== undefined) this.#reserve.keep(reserve, reserveAgeSeconds)
    const hasLevel = experience.level !== undefined || experience.isOutgrown === true
    if (hasLevel && this.#routes.all.length === 0) this.level.recall(experience, this.#now)
    const isIdle = this.#routes.all.every(route => route.idleSeconds > 0)
    this.#inherited = isIdle && trouble ? { trouble } : undefined
  }

  observe(seen: Observation): void {
    const [{ level }, { healthy, requested }, now] = [this, seen, this.#now + seen.seconds]
    this.#now = now
    if (this.#inherited !== undefined) this.#inherited.until ??= now + INHERITED_SECONDS
    if (now > (this.#inherited?.until ?? now)) this.#inherited = undefined
    const isCold = healthy === 0 || seen.isWarmingUp === true
    if (isCold) this.#forgetInstances()
    else this.#routes.observe(seen, this.#limit?.hasQueued ? this.#limit.routes : [], this.#inherited?.trouble)
    this.#workers.observe(seen.isWarmingUp ? [] : (seen.passages ?? []), now)
    this.#offered.observe(seen)
    this.#reserve.observe(seen)
    const facts = this.#learn(this.#gatherFacts(seen), seen, isCold)
    this.#facts = facts
    this.#guess.observe(facts, this.#workers.each)
    const isChanging = healthy !== requested || healthy !== this.#steady.healthy || this.#growth.step !== undefined
    if (isChanging) this.#steady = { healthy, since: now }
    this.orders = resolveOrders({
      ...{ facts, level, growth: this.#growth, limit: this.#limit },
      offered: this.#offered.value,
      guess: this.#guess.value,
      reserve: this.#reserve.instances,
      checkedSlots: this.#refusals.check?.slots ?? NONE,
      probedCrowd: this.#probe.crowd,
      servedBefore: this.#servedBefore,
      isSteady: now > this.#steady.since + STEADY_SECONDS,
    })
  }

  #forgetInstances(): void {
    this.#routes.clear()
    this.#limit = undefined
    this.#refusals.check = undefined
    this.#growth = new Growth()
    this.#coldAt = this.#now
    this.#servedBefore = this.level.servedRoughly
  }

  #gatherFacts(seen: Observation): Facts {
    const now = this.#now
    if (seen.filledCores > 0) this.#full = { cores: seen.filledCores, until: now + FULL_CORES_SECONDS }
    // A learner may begin when the first instance has just become healthy. A change of leader is no cold start.
    if (this.#facts === undefined && seen.isInherited === false && seen.waiting > 0) this.#coldAt = now
    const probeSeconds = readProbe(seen, answersOf(this.#routes.all))
    this.#probe.observe({ ...seen, probeSeconds })
    return gatherFacts(
      { ...seen, probeSeconds, filledCores: Number(now < this.#full.until) * this.#full.cores },
      {
        now,
        routes: this.#routes.all,
        ...this.#describeLevel(seen),
        hasGrowthFailed: this.#growth.finding?.hasHelped === false,
        isStarting: now < this.#coldAt + SLOW_START_SECONDS,
        hasProbeWaited: this.#probe.hasWaited,
        sharedWorkers: this.#workers.shared,
        doWorkersAddUp: this.#workers.doAddUp,
      },
    )
  }

  /** Returns the facts as they are at the level that results. */
  #learn(facts: Facts, seen: Observation, isCold: boolean): Facts {
    const [{ level }, growth, { now, hasSessions }] = [this, this.#growth, facts]
    if (!isCold && !hasSessions) this.#followLimit(facts)
    const outcome = isCold ? undefined : growth.observe(facts, this.#limit, this.#reserve.instances > 0)
    const slotsEach = Math.min(facts.concurrencyLevel, this.orders?.slotsEach ?? NONE)
    const accepted = isCold || hasSessions ? undefined : this.#refusals.observe(seen, slotsEach, now)
    const isSteering = this.#limit?.steering !== undefined
    if (outcome !== undefined) this.#apply(outcome, facts)
    const rule = level.observe(
      {
        ...{ facts, outcome, accepted, isSteering, count: this.#workers.each, probedCrowd: this.#probe.crowd },
        hasGuess: this.#guess.value < NONE,
        isTimed: this.#workers.isTimed,
        borne: this.#kills.observe(seen),
        doRefusalsGoOn: this.#refusals.isRefuted,
      },
      !isCold && (this.#limit ?? growth.step) === undefined,
    )
    if (rule === 'counted' && !isSteering) this.#reopen(facts.routes)
    if (rule === 'step-was-useless' || facts.sharedWorkers !== undefined) {
      growth.doubt(1)
      this.#reserve.keep(0)
    }
    const limit = this.#limit
    // A shared bottleneck refutes that a cold start may send so many requests at once.
    if (limit?.steering && growth.finding?.hasHelped === false) level.served = Math.min(level.served, limit.value)
    return rule === undefined ? facts : gatherFacts(facts, { ...facts, ...this.#describeLevel(facts) })
  }

  #describeLevel(seen: Pick<Observation, 'concurrencyLevel'>): Pick<Facts, 'isLevelKnown' | 'isLevelFirm'> {
    const { value, isFirm } = this.level
    return {
      isLevelKnown: value < NONE || isFittingLevel(seen),
      isLevelFirm: (value < NONE && isFirm) || isFittingLevel(seen),
    }
  }

  #followLimit(facts: Facts): void {
    const { suspects, evidence } = facts
    this.#resume(facts)
    if (evidence !== undefined || someHave(suspects, 'isHarmed')) this.#limit ??= new Limit(suspects, evidence)
    const limit = this.#limit
    if (limit === undefined) return
    const wasStalled = limit.phase === 'stalled'
    limit.observe(facts, this.orders?.permits ?? NONE, this.#growth.step !== undefined)
    if (limit.isOver) this.#limit = undefined
    if (wasStalled && this.#limit?.phase !== 'stalled') this.#growth.retry()
  }

  /** Goes on with an inherited limit when its routes appear. A new version is healthy before it gets requests. */
  #resume({ routes, healthy }: Facts): void {
    const inherited = this.#inherited
    if (inherited === undefined) return
    const keys = inherited.trouble.routes.map(({ key }) => key)
    const held = routes.filter(({ idleSeconds, work }) => idleSeconds === 0 && keys.includes(keyOf(work.route)))
    if (held.length === 0) return
    this.#limit = Limit.resume(inherited.trouble, held)
    this.#inherited = undefined
    this.#growth.doubt(healthy)
  }

  /** The instances were a bottleneck. A dependency may be a second one, so the limit stays and opens step by step. */
  #reopen(routes: Routes): void {
    this.#limit?.reopen()
    for (const route of routes) route.forgetLosses(GRACE_SECONDS)
  }

  #apply({ verdict, step }: Outcome, { isLevelFirm }: Facts): void {
    const limit = this.#limit
    if (verdict !== 'useless') this.#reserve.keep(step.to)
    // Slots keep a queue out of these instances, and a full dependency would have given no further answers.
    if (verdict === 'proven' && isLevelFirm && !step.hasProbeWaited) for (const route of step.routes) route.accept()
    if (verdict === 'proven') this.#reopen(step.routes)
    else if (limit === undefined || !(limit.hasQueued || limit.isHolding))
      for (const route of step.routes) if (keepsPace(route) && !route.signs.isLosing) route.accept()
  }
}
