/** The rules that set or end the _level_ (rules H11, H12, H16, H17 and H20). The first one that applies decides. */
import type { LevelSource } from '@waiter/services'
import type { WorkerCount } from '../workers/worker-count.ts'
import { SHARED_FACTOR } from '../workers/workers.ts'
import { type Facts, someHave } from './facts.ts'
import type { Outcome } from './growth.ts'
import { SLOW } from './route-signs.ts'
import type { Step } from './step.ts'
import { isFittingLevel, NONE } from './tuning.ts'

/** A level and what it rests on. */
export interface Finding {
  /** It is infinite if instances have shown no limit. */
  readonly value: number
  readonly source: LevelSource | 'counted'
  /** False if only a gain in answers or a test has shown it, so that the instances may have no fixed number of workers. */
  readonly isFirm: boolean
  /** True once tests have raised the level to `concurrency-level`, so that the stated one must not return. */
  readonly isOutgrown?: boolean | undefined
}

export const NO_LEVEL: Finding = { value: NONE, source: 'measured', isFirm: true }

export interface LevelFacts {
  readonly facts: Facts
  readonly level: Finding
  readonly count: Pick<WorkerCount, 'best' | 'rulesOut'>
  /** One instance has served so many requests at once without a queue, and probes have passed it with the other number. */
  readonly served: number
  readonly probedCrowd: number
  /** The requests that an instance bears without a kill for its memory, that it accepts, and that it has served in a test. */
  readonly borne: number
  readonly accepted: number | undefined
  readonly tested: number | undefined
  /** True if fewer slots have not ended the refusals after all. */
  readonly doRefusalsGoOn: boolean
  /** Set if a step has just ended. */
  readonly outcome: Outcome | undefined
  /** False while routers report no times of requests. */
  readonly isTimed: boolean
  /** True while most requests are long, so that `Guess` plans the instances. */
  readonly hasGuess: boolean
  /** True while a limit on routes is near the knee of a queue. */
  readonly isSteering: boolean
}

export interface LevelRule {
  readonly name: string
  /** Returns the next level, or undefined if the rule does not apply. */
  find(facts: LevelFacts): Finding | undefined
}

/** A count needs this support. While clients are being lost, a wrong count costs less than the wait for more. */
const SURE = { support: 6, whileLosing: 0.5 }
/** Shorter waits are not worth a level, which would bring further instances to a few clients. */
const WAIT_SECONDS = 0.5
/** A level includes a queue of this length, which hides the time that a slot is on its way. */
export const HARMLESS_SECONDS = 0.03
/**
 * A level is this share of what was measured, because the base of a cold instance is too high. It is at least so many. The
 * answers lag behind a load that rises, so the requests that probes have passed count too, up to this multiple of the work.
 */
const MEASURED = { share: 0.8, least: 2, probedFactor: 1.5 }
/** If requests queue at a level, the next one is at most this share of it. */
const LOWER_SHARE = 0.7

export const LEVEL_RULES: readonly LevelRule[] = [
  {
    name: 'killed-for-memory',
    find: ({ borne, level }) => (borne < level.value ? { value: borne, source: 'memory', isFirm: true } : undefined),
  },
  {
    name: 'refusals-have-ended',
    find: ({ accepted }) =>
      accepted === undefined ? undefined : { value: accepted, source: 'refusals', isFirm: true },
  },
  {
    name: 'refusals-go-on',
    find: ({ level, doRefusalsGoOn }) => (level.source === 'refusals' && doRefusalsGoOn ? NO_LEVEL : undefined),
  },
  {
    name: 'counted',
    find({ facts, level, count }) {
      const { workers, support } = count.best
      const isOpen = level.source === 'measured' || (level.source === 'counted' && count.rulesOut(level.value))
      // Requests that share full cores end in order too. An owner who has chosen a level knows the workers.
      const isTelling = facts.filledCores === 0 && !isFittingLevel(facts) && workers < facts.concurrencyLevel
      const hasWaited = facts.passages?.some(({ ahead }) => (ahead[workers - 1] ?? 0) > WAIT_SECONDS) === true
      const matters = hasWaited || level.value < NONE || facts.suspects.length > 0
      // While a dependency is slow, the times of one instance fit no count well. The comparison of instances still works.
      const isCompared = facts.doWorkersAddUp && facts.suspects.length > 0
      const isSure = isCompared || support > (someHave(facts.routes, 'isLosing') ? SURE.whileLosing : SURE.support)
      return isOpen && isTelling && matters && isSure && !mayBeShared(workers, facts)
        ? { value: workers, source: 'counted', isFirm: true }
        : undefined
    },
  },
  {
    name: 'workers-are-shared',
    find({ level, facts, isSteering }) {
      const isByAnswers = level.source === 'counted' || level.source === 'measured'
      if (!isByAnswers || !mayBeShared(level.value, facts)) return undefined
      if (isSteering) return NO_LEVEL
      // The instances may have workers too. Without any level or limit, one of them would get all requests at once.
      return facts.hasQueue ? undefined : { value: 2 * facts.sharedWorkers!, source: 'measured', isFirm: false }
    },
  },
  {
    name: 'count-is-ruled-out',
    find({ level, count, facts }) {
      if (level.source !== 'counted' || mayBeShared(level.value, facts)) return undefined
      const next: Finding = facts.hasQueue ? { value: 2 * level.value, source: 'measured', isFirm: false } : NO_LEVEL
      return count.rulesOut(level.value) ? next : undefined
    },
  },
  {
    name: 'step-has-helped',
    find(state) {
      const { facts, level, outcome } = state
      // At a known level, the policy may have added the answers. The level was too high only if the trouble has gone.
      const isTelling = level.source !== 'counted' && !(facts.isLevelKnown && facts.suspects.length > 0)
      if (outcome?.verdict !== 'proven' || !isTelling) return undefined
      // Long requests are answered in a trickle at first, so any step seems to multiply their answers.
      if (state.hasGuess && !outcome.step.hasProbeWaited) return undefined
      const value = Math.min(measure(outcome.step, state), LOWER_SHARE * level.value)
      return { value, source: 'measured', isFirm: outcome.step.hasProbeWaited }
    },
  },
  {
    name: 'step-was-useless',
    find: ({ level, outcome, isSteering }) =>
      outcome?.verdict === 'useless' && isSteering && !level.isFirm ? NO_LEVEL : undefined,
  },
  {
    // The test of a count only brings the requests that confirm it or rule it out, as long as they are timed.
    name: 'test-has-passed',
    find: ({ tested = 0, level, isTimed }) =>
      tested > level.value && !(level.source === 'counted' && isTimed)
        ? { value: tested, source: 'measured', isFirm: false }
        : undefined,
  },
  {
    name: 'outgrown',
    find: ({ level, facts }) =>
      level.value < NONE && level.value >= facts.concurrencyLevel
        ? { ...NO_LEVEL, isOutgrown: facts.statedWorkers !== undefined }
        : undefined,
  },
  {
    name: 'stated',
    find: ({ level, facts: { statedWorkers = NONE, concurrencyLevel } }) =>
      level.value === NONE && !level.isOutgrown && statedWorkers < concurrencyLevel
        ? { value: statedWorkers, source: 'stated', isFirm: true }
        : undefined,
  },
]

/** The queue of a shared dependency can pass for about as many workers as that has, or fewer. A higher level is the instance's own. */
function mayBeShared(workers: number, { sharedWorkers = 0 }: Facts): boolean {
  return workers < SHARED_FACTOR * sharedWorkers
}

/** Returns what a step that has helped shows. Each figure is one that an instance has really worked on. */
function measure({ before, from, hasProbeWaited, crowd }: Step, { facts, served, probedCrowd }: LevelFacts): number {
  const { healthy, inFlight, fullest, suspects, routes } = facts
  const isWell = suspects.length === 0 && routes.every(({ latency }) => latency.slowdown < SLOW.factor)
  const working = (before.working + HARMLESS_SECONDS * before.perSecond) / from
  const atNewInstances = Number(isWell) * Math.min(crowd, (inFlight - from * fullest) / (healthy - from))
  const probed = Number(hasProbeWaited) * Math.min(probedCrowd, MEASURED.probedFactor * working)
  return Math.max(MEASURED.share * Math.max(working, served, probed), atNewInstances, MEASURED.least)
}
