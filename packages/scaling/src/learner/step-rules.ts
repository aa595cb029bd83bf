/** The rules for when a step of growth begins, how large it is, and how it ends (rules H9 and H18). */
import { clamp } from '../policies/decision.ts'
import { answersOf, type Facts, longestDelayOf, type Routes, someHave } from './facts.ts'
import { sumOf } from './sums.ts'

/** A step multiplies the instances by a factor in this range, so that they could work off the queue in this time.
 * The rates of a load that has just risen lag behind, so its step is larger. */
export const STEP = { least: 2, whenOverrun: 3, most: 4, backlogSeconds: 2 } as const
/** A service that needs more instances than these has shown its level on the way. */
export const STEP_INSTANCES_MAX = 16
/** So few requests stay on their instances, because a further one would split their sessions, unless a probe waits this long. */
export const FEW = { requests: 8, probeSeconds: 0.5 } as const
/** At a known level, the policy adds instances by itself. A step then needs this wait inside the instances, or other evidence. */
const KNOWN_DELAY_SECONDS = 1

export interface Start {
  readonly facts: Facts
  /** The routes that are suspects, or that a limit holds back. */
  readonly troubled: Routes
  /** The instances that are known to be of use. */
  readonly useful: number
  /** The instances that the last doubling has justified. */
  readonly doubled: number
  readonly hasAnswered: boolean
  /** True if the last step of this trouble has not helped. */
  readonly hasFailed: boolean
}

export function isWorthAStep({ facts, troubled }: Start): boolean {
  const { outstanding, probeSeconds, suspects, filledCores, isLevelKnown, hasProbeWaited } = facts
  const isHeld = troubled.length > suspects.length
  const isDeep = longestDelayOf(suspects) > KNOWN_DELAY_SECONDS || isHeld || hasProbeWaited
  const areMany = outstanding > FEW.requests || probeSeconds > FEW.probeSeconds || isHeld
  // Starts take CPU time from the requests, so a step on top of another would seem to be needed.
  const mayStart = filledCores === 0 && facts.requested <= facts.healthy + 1
  const isLosing = someHave(suspects, 'isLosing')
  return mayStart && (isLevelKnown ? isDeep || (isLosing && !facts.hasQueue) : isLosing || areMany)
}

/** Returns the instances that a step should lead to. */
export function sizeStep({ facts, troubled, useful, doubled, hasAnswered, hasFailed }: Start): number {
  const { healthy, outstanding, waiting, hasProbeWaited, isLevelKnown } = facts
  // An instance that has never answered may be loading a model, which each further one would load too.
  if (!hasAnswered) return 2
  const needed =
    (sumOf(troubled, route => route.arrivalsPerSecond) + waiting / STEP.backlogSeconds) / answersOf(troubled)
  const least = facts.evidence === 'overrun' || facts.evidence === 'blocked' ? STEP.whenOverrun : STEP.least
  const factor = hasFailed || isLevelKnown ? STEP.least : clamp(least, STEP.most, needed || STEP.most)
  if (isLevelKnown && STEP.least * healthy > doubled) return healthy
  // A small reserve that proves too small may double once, although it was never proven to help.
  const isUrgent = hasProbeWaited || someHave(troubled, 'isOverrun') || someHave(troubled, 'isHarmed')
  const most = Math.max(STEP.most * useful, isUrgent && healthy <= STEP.most ? STEP.least * healthy : 0)
  return Math.min(STEP_INSTANCES_MAX, most, Math.max(2, Math.ceil(outstanding / 2)), Math.ceil(healthy * factor))
}

export interface StepFacts extends Pick<Facts, 'isLevelKnown' | 'isLevelFirm' | 'filledCores'> {
  /** True once a new instance gets requests, and if the trouble has lasted until then. */
  readonly isRunning: boolean
  readonly wasNeeded: boolean
  /** The multiple of the old instances that the step leads to. */
  readonly factor: number
  /** True once the step has had its time. */
  readonly isDue: boolean
  /** True if a route is troubled now, and if none has been for a second. */
  readonly isTroubled: boolean
  readonly isCalm: boolean
  readonly isSilent: boolean
  /** True if all instances together were counted to work on no more requests at once than one. */
  readonly isShared: boolean
  /** True while a limit cuts a queue, which may add answers by itself. */
  readonly isCut: boolean
  /** True if a probe has waited inside an old instance. */
  readonly hasProbeWaited: boolean
  /** True if more load has caused the trouble. */
  readonly wasOverrun: boolean
  /** True if another step has lately given relief. */
  readonly hadRelief: boolean
  /** The work as a multiple of what the old instances gave lately, and at best. Chance is subtracted. */
  readonly gain: number
  readonly gainOverBest: number
  readonly slowdown: number
  readonly outstanding: number
  readonly before: { readonly slowdown: number; readonly outstanding: number; readonly isSilent: boolean }
}

/**
 * `proven` means that the instances were the bottleneck. After `relieved`, the trouble
 * has eased, but perhaps by itself. After `useless`, it goes on. A step is `needless` or `prevented` if it showed nothing.
 */
export type Verdict = 'proven' | 'relieved' | 'useless' | 'needless' | 'prevented'

interface StepRule {
  readonly name: string
  readonly verdict: Verdict
  applies(facts: StepFacts): boolean
}

/**
 * The work must grow by the first factor, or by the second if a probe has shown where the requests waited. The root of a small
 * step is enough, down to the last factor.
 */
const GAIN = { factor: 1.7, withProbe: 1.5, least: 1.4 }
/** Answers are quicker if they are below this multiple of their base, or their latency has fallen by the other factor. */
const QUICKER = { slowdown: 1.6, factor: 1.2 }
/** A trouble has eased if only this share of its requests is left. */
const EASED_SHARE = 0.6

/** The first rule that applies ends the step. */
export const STEP_RULES: readonly StepRule[] = [
  { name: 'ended-by-itself', verdict: 'needless', applies: ({ isCalm, wasNeeded }) => isCalm && !wasNeeded },
  { name: 'no-start', verdict: 'prevented', applies: ({ isDue, isRunning }) => isDue && !isRunning },
  { name: 'shared-workers', verdict: 'useless', applies: ({ isDue, isShared }) => isDue && isShared },
  {
    name: 'workers-were-busy',
    verdict: 'proven',
    // At a known level, a probe waits whenever the slots are full, so only more answers than ever count.
    applies: facts =>
      facts.isRunning &&
      facts.hasProbeWaited &&
      (facts.isCalm || hasGrown(facts, facts.isLevelKnown ? facts.gainOverBest : facts.gain)),
  },
  {
    name: 'more-answers',
    verdict: 'proven',
    applies: facts => facts.isRunning && hasGrown(facts, facts.gainOverBest) && isQuicker(facts),
  },
  {
    name: 'more-workers',
    verdict: 'proven',
    // A dependency that has become slow gives fewer answers than ever, and none sooner. But each further worker adds some.
    applies: facts =>
      facts.isRunning &&
      facts.isLevelFirm &&
      facts.isTroubled &&
      !facts.isCut &&
      !facts.before.isSilent &&
      hasGrown(facts, facts.gain),
  },
  {
    name: 'relief-is-no-chance',
    verdict: 'proven',
    applies(facts) {
      const { hadRelief, wasOverrun, isCalm, isDue, before } = facts
      // Some clients leave even a route that is well, so their absence alone shows nothing.
      const isOver = (isCalm && before.slowdown > QUICKER.slowdown) || (isDue && hasEased(facts))
      return (hadRelief || wasOverrun) && isOver && isQuicker(facts)
    },
  },
  {
    name: 'trouble-has-eased',
    verdict: 'relieved',
    applies: facts =>
      facts.isDue &&
      (!facts.isTroubled || hasEased(facts) || hasGrown(facts, facts.isCut ? facts.gainOverBest : facts.gain)),
  },
  { name: 'no-gain', verdict: 'useless', applies: ({ isDue }) => isDue },
]

/** Returns undefined while the step goes on. Requests that share full cores show no level, however many more are answered. */
export function judgeStep(facts: StepFacts): Verdict | undefined {
  return STEP_RULES.find(({ verdict, applies }) => (verdict !== 'proven' || facts.filledCores === 0) && applies(facts))
    ?.verdict
}

function hasGrown({ hasProbeWaited, factor }: StepFacts, gain: number): boolean {
  return gain > Math.min(hasProbeWaited ? GAIN.withProbe : GAIN.factor, Math.max(GAIN.least, Math.sqrt(factor)))
}

/** A dependency that has become slow stays as slow, and one that ends a pause gives more answers by itself. */
function isQuicker({ before, slowdown }: StepFacts): boolean {
  return !before.isSilent && slowdown < Math.max(QUICKER.slowdown, before.slowdown / QUICKER.factor)
}

function hasEased({ outstanding, before, isSilent }: StepFacts): boolean {
  return before.outstanding > FEW.requests && outstanding < EASED_SHARE * before.outstanding && !isSilent
}
