/**
 * Starts instances as soon as requests may be queueing, and then judges whether they have helped (rules H9 and H18). A
 * needless instance for a minute is cheap, and a lost request is not.
 */
import type { CapacityFinding } from '@waiter/services'
import { Doubling } from './doubling.ts'
import { answersOf, type Facts, type Routes, someHave, totalOf } from './facts.ts'
import { Hang } from './hang.ts'
import type { Limit } from './limit.ts'
import { Pauses } from './pauses.ts'
import { Step } from './step.ts'
import { isWorthAStep, judgeStep, STEP, sizeStep, type Verdict } from './step-rules.ts'
import { NONE } from './tuning.ts'
import { UsefulInstances } from './useful-instances.ts'

/** A step begins after this time with a suspect, or after the other one with evidence of a queue. */
const PATIENCE_SECONDS = { suspect: 0.25, evidence: 0.05 }
/** The next step waits for the first time after one that has helped. After a useless one, it waits for the second at first. */
const PAUSE_SECONDS = { helped: 4, useless: 10 }
/** A verdict is forgotten after this time without a trouble or a limit. */
const FINDING_SECONDS = 5
/** The policy's instances are useless if an overrun outlasts their starts by this time. */
const VAIN_SECONDS = 2
/** A second relief within this time is no chance. */
const RELAPSE_SECONDS = 300
/** An instance without any answer for this long may have a backlog of abandoned work, so even a stall gets a step. */
const UNANSWERED_SECONDS = 30

export interface Outcome {
  readonly verdict: Verdict
  readonly step: Step
}

export class Growth {
  step: Step | undefined
  /** The verdict on the last step, until the trouble has ended. */
  finding: CapacityFinding['growth']
  hasAnswered = false
  readonly #useful = new UsefulInstances()
  readonly #doubling = new Doubling()
  readonly #hang = new Hang()
  #troubledSeconds = 0
  #calmSeconds = 0
  #vainSeconds = 0
  #unansweredSeconds = 0
  #relievedAt: number = -NONE
  readonly #pauses = new Pauses(PAUSE_SECONDS.useless)

  /** The instances that are known to be of use. */
  get useful(): number {
    return this.#useful.count
  }

  /** At a known level, a step may lead to this number of instances. At a measured one, the policy too stays below it. */
  get doubled(): number {
    return this.#doubling.most
  }

  /** While no answer comes and clients leave, the service may grow to this number of instances. */
  get whileHanging(): number {
    return this.#hang.most
  }

  /** The instances that run may not be needed. So the service may not grow beyond this number without a gain in answers. */
  doubt(instances: number): void {
    this.#useful.set(Math.ceil(instances / STEP.most))
  }

  /** A stall has voided the last verdict. */
  retry(): void {
    this.#pauses.reset()
    this.finding = undefined
  }

  /** Returns the outcome of a step that has ended with a finding. */
  observe(facts: Facts, limit: Limit | undefined, hasReserve: boolean): Outcome | undefined {
    const troubled = [...new Set([...facts.suspects, ...findHeld(facts, limit)])]
    const [{ seconds, isLevelKnown }, { step }] = [facts, this]
    const [isTroubled, isCut] = [troubled.length > 0, limit !== undefined && limit.phase !== 'opening']
    const isAnswered = totalOf(facts.routes, 'answers') > 0
    this.hasAnswered ||= isAnswered
    this.#unansweredSeconds = Number(!isAnswered) * (this.#unansweredSeconds + seconds)
    this.#troubledSeconds = Number(isTroubled) * (this.#troubledSeconds + seconds)
    this.#calmSeconds = isTroubled || limit !== undefined ? 0 : this.#calmSeconds + seconds
    this.#useful.observe(facts, !isLevelKnown && (hasReserve || (step ?? limit) !== undefined), isCut)
    this.#doubling.observe(facts)
    this.#hang.observe(facts)
    if (this.#calmSeconds > FINDING_SECONDS) this.finding = undefined
    if (step === undefined) this.#judgePolicy(facts)
    if (step === undefined) return this.#consider(facts, troubled, limit)
    const hadRelief = facts.now < this.#relievedAt + RELAPSE_SECONDS
    const state = { ...step.observe(facts, troubled, isCut), hadRelief }
    const verdict = judgeStep(state)
    return verdict && this.#conclude(verdict, step, facts)
  }

  /** At a known level, the policy starts instances without a step. They too must add answers. */
  #judgePolicy(facts: Facts): void {
    const { healthy, requested, hasQueue, suspects, isLevelKnown, seconds, now } = facts
    const isInVain = isLevelKnown && hasQueue && healthy === requested && healthy >= STEP.most * this.useful
    this.#vainSeconds = isInVain && someHave(suspects, 'isOverrun') ? this.#vainSeconds + seconds : 0
    if (this.#vainSeconds < VAIN_SECONDS || this.finding?.hasHelped === false) return
    const answers = { answersBefore: this.#useful.perSecond, answersAfter: answersOf(facts.routes) }
    this.finding = { from: this.useful, to: healthy, hasHelped: false, ...answers }
    this.#pauses.postpone(now)
  }

  #consider(facts: Facts, troubled: Routes, limit: Limit | undefined): undefined {
    const patienceSeconds = facts.evidence === undefined ? PATIENCE_SECONDS.suspect : PATIENCE_SECONDS.evidence
    if (this.#troubledSeconds < patienceSeconds || facts.now < this.#pauses.dueAt) return
    const { useful, doubled, hasAnswered } = this
    if (isShared(facts, limit) && this.#unansweredSeconds < UNANSWERED_SECONDS) return
    const start = { facts, troubled, useful, doubled, hasAnswered, hasFailed: this.finding?.hasHelped === false }
    const to = isWorthAStep(start) ? sizeStep(start) : 0
    if (to > facts.requested) this.step = new Step(facts, troubled, to)
  }

  #conclude(verdict: Verdict, step: Step, { healthy, now }: Facts): Outcome | undefined {
    this.step = undefined
    if (verdict === 'prevented') this.#pauses.postpone(now)
    if (verdict === 'prevented' || verdict === 'needless') return undefined
    const hasHelped = verdict !== 'useless'
    const answers = { answersBefore: step.before.perSecond, answersAfter: answersOf(step.routes) }
    this.finding = { from: step.from, to: healthy, hasHelped, ...answers }
    if (hasHelped) this.#pauses.reset(now + PAUSE_SECONDS.helped)
    else this.#pauses.postpone(now)
    if (verdict === 'proven') this.#useful.set(Math.max(healthy, Math.min(step.to, STEP.most)))
    if (verdict !== 'proven' && hasHelped && !step.before.isSilent) this.#relievedAt = now
    return { verdict, step }
  }
}

/** Returns the routes whose requests wait in routers because they were seen to queue behind them. */
function findHeld({ hasQueue, hasProbeWaited }: Facts, limit: Limit | undefined): Routes {
  return limit?.isHolding && hasQueue && (limit.phase !== 'opening' || hasProbeWaited) ? limit.routes : []
}

/** Each instance can work on one request. So if fewer requests make progress than instances run, the bottleneck is elsewhere. */
function isShared({ healthy }: Facts, limit: Limit | undefined): boolean {
  return limit?.phase === 'stalled' || (limit?.hasQueued === true && healthy > Math.max(STEP.most, limit.value))
}
