import {
  bucketBounds,
  medianBucket,
  Probation,
  type TrafficFigures,
  type TrafficLook,
  type VersionVerdict,
} from '@waiter/services'
import type { Deployment } from './mix.ts'

/** Begins to judge one deployment at its takeover. @returns the function that judges each later look */
export type Rule = (
  deployment: Deployment,
  usual: TrafficFigures,
  first: TrafficLook,
) => (look: TrafficLook) => VersionVerdict

/** The default `fallback-period-secs`. The old version stops after it. */
const FALLBACK_MS = 300_000
const SAMPLES_MIN = 50

export const RULES = {
  current: ({ setup }, usual, first) => {
    const probation = new Probation({ usual, tookOverAtMs: first.nowMs, hasSessions: false }, first)
    const hasMigrated = setup === 'migrated'
    return look => probation.review(look, { mayCompare: setup !== 'alone' && look.nowMs < FALLBACK_MS, hasMigrated })
  },
  /** Compares all requests since the takeover with the old version's past. */
  '0.3.0': (_deployment, usual) => {
    const before = usual.finished < SAMPLES_MIN ? 0 : usual.failed / usual.finished
    const errorLimit = Math.min((1 + before) / 2, Math.max(before + 0.1, before * 3))
    const usualMs = medianOf(usual)?.toMs ?? Number.POSITIVE_INFINITY
    const hangingMs = Math.max(10 * usualMs, usualMs + 2_000)
    const samples: { readonly atMs: number; readonly begun: number }[] = []
    let [next, begun] = [0, 0]
    return ({ nowMs, own }) => {
      samples.push({ atMs: nowMs, begun: own.begun })
      while (samples[next]!.atMs <= nowMs - hangingMs) begun = samples[next++]!.begun
      if (own.finished >= SAMPLES_MIN && lowerBound(own) > errorLimit)
        return { kind: 'withdraw', code: 'error-rate', reason: '' }
      const isSlow = (medianOf(own)?.fromMs ?? 0) > Math.max(5 * usualMs, usualMs + 100)
      const isHanging = begun >= SAMPLES_MIN && (begun - own.ended) * 2 > begun
      return isSlow || isHanging ? { kind: 'withdraw', code: 'latency', reason: '' } : { kind: 'keep' }
    }
  },
} satisfies Record<string, Rule>

function medianOf({ finished, latencyCounts }: TrafficFigures) {
  const bucket = finished < SAMPLES_MIN ? undefined : medianBucket(latencyCounts)
  return bucket === undefined ? undefined : bucketBounds(bucket)
}

/** The lower bound of the failure rate, by the Wilson score interval at 99 % confidence. */
function lowerBound({ failed, finished }: TrafficFigures): number {
  const [z, share] = [2.576, failed / finished]
  const spread = z * Math.sqrt((share * (1 - share) + (z * z) / (4 * finished)) / finished)
  return (share + (z * z) / (2 * finished) - spread) / (1 + (z * z) / finished)
}
