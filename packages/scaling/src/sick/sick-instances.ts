import { type InstanceId, type Millis, NO_ENTRIES, withEntry, withoutEntry } from '@waiter/base'
import { decideBusy } from '../decide-busy.ts'
import type { Hang } from './fault-series.ts'
import { type Outcomes, Results } from './results.ts'
import { Trial } from './trial.ts'

const NEVER = Number.POSITIVE_INFINITY
/** So many failures make an instance a suspect. */
const SUSPECT_FAILURES = 3
/** Fewer hanging requests than this may be long ones, so they get the time that a busy instance gets. */
const HANGING_MIN = 5
/** An instance that has answered at another router within this time does not hang. */
const SILENCE_MS_MIN = 3_000
/** An instance is known to fail if it has this many failures, the last of them within `KNOWN_MS`. */
const KNOWN_FAILURES = 2
const KNOWN_MS = 10_000
/** The pause after a trial without a result. */
const TRIAL_PAUSE_MS = 10_000
/** A shorter silence may be a pause of the application, or its work on earlier requests. */
const FULL_MS_MIN = 10_000
/** Many servers close the connection when a client leaves, and still do its work. They get at most this long for it. */
const UNSEEN_WORK_MS_MAX = 60_000
const EXCLUDED_MAX = 2
/** An instance that has not answered well yet may still warm up for this long. */
const WARM_UP_MS = 30_000
/** The pauses after the first, second and further replacements. The count begins again after `CALM_MS` without one. */
const REPLACEMENT_PAUSES_MS = [0, 60_000, 240_000, 960_000, 3_600_000]
const CALM_MS = 7_200_000

export interface SickFacts {
  /** The healthy instances that are reachable and not being removed. */
  readonly instances: readonly { readonly instanceId: InstanceId; readonly healthyAtMs: Millis | null }[]
  readonly hangs: ReadonlyMap<InstanceId, Hang>
  /** The requests that each instance has, also those whose clients have left. */
  readonly inUse: ReadonlyMap<InstanceId, number>
  /** True if all instances that the service should have are healthy. */
  readonly isComplete: boolean
  readonly isQueueStanding: boolean
  /** The value of `expiry-threshold`. */
  readonly failuresMin: number
  readonly slowestSuccessMs: number
  readonly nowMs: Millis
}

type HangFacts = Pick<SickFacts, 'hangs' | 'slowestSuccessMs' | 'nowMs'>

export interface SickInstance {
  readonly instanceId: InstanceId
  readonly evidence: string
  /** True if only a few requests hang. They may be long ones, and must not be cut short. */
  readonly mayBeBusy: boolean
  /** When it was found sick. */
  readonly atMs: Millis
}

/** Says how routers must treat an instance: it gets no requests, is their first choice, or is their last. */
export type Treatment = 'rest' | 'test' | 'last-choice'

/** Finds the instances of one service that fail or hang where their siblings do not (rules K1 to K8, K10 and K11). */
export class SickInstances {
  #results: ReadonlyMap<InstanceId, Results> = NO_ENTRIES
  #trial: Trial | undefined
  #nextTrialMs: Millis = Number.NEGATIVE_INFINITY
  /** When good answers last ended a trial. */
  #clearedAtMs: Millis = Number.NEGATIVE_INFINITY
  /** The sick instances that could not be replaced yet. */
  #kept: ReadonlyMap<InstanceId, SickInstance> = NO_ENTRIES
  #replaced: SickInstance | undefined
  #replacements = 0
  #hasFailures = false
  /** When `review` is due if no report comes first. */
  dueMs: Millis = NEVER

  /** The instance that was replaced last. */
  get replaced(): SickInstance | undefined {
    return this.#replaced
  }

  get kept(): ReadonlyMap<InstanceId, SickInstance> {
    return this.#kept
  }

  /** A text that changes whenever the treatment of an instance does. */
  get key(): string {
    const trial = this.#trial
    if (trial === undefined && this.#kept.size === 0) return ''
    return [trial?.step, trial?.suspect, trial?.excluded.size, ...this.#kept.keys()].join()
  }

  /** Returns true if `review` may have something to do. */
  needsReview(hasHangs: boolean, nowMs: Millis): boolean {
    return this.#trial !== undefined || ((hasHangs || this.#hasFailures) && nowMs >= this.#nextTrialMs)
  }

  treatmentOf(instanceId: InstanceId): Treatment | undefined {
    if (this.#trial?.suspect === instanceId) return this.#trial.step
    if (this.#trial?.excluded.has(instanceId)) return 'rest'
    return this.#kept.has(instanceId) ? 'last-choice' : undefined
  }

  /** Returns true if a scale-down should stop this instance before the others. Long requests alone are no reason. */
  isSuspect(instanceId: InstanceId, facts: HangFacts): boolean {
    if (this.#kept.has(instanceId) || (this.#results.get(instanceId)?.failed ?? 0) >= SUSPECT_FAILURES) return true
    const hang = facts.hangs.get(instanceId)
    return hang === undefined ? this.#trial?.suspect === instanceId : hang.isOvertaken && this.#hangs(instanceId, facts)
  }

  /** Returns true if the instance is new and has not answered well yet, so that its failures may still end (rule K8). */
  isWarmingUp({ instanceId, healthyAtMs }: SickFacts['instances'][number], nowMs: Millis): boolean {
    return this.answeredAtMs(instanceId) === -NEVER && nowMs < (healthyAtMs ?? nowMs) + WARM_UP_MS
  }

  /** Returns when the instance last answered well at any router. */
  answeredAtMs(instanceId: InstanceId): Millis {
    return this.#results.get(instanceId)?.answeredAtMs ?? -NEVER
  }

  /** Counts the instance's faults since its last good answer. */
  countFaults(instanceId: InstanceId): number {
    return this.#results.get(instanceId)?.faults?.count ?? 0
  }

  /** Returns the evidence if the instance's faults show, without a comparison, that it is broken (rule K10). */
  judgeFaults(instanceId: InstanceId, facts: HangFacts & Pick<SickFacts, 'inUse' | 'failuresMin'>): string | undefined {
    const isAtWork = (facts.inUse.get(instanceId) ?? 0) > 0
    return this.#results.get(instanceId)?.faults?.judge({ ...facts, isAtWork, hang: this.#hangOf(instanceId, facts) })
  }

  add(instanceId: InstanceId, outcomes: Outcomes, nowMs: Millis): void {
    const results = this.#resultsOf(instanceId)
    const isOnTrial = this.#trial?.suspect === instanceId
    this.#trial?.add(instanceId, outcomes, nowMs)
    if (!isOnTrial) results.shorten()
    const isWell = results.add(outcomes, isOnTrial ? this.#trial!.siblingCount : 1, nowMs)
    this.#hasFailures ||= outcomes.failed > 0 && results.failed >= SUSPECT_FAILURES
    if (!isWell) return
    this.#kept = withoutEntry(this.#kept, instanceId)
    if (!isOnTrial) return
    // An instance that has just broken may still finish its earlier requests well, so one new trial may begin at once.
    const isSecondChance = this.#trial?.isFirstRest === true && nowMs >= this.#clearedAtMs + TRIAL_PAUSE_MS
    this.#clearedAtMs = nowMs
    this.#endTrial(isSecondChance ? nowMs : nowMs + TRIAL_PAUSE_MS)
  }

  /** Call this when an instance has ended. */
  forget(instanceId: InstanceId): void {
    this.#results = withoutEntry(this.#results, instanceId)
    this.#kept = withoutEntry(this.#kept, instanceId)
  }

  /** Begins or continues a trial. @returns the instance that must be replaced now */
  review(facts: SickFacts): SickInstance | undefined {
    this.dueMs = NEVER
    const suspects = facts.instances.filter(
      ({ instanceId: id }) => this.#kept.has(id) || (this.#isFailing(id, facts) && this.#isKnownToFail(id, facts)),
    )
    this.#hasFailures = suspects.length > 0
    this.#trial ??= this.#beginTrial(suspects, facts)
    const trial = this.#trial
    if (trial === undefined) return undefined
    const { nowMs } = facts
    const suspect = facts.instances.find(({ instanceId }) => instanceId === trial.suspect)
    const siblings = this.#siblingsOf(trial.suspect, facts).filter(id => !trial.excluded.has(id))
    if (suspect === undefined || siblings.length === 0) return this.#endTrial(nowMs + TRIAL_PAUSE_MS)
    const { step } = trial
    trial.siblingCount = siblings.length
    const doSiblingsHang = step === 'rest' && siblings.some(id => this.#hangs(id, facts))
    const hang = this.#hangs(trial.suspect, facts) ? this.#hangOf(trial.suspect, facts) : undefined
    const waiting = facts.hangs.get(trial.suspect)?.requests ?? 0
    const fullUntilMs = hang ? hang.sinceMs + FULL_MS_MIN : this.#fullUntilMs(trial.suspect, facts)
    const verdict = doSiblingsHang
      ? ({ kind: 'alike' } as const)
      : trial.advance({ ...facts, hang, waiting, fullUntilMs })
    switch (verdict.kind) {
      case 'open':
        if (step === 'rest' && trial.step === 'test') this.#resultsOf(trial.suspect).clear()
        this.dueMs = verdict.untilMs
        return undefined
      case 'alike':
        return this.#excludeOrEnd(trial, siblings, facts)
      case 'undecided':
        return this.#endTrial(nowMs + TRIAL_PAUSE_MS)
      case 'sick': {
        const mayBeBusy = hang !== undefined && hang.requests < HANGING_MIN
        const sick = { instanceId: trial.suspect, evidence: verdict.evidence, mayBeBusy, atMs: nowMs }
        return this.#sentence(sick, this.#mayReplace(suspect, facts))
      }
    }
  }

  /** Tries the suspect whose last trial is longest ago. A sick one that was kept is tried again before its replacement. */
  #beginTrial(suspects: SickFacts['instances'], facts: SickFacts): Trial | undefined {
    if (facts.nowMs < this.#nextTrialMs) return undefined
    const [suspect] = suspects
      .filter(one => !this.#kept.has(one.instanceId) || this.#mayReplace(one, facts))
      .map(({ instanceId }) => instanceId)
      .sort((a, b) => Math.sign(this.#resultsOf(a).triedAtMs - this.#resultsOf(b).triedAtMs) || 0)
    if (suspect === undefined || this.#siblingsOf(suspect, facts).every(id => this.#isKnownToFail(id, facts)))
      return undefined
    this.#resultsOf(suspect).triedAtMs = facts.nowMs
    return new Trial(suspect, facts.nowMs)
  }

  /** Goes on without a sibling that fails like the suspect, if another one may still be well. */
  #excludeOrEnd(trial: Trial, siblings: readonly InstanceId[], facts: SickFacts): undefined {
    const failing = siblings.find(id => this.#isFailing(id, facts))
    const isAnyLeft = siblings.some(id => id !== failing && !this.#isKnownToFail(id, facts))
    if (failing === undefined || !isAnyLeft || trial.excluded.size >= EXCLUDED_MAX)
      return this.#endTrial(facts.nowMs + TRIAL_PAUSE_MS)
    trial.exclude(failing, facts.nowMs)
    return undefined
  }

  #sentence(sick: SickInstance, mayReplace: boolean): SickInstance | undefined {
    this.#endTrial(sick.atMs)
    this.#kept = mayReplace ? withoutEntry(this.#kept, sick.instanceId) : withEntry(this.#kept, sick.instanceId, sick)
    if (!mayReplace) return undefined
    const isCalm = sick.atMs >= (this.#replaced?.atMs ?? -NEVER) + CALM_MS
    this.#replacements = isCalm ? 1 : Math.min(REPLACEMENT_PAUSES_MS.length, this.#replacements + 1)
    this.#replaced = sick
    return sick
  }

  #mayReplace(instance: SickFacts['instances'][number], facts: SickFacts): boolean {
    const { nowMs, isComplete, instances } = facts
    if (this.isWarmingUp(instance, nowMs)) return false
    if (this.#replaced === undefined) return true
    const { atMs } = this.#replaced
    const hasSuccessor = isComplete || instances.some(one => (one.healthyAtMs ?? atMs) > atMs)
    return hasSuccessor && nowMs >= atMs + REPLACEMENT_PAUSES_MS[this.#replacements - 1]!
  }

  #endTrial(nextTrialMs: Millis): undefined {
    this.#trial = undefined
    this.#nextTrialMs = nextTrialMs
    return undefined
  }

  #siblingsOf(suspect: InstanceId, { instances }: SickFacts): readonly InstanceId[] {
    return instances.map(({ instanceId }) => instanceId).filter(id => id !== suspect && !this.#kept.has(id))
  }

  #isFailing(instanceId: InstanceId, facts: HangFacts): boolean {
    return (this.#results.get(instanceId)?.failed ?? 0) >= SUSPECT_FAILURES || this.#hangs(instanceId, facts)
  }

  #isKnownToFail(instanceId: InstanceId, facts: SickFacts): boolean {
    const { failed, failedAtMs } = this.#resultsOf(instanceId)
    return (failed >= KNOWN_FAILURES && facts.nowMs < failedAtMs + KNOWN_MS) || this.#hangs(instanceId, facts)
  }

  #fullUntilMs(instanceId: InstanceId, { inUse, slowestSuccessMs }: SickFacts): Millis {
    const { failed, overloads, answeredAtMs, failingSinceMs = answeredAtMs } = this.#resultsOf(instanceId)
    if (overloads * 2 < failed) return -NEVER
    if (inUse.get(instanceId)) return failingSinceMs + decideBusy({ unansweredMs: 0, slowestSuccessMs })
    return failingSinceMs + Math.min(UNSEEN_WORK_MS_MAX, Math.max(FULL_MS_MIN, 2 * slowestSuccessMs))
  }

  #hangs(instanceId: InstanceId, facts: HangFacts): boolean {
    const hang = this.#hangOf(instanceId, facts)
    if (hang === undefined) return false
    const { nowMs, slowestSuccessMs } = facts
    return hang.requests >= HANGING_MIN || decideBusy({ unansweredMs: nowMs - hang.sinceMs, slowestSuccessMs }) === 0
  }

  /** A router knows only its own requests, so the instance's last answer at any router shortens the hang. */
  #hangOf(instanceId: InstanceId, { hangs, nowMs }: HangFacts): Hang | undefined {
    const hang = hangs.get(instanceId)
    if (hang === undefined) return undefined
    const sinceMs = Math.max(hang.sinceMs, this.answeredAtMs(instanceId))
    return nowMs < sinceMs + SILENCE_MS_MIN ? undefined : { ...hang, sinceMs }
  }

  #resultsOf(instanceId: InstanceId): Results {
    const known = this.#results.get(instanceId)
    if (known !== undefined) return known
    const results = new Results()
    this.#results = withEntry(this.#results, instanceId, results)
    return results
  }
}
