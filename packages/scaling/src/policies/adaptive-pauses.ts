/**
 * A pause is a period without outstanding requests. From the lengths of past pauses, this module plans when during a
 * pause the last instance should run.
 */
import type { Costs } from './adaptive-accounts.ts'
import { clamp } from './decision.ts'

/** A histogram of past pause lengths, with exponential decay. Trailing empty bins are not stored. */
export type Pauses = readonly number[]

/** Bin 0 ends at 1 s, and each further bin ends √2 times later. The last bin has all pauses of more than 26 hours. */
export const PAUSE_BINS = 35
const BIN_STARTS = Array.from({ length: PAUSE_BINS }, (_, bin) => (bin === 0 ? 0 : 2 ** ((bin - 1) / 2)))
/** The decay per recorded pause, so that the histogram covers about the last 32 pauses. */
const FADING = 31 / 32
/**
 * Recording an idle period fades the older ones in the histogram, but less so if it is shorter than this. Otherwise the
 * many short gaps within a burst of requests would erase the long gaps between bursts.
 */
const FULL_FADING_SECONDS = 30
const FADING_SHARE_MIN = 0.01
/**
 * Before any idle periods are recorded, the policy assumes two: one shorter and one longer than this fraction of a cold
 * start's cost in seconds.
 */
const PRIOR_SHARE = 1 / 8
/** Pauses are similar if they lie within this many neighbouring bins, which is a factor of 2.8. */
const SIMILAR_BINS = 3
/** Similar pauses are a habit from this weight on. It takes three of them, even though they have begun to fade. */
const HABIT_WEIGHT_MIN = 2.5

function binOf(seconds: number): number {
  let bin = 0
  while (bin + 1 < PAUSE_BINS && BIN_STARTS[bin + 1]! <= seconds) bin++
  return bin
}

export function recordPause(pauses: Pauses, seconds: number): Pauses {
  const own = binOf(seconds)
  const next = pauses.slice()
  while (next.length <= own) next.push(0)
  const fading = FADING ** clamp(FADING_SHARE_MIN, 1, seconds / FULL_FADING_SECONDS)
  for (let bin = 0; bin < next.length; bin++) next[bin]! *= fading
  next[own]! += 1
  return next
}

/** The period, in seconds since a pause began, in which an instance should be ready. `Infinity` if there is none. */
export interface WarmPeriod {
  readonly from: number
  readonly to: number
  /** The share of the recorded pauses that ended within the period, or undefined if they show no habit. */
  readonly share: number | undefined
}

/** Finds the cheapest plan for a whole pause, and returns its first warm period that is not over at `age`. */
export function planWarmPeriod(pauses: Pauses, costs: Costs, age: number): WarmPeriod {
  const habits = selectHabits(pauses)
  const advantages = computeAdvantages(habits, costs)
  const total = habits.some(weight => weight > 0) ? pauses.reduce((sum, weight) => sum + weight, 0) : 0
  let from: number | undefined = 0
  let ended = 0
  for (let bin = 0; bin < advantages.length; bin++) {
    const start = BIN_STARTS[bin]!
    if (from === undefined && advantages[bin]! > costs.start) {
      from = start
      ended = 0
    } else if (from !== undefined && advantages[bin]! <= 0) {
      if (start > age) return { from, to: start, share: total > 0 ? ended / total : undefined }
      from = undefined
    }
    if (bin < pauses.length) ended += pauses[bin]!
  }
  return { from: Number.POSITIVE_INFINITY, to: Number.POSITIVE_INFINITY, share: undefined }
}

/** Leaves out the pauses that have too few similar ones. They may be chance, so no plan rests on them. */
function selectHabits(pauses: Pauses): Pauses {
  const habits = pauses.map(() => 0)
  for (let first = 0; first < pauses.length; first++) {
    const end = Math.min(pauses.length, first + SIMILAR_BINS)
    let weight = 0
    for (let bin = first; bin < end; bin++) weight += pauses[bin]!
    if (weight >= HABIT_WEIGHT_MIN) for (let bin = first; bin < end; bin++) habits[bin] = pauses[bin]!
  }
  return habits
}

/**
 * Returns, for each bin, the expected saving in instance-seconds if an instance runs during that bin. An instance at
 * the end of a bin is worth at least zero, because it can be stopped, and at most the cost of a start.
 */
function computeAdvantages(pauses: Pauses, costs: Costs): readonly number[] {
  const last = Math.min(PAUSE_BINS - 1, Math.max(pauses.length, binOf(costs.coldStart) + 1))
  const prior = (bin: number): number => imaginedReaching(BIN_STARTS[bin]! / (PRIOR_SHARE * costs.coldStart))
  const advantages = new Array<number>(last + 1).fill(0)
  let reaching = prior(last) + (last < pauses.length ? pauses[last]! : 0)
  let laterSaving = 0
  for (let bin = last - 1; bin >= 0; bin--) {
    const ending = (bin < pauses.length ? pauses[bin]! : 0) + prior(bin) - prior(bin + 1)
    reaching += ending
    const idleCost = (BIN_STARTS[bin + 1]! - BIN_STARTS[bin]!) * (reaching - ending / 2)
    const saving = costs.coldStart * ending - idleCost + laterSaving
    advantages[bin] = saving / reaching
    laterSaving = Math.max(0, Math.min(costs.start * reaching, saving))
  }
  return advantages
}

/**
 * Returns how many of the two idle periods that are assumed in advance (the prior) last at least this long. With no
 * recorded ones, they keep an idle instance running for as long as a cold start costs.
 */
function imaginedReaching(relativeAge: number): number {
  return relativeAge < 1 ? 2 - relativeAge : 1 / relativeAge
}
