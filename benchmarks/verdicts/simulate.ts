import { createPrng, type Prng } from '@waiter/base'
import {
  bucketOfCount,
  isForNewest,
  LATENCY_BUCKETS,
  latencyBucket,
  OVERTIME_MS,
  PROBATION_MS,
  type TrafficFigures,
} from '@waiter/services'
import type { Deployment } from './mix.ts'
import type { Rule } from './rules.ts'

/** The leader looks at a version on probation this often. */
const LOOK_MS = 250
/** A request that hangs fails after this time. */
const TIMEOUT_MS = 30_000
/** The standard deviation of the logarithm of the latency. */
const LATENCY_SIGMA = 0.6
/** The leader takes the old version's last minute, or its whole life if that minute had fewer than 50 requests. */
const PAST = { recentMs: 60_000, requestsMin: 50, lifeMs: 1_800_000 }

export interface Outcome {
  /** Undefined if the version was kept. */
  readonly withdrawnAtMs: number | undefined
  readonly reason?: string
  /** The requests of the new version that had failed or were hanging at its withdrawal. */
  readonly harmed: number
  /** The requests that went to the old version for a comparison. */
  readonly diverted: number
}

interface Result {
  readonly tookMs: number
  readonly isFailed: boolean
}

class Totals {
  begun = 0
  ended = 0
  finished = 0
  failed = 0
  readonly latencyCounts = new Array<number>(LATENCY_BUCKETS).fill(0)

  add({ tookMs, isFailed }: Result): void {
    this.ended += 1
    this.finished += 1
    if (isFailed) this.failed += 1
    this.latencyCounts[latencyBucket(tookMs)]! += 1
  }
}

/** Plays one probation, from the takeover at time 0. Every rule gets the same requests at the same times. */
export function simulate(deployment: Deployment, rule: Rule, seed: number): Outcome {
  const random = createPrng(seed)
  const pauseMs = (): number => (-Math.log(1 - random.next()) * 1_000) / deployment.perSecond
  const [own, other] = [new Totals(), new Totals()]
  const judge = rule(deployment, playPast(deployment, random, pauseMs), { nowMs: 0, own, other })
  /** The requests that end before each look. */
  const endings = new Map<number, [Totals, Result][]>()
  let [arrivalMs, isCompared, isWatched] = [pauseMs(), false, false]
  for (let look = 1; look * LOOK_MS <= PROBATION_MS + (isWatched ? OVERTIME_MS : 0); look++) {
    const nowMs = look * LOOK_MS
    for (; arrivalMs <= nowMs; arrivalMs += pauseMs()) {
      const to = isCompared && !isForNewest(bucketOfCount(own.begun + other.begun), { percent: 50 }) ? other : own
      const result = answer(deployment, random, arrivalMs, to === own ? own.begun : undefined)
      const endsAt = Math.max(look, Math.ceil((arrivalMs + result.tookMs) / LOOK_MS))
      if (!endings.has(endsAt)) endings.set(endsAt, [])
      endings.get(endsAt)!.push([to, result])
      to.begun += 1
    }
    // The leader does not look at a version that has neither requests nor an open doubt.
    if (endings.size === 0 && !isWatched) continue
    for (const [to, result] of endings.get(look) ?? []) to.add(result)
    endings.delete(look)
    const verdict = judge({ nowMs, own, other })
    if (verdict.kind === 'withdraw') {
      const harmed = own.failed + own.begun - own.ended
      return { withdrawnAtMs: nowMs, reason: verdict.reason, harmed, diverted: other.begun }
    }
    isWatched = verdict.kind === 'doubt'
    isCompared = verdict.kind === 'doubt' && verdict.isCompared
  }
  return { withdrawnAtMs: undefined, harmed: own.failed, diverted: other.begun }
}

function playPast(deployment: Deployment, random: Prng, pauseMs: () => number): TrafficFigures {
  const past = new Totals()
  if (!deployment.hasPast) return past
  let endMs = PAST.recentMs
  for (let agoMs = pauseMs(); agoMs < PAST.lifeMs; agoMs += pauseMs()) {
    if (agoMs >= endMs && past.finished >= PAST.requestsMin) break
    if (agoMs >= endMs) endMs = PAST.lifeMs
    const result = answer(deployment, random, -agoMs, undefined)
    if (result.tookMs <= agoMs) past.add(result)
  }
  return past
}

/** @param count how many requests the new version has had, or undefined for a request of the old one */
function answer(deployment: Deployment, random: Prng, atMs: number, count: number | undefined): Result {
  const [first, second, usual, own, shared] = [
    random.next(),
    random.next(),
    random.next(),
    random.next(),
    random.next(),
  ]
  const normal = Math.sqrt(-2 * Math.log(1 - first)) * Math.cos(2 * Math.PI * second)
  let tookMs = deployment.medianMs * Math.exp(LATENCY_SIGMA * normal)
  let isFailed = usual < deployment.usualFailures
  if (count !== undefined) {
    tookMs *= slowdownOf(deployment, atMs, count)
    isFailed ||= own < failingShareOf(deployment, atMs)
  }
  const { outage } = deployment
  const leftMs = outage === undefined || atMs < outage.fromMs ? 0 : outage.fromMs + outage.lengthMs - atMs
  if (outage !== undefined && leftMs > 0 && shared < outage.share) {
    if (outage.kind === 'errors') isFailed = true
    else tookMs += outage.kind === 'slow' ? outage.delayMs : leftMs
  }
  return tookMs >= TIMEOUT_MS ? { tookMs: TIMEOUT_MS, isFailed: true } : { tookMs, isFailed }
}

function slowdownOf({ defect, slowFactor, slowStart }: Deployment, atMs: number, count: number): number {
  if (defect === 'hang') return Number.POSITIVE_INFINITY
  const lasting = defect === 'slow' ? slowFactor : 1
  if (slowStart === undefined) return lasting
  const left = 1 - (slowStart.unit === 'ms' ? atMs : count) / slowStart.length
  return left <= 0 ? lasting : lasting * slowStart.factor ** (slowStart.fades ? left : 1)
}

function failingShareOf({ defect, failingShare, failsAfterMs, failingStart }: Deployment, atMs: number): number {
  if (defect === 'all-fail' || (defect === 'fails-later' && atMs >= failsAfterMs)) return 1
  const atStart = failingStart !== undefined && atMs < failingStart.lengthMs ? failingStart.share : 0
  return Math.max(atStart, defect === 'some-fail' ? failingShare : 0)
}
