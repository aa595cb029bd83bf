import { countOf } from '@waiter/base'
import type { PolicyInput, ScaleDecision, ScaleSnapshot, ScaleSpec, ScalingPolicy } from '../scaling-policy.ts'
import { Decision, describeAmount } from './decision.ts'
import { computeReplacements } from './replacements.ts'

/** A target that exceeds a whole number by at most this much does not add an instance. */
const TARGET_TOLERANCE = 0.01
/** The tolerance for floating-point errors. For example, 100 * 1.1 is slightly more than 110. */
const ARITHMETIC_NOISE = 1e-9
/** A target that changes by less than this many instances per second counts as settled. */
const TARGET_STILLNESS_PER_SECOND = 1e-6
/**
 * The next decision is due when the target will have moved by about this many instances, but within `NEXT_SECONDS_MIN`
 * to `NEXT_SECONDS_MAX`.
 */
const TARGET_STEP = 0.05
const NEXT_SECONDS_MIN = 1
const NEXT_SECONDS_MAX = 5

/** The `waiter` policy: an exponential moving average of the instances that the outstanding requests need. */
export const waiterPolicy: ScalingPolicy<number> = {
  name: 'waiter',
  decide(input: PolicyInput<number>) {
    const decision = decideScale(input.spec, input.snapshot, input.memory, input.elapsedSeconds)
    return { decision, memory: decision.target, nextSeconds: computeNextSeconds(input, decision.target) }
  },
}

function computeNextSeconds({ memory, snapshot, elapsedSeconds }: PolicyInput<number>, target: number): number {
  if (elapsedSeconds === undefined || elapsedSeconds <= 0) return NEXT_SECONDS_MIN
  const movedPerSecond = Math.abs(target - (memory ?? snapshot.scheduled)) / elapsedSeconds
  if (movedPerSecond < TARGET_STILLNESS_PER_SECOND) return Number.POSITIVE_INFINITY
  return Math.max(NEXT_SECONDS_MIN, Math.min(NEXT_SECONDS_MAX, TARGET_STEP / movedPerSecond))
}

/**
 * Decides how many instances to request (rules W1 to W8).
 *
 * ```
 * ideal  = ceil(outstanding * scaleFactor / concurrencyLevel)
 * f'     = 1 - (1 - f)^elapsedSeconds                              up and down each with its factor
 * target = clamp(min, max, f' * ideal + (1 - f') * previousTarget) up if that rises, else down
 * delta  = target - requested
 * ```
 * The exponent counts fractions of seconds, so that two decisions half a second apart weigh exactly as much as one
 * after a second. (Whole seconds, as in the original Waiter, make the smoothing depend on when the loop happens to run.)
 *
 * @param previousTarget `target` of the previous decision; undefined: what is scheduled now
 * @param elapsedSeconds since then; undefined (first decision): nothing is scaled
 *
 * @example
 * decideScale(spec, { outstanding: 10, requested: 1, ... }, 1, 1) // target 1.9, scale up by 1
 */
export function decideScale(
  spec: ScaleSpec,
  snapshot: ScaleSnapshot,
  previousTarget: number | undefined,
  elapsedSeconds: number | undefined,
): ScaleDecision {
  const previous = previousTarget ?? snapshot.scheduled
  if (elapsedSeconds === undefined) return decideNothing(snapshot, previous)
  const ideal = computeIdeal(spec, snapshot.outstanding)
  const target = computeTarget(spec, ideal, previous, Math.max(0, elapsedSeconds))
  const wanted = snapshot.requested + computeAmount(spec, snapshot, ideal, target)
  const scaleTo = Math.max(spec.minInstances, wanted + computeReplacements(spec, snapshot, wanted))
  const { outstanding, healthy } = snapshot
  const { concurrencyLevel, minInstances, maxInstances } = spec
  const expired = snapshot.expiredHealthy + snapshot.expiredUnhealthy
  const facts = { wanted: ideal, outstanding, healthy, expired, concurrencyLevel, minInstances, maxInstances }
  return new Decision(target, scaleTo, snapshot.requested, facts, explain)
}

/** Returns how many instances could serve all outstanding requests at once. */
export function computeIdeal(spec: ScaleSpec, outstanding: number): number {
  return Math.ceil((outstanding * spec.scaleFactor) / spec.concurrencyLevel - ARITHMETIC_NOISE)
}

function computeTarget(spec: ScaleSpec, ideal: number, previous: number, elapsedSeconds: number): number {
  const up = moveTowards(previous, ideal, spec.scaleUpFactor, elapsedSeconds)
  const down = moveTowards(previous, ideal, spec.scaleDownFactor, elapsedSeconds)
  const moved = up >= previous ? up : down
  return Math.max(spec.minInstances, Math.min(spec.maxInstances, moved))
}

function moveTowards(from: number, to: number, factorPerSecond: number, elapsedSeconds: number): number {
  const share = 1 - (1 - factorPerSecond) ** elapsedSeconds
  return from + share * (to - from)
}

function computeAmount(spec: ScaleSpec, snapshot: ScaleSnapshot, ideal: number, target: number): number {
  const { requested } = snapshot
  const delta = target - requested
  if (Math.abs(delta) < spec.jitterThreshold) return 0
  if (delta > 0 && ideal <= requested && requested >= spec.minInstances) return 0
  return Math.ceil(delta - TARGET_TOLERANCE) + 0
}

function decideNothing(snapshot: ScaleSnapshot, target: number): ScaleDecision {
  return {
    wanted: target,
    target,
    scaleTo: snapshot.requested,
    amount: 0,
    label: 'stable',
    reason: 'First look at this service: nothing to compare with yet.',
  }
}

/** The inputs of a decision's reason. They are kept small, because the leader holds one decision per service. */
interface Facts extends Pick<ScaleSpec, 'concurrencyLevel' | 'minInstances' | 'maxInstances'> {
  /** The ideal number of instances. */
  readonly wanted: number
  readonly outstanding: number
  readonly healthy: number
  readonly expired: number
}

function explain(facts: Facts, { target, scaleTo, amount }: ScaleDecision): string {
  const { wanted: ideal, outstanding, healthy, expired } = facts
  const requested = scaleTo - amount
  const need = `${outstanding === 1 ? 'needs' : 'need'} ${countOf(ideal, 'instance')}`
  return [
    `${countOf(outstanding, 'request')} ${need} at concurrency ${facts.concurrencyLevel}`,
    describeTarget(facts, target),
    `${healthy} of ${requested} healthy${expired > 0 ? `, ${expired} expired` : ''}: ${describeAmount(amount)}.`,
  ].join('; ')
}

function describeTarget({ wanted: ideal, minInstances, maxInstances }: Facts, target: number): string {
  if (target === maxInstances && ideal > target) return `the maximum is ${target}`
  if (target === minInstances && ideal < target) return `the minimum is ${target}`
  return `the moving average is ${Number(target.toFixed(2))}`
}
