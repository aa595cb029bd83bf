/** The algorithm of the Knative Pod Autoscaler (rules KP1 to KP9). Routers play the part of its activator. */
import { countOf } from '@waiter/base'
import type { KpaSettings, PolicyInput, ScaleDecision, ScalingPolicy } from '../scaling-policy.ts'
import { clamp, conclude, decideWithinBounds } from './decision.ts'
import { advance, averageOf, EMPTY_WINDOW, type MetricWindow, secondsUntilEmpty } from './kpa-window.ts'
import { trafficOf } from './traffic.ts'

export const DEFAULT_KPA: KpaSettings = {
  metric: 'concurrency',
  target: 0,
  targetUtilizationPercentage: 70,
  windowSecs: 60,
  panicWindowPercentage: 10,
  panicThresholdPercentage: 200,
  maxScaleUpRate: 1_000,
  maxScaleDownRate: 2,
  scaleDownDelaySecs: 0,
  scaleToZeroRetentionSecs: 0,
  initialScale: 1,
  activationScale: 1,
  aggregation: 'linear',
}

const TICK_SECONDS = 2
const DEFAULT_RPS_TARGET = 200
const TARGET_MIN = 0.01
/**
 * A factor that absorbs floating-point errors before rounding up, so that 2.1 / 0.7 gives 3 instances rather than 4.
 */
const ROUNDING_TOLERANCE = 1 - 1e-9

/** The rules that can override the instance count from the stable window, with their wording in reasons. */
const OVERRIDES = {
  rate: 'the limit on the scaling rate allows',
  activation: 'the activation scale is',
  panic: 'panic mode wants',
  delay: 'the scale-down delay keeps',
  initial: 'the initial scale is',
  retention: 'the wait before scaling to zero keeps',
} as const

/**
 * The result of the autoscaler's last periodic evaluation (tick). Times are in seconds since the metric window began.
 */
interface Tick {
  readonly at: number
  readonly wanted: number
  /** The averages measured at the tick. Undefined before the first tick. */
  readonly measured: Measured | undefined
  readonly override: keyof typeof OVERRIDES | undefined
  /**
   * When the load last reached Knative's panic threshold. Panic mode ends one stable window (the long averaging period)
   * after this time.
   */
  readonly overThresholdAt: number
  /** The highest instance count since panic mode began, or 0 outside panic mode. */
  readonly panicPeak: number
  /** The recent instance counts that can still become the maximum within the scale-down delay, highest first. */
  readonly delayed: readonly { readonly at: number; readonly wanted: number }[]
  /** The time since which no instance has been needed. */
  readonly inactiveAt: number | undefined
}

interface Measured {
  readonly metric: KpaSettings['metric']
  readonly target: number
  readonly stable: number
  readonly stableSeconds: number
  readonly panic: number
  readonly panicSeconds: number
}

export interface KpaMemory {
  readonly window: MetricWindow
  readonly tick: Tick
  readonly outstanding: number
  readonly hasReachedInitialScale: boolean
}

export const kpaPolicy: ScalingPolicy<KpaMemory> = {
  name: 'kpa',
  decide(input: PolicyInput<KpaMemory>) {
    const { spec, snapshot } = input
    const settings = spec.kpa === undefined ? DEFAULT_KPA : { ...DEFAULT_KPA, ...spec.kpa }
    const before = input.memory ?? firstMemory(input, settings)
    const { outstanding, healthy } = snapshot
    const seconds = input.memory === undefined ? 0 : Math.max(0, input.elapsedSeconds ?? 0)
    const traffic = trafficOf(input, before.outstanding, seconds)
    const amount = settings.metric === 'rps' ? traffic.arrivals : traffic.requestSeconds
    const hasReachedInitialScale =
      before.hasReachedInitialScale || healthy >= Math.min(settings.initialScale, spec.maxInstances)
    let { tick } = before
    let window = advance(before.window, seconds, amount, before.outstanding === 0, settings.windowSecs)
    const isUsed = outstanding > 0 || traffic.arrivals > 0
    if (isUsed && tick.wanted === 0 && (spec.minInstances === 0 || healthy === 0)) {
      // A service without instances reports no metrics, so its window starts again.
      window = { ...EMPTY_WINDOW, current: amount }
      tick = beforeFirstTick(Math.max(1, settings.activationScale), 0)
    } else if (window.now >= tick.at + TICK_SECONDS) {
      tick = runTick(input, settings, tick, window, hasReachedInitialScale)
    }
    // Keep one instance for a used service. The leader keeps one only while a request is outstanding, and that request
    // may end before the policy's next periodic evaluation (tick) has seen it.
    if (isUsed && tick.wanted === 0) tick = { ...tick, wanted: 1, override: 'retention', inactiveAt: undefined }
    const memory = { window, tick, outstanding, hasReachedInitialScale }
    return {
      decision: decideWithinBounds(spec, snapshot, tick, explain),
      memory,
      nextSeconds: computeNextSeconds(memory, settings, spec.minInstances),
    }
  },
}

/** Creates the initial state. With several instances it starts in panic mode, so that a leader change stops none. */
function firstMemory({ snapshot }: PolicyInput<KpaMemory>, settings: KpaSettings): KpaMemory {
  const { healthy, requested, outstanding } = snapshot
  const isNew = healthy === 0 && requested + outstanding > 0
  const wanted = Math.max(requested, isNew ? settings.initialScale : 0)
  const tick = beforeFirstTick(wanted, healthy > 1 ? healthy : 0)
  return { window: EMPTY_WINDOW, tick, outstanding: 0, hasReachedInitialScale: !isNew }
}

function beforeFirstTick(wanted: number, panicPeak: number): Tick {
  return {
    at: 0,
    wanted,
    measured: undefined,
    override: undefined,
    overThresholdAt: 0,
    panicPeak,
    delayed: [],
    inactiveAt: undefined,
  }
}

function measure(settings: KpaSettings, slots: number, window: MetricWindow): Measured {
  const { metric, windowSecs, aggregation } = settings
  const total = metric === 'rps' ? settings.target || DEFAULT_RPS_TARGET : Math.min(settings.target || slots, slots)
  const panicSeconds = Math.max(1, Math.round((windowSecs * settings.panicWindowPercentage) / 100))
  return {
    metric,
    target: Math.max(TARGET_MIN, (total * settings.targetUtilizationPercentage) / 100),
    stable: averageOf(window, windowSecs, aggregation),
    stableSeconds: windowSecs,
    panic: averageOf(window, panicSeconds, aggregation),
    panicSeconds,
  }
}

function instancesFor(average: number, target: number): number {
  return Math.ceil((average / target) * ROUNDING_TOLERANCE)
}

function runTick(
  { spec, snapshot }: PolicyInput<KpaMemory>,
  settings: KpaSettings,
  last: Tick,
  window: MetricWindow,
  hasReachedInitialScale: boolean,
): Tick {
  const at = window.now - (window.now % TICK_SECONDS)
  const measured = measure(settings, spec.concurrencyLevel, window)
  const ready = Math.max(1, snapshot.healthy)
  const fewest = Math.floor(ready / settings.maxScaleDownRate)
  const most = Math.ceil(ready * settings.maxScaleUpRate)
  const forStable = instancesFor(measured.stable, measured.target)
  const forPanic = instancesFor(measured.panic, measured.target)
  let wanted = clamp(fewest, most, forStable)
  let override: Tick['override'] = wanted === forStable ? undefined : 'rate'
  const raise = (to: number, why: keyof typeof OVERRIDES): void => {
    if (to <= wanted) return
    wanted = to
    override = why
  }
  if (forStable > 0) raise(settings.activationScale, 'activation')

  const isOver = forPanic / ready >= settings.panicThresholdPercentage / 100
  const overThresholdAt = isOver ? at : last.overThresholdAt
  const isPanicking = isOver || (last.panicPeak > 0 && at <= overThresholdAt + settings.windowSecs)
  if (isPanicking) raise(Math.max(last.panicPeak, clamp(fewest, most, forPanic)), 'panic')
  const panicPeak = isPanicking ? wanted : 0

  const delayed = last.delayed.filter(past => past.wanted > wanted && past.at > at - settings.scaleDownDelaySecs)
  if (settings.scaleDownDelaySecs > 0) delayed.push({ at, wanted })
  raise(delayed[0]?.wanted ?? 0, 'delay')
  if (!hasReachedInitialScale) raise(settings.initialScale, 'initial')

  const isActive = wanted > 0 || snapshot.outstanding > 0 || window.current > 0 || at < settings.windowSecs
  const inactiveAt = isActive ? undefined : (last.inactiveAt ?? at)
  const isRetained = inactiveAt === undefined || at < inactiveAt + settings.scaleToZeroRetentionSecs
  if (last.wanted > 0 && isRetained) raise(1, 'retention')
  return { at, wanted, measured, override, overThresholdAt, panicPeak, delayed, inactiveAt }
}

/** Returns the time until the next decision. For an idle service, it skips ticks that cannot change the result. */
function computeNextSeconds({ window, tick, outstanding }: KpaMemory, settings: KpaSettings, min: number): number {
  const untilTick = tick.at + TICK_SECONDS - window.now
  const untilEmpty = secondsUntilEmpty(window, settings.windowSecs)
  const lastLoadAt = window.now + untilEmpty - settings.windowSecs
  const hasNewLoad = outstanding > 0 || (untilEmpty > 0 && Math.round(lastLoadAt) > tick.at)
  const mayPanic = tick.panicPeak > 0 || (tick.measured !== undefined && tick.measured.panic > tick.measured.target)
  if (hasNewLoad || mayPanic || (tick.delayed.length > 0 && untilEmpty > 0)) return untilTick
  if (tick.wanted <= min) return Number.POSITIVE_INFINITY
  return tick.wanted > 1 ? untilTick : Math.max(untilTick, untilEmpty - TICK_SECONDS)
}

function explain({ measured, wanted, override }: Tick, decision: ScaleDecision): string {
  if (measured === undefined)
    return conclude(`There are no metrics yet, so the service gets ${countOf(wanted, 'instance')}`, wanted, decision)
  const { stable, panic, target } = measured
  const why =
    `${measured.metric === 'rps' ? 'Requests per second' : 'Concurrency'} averaged ${stable.toFixed(2)} over ` +
    `${measured.stableSeconds} s and ${panic.toFixed(2)} over ${measured.panicSeconds} s; a target of ` +
    `${target.toFixed(2)} calls for ${countOf(instancesFor(stable, target), 'instance')}`
  return conclude(override === undefined ? why : `${why}, but ${OVERRIDES[override]} ${wanted}`, wanted, decision)
}
