/** The rules that move a limit on routes, and change its phase (rules H4 to H8). The first one that applies decides. */
import { clamp } from '../policies/decision.ts'
import { type Evidence, type Facts, inFlightOf, type Routes, someHave, totalOf } from './facts.ts'
import type { RouteHistory } from './route-history.ts'
import type { Sample } from './sample.ts'
import type { Advice } from './steering.ts'
import { sumOf } from './sums.ts'

/** A limit is `opening` while it looks for a queue, `steering` near the knee of one, and `stalled` while it sheds load. */
export type Phase = 'opening' | 'steering' | 'stalled'

export interface LimitFacts
  extends Pick<Facts, 'filledCores' | 'hasProbeWaited' | 'isLevelFirm' | 'isStarting' | 'sharedWorkers'> {
  readonly routes: Routes
  readonly value: number
  /** The value with which a rule has ended the last phase. */
  readonly valueBefore: number
  /** The evidence that began the limit. It is undefined if harm to clients began the limit. */
  readonly evidence: Evidence | undefined
  /** True while requests wait because of the limit, and once they have done so during a sample. */
  readonly isHolding: boolean
  readonly hasHeld: boolean
  /** True once a stall or a cut has shown that the instances can be flooded. */
  readonly hasQueued: boolean
  /** True while further instances are starting or being judged. */
  readonly isGrowing: boolean
  /** True while instances start whose workers are known to add up, even if no step has asked for them. */
  readonly areWorkersComing: boolean
  readonly phaseSeconds: number
  /** The time since the limit last changed or a client last left. It is 0 while requests from before the change drain. */
  readonly quietSeconds: number
  /** The answers and the seconds since a client last left. */
  readonly sinceDrop: Pick<Sample, 'answers' | 'seconds'>
  /** The prompt answers of the last seconds, less twice the clients that have left. */
  readonly relief: number
  /** True if an answer has come since the limit last changed. */
  readonly hasAnswers: boolean
  /** Set if a sample has just been completed. `workBefore` is the work of the one before it. */
  readonly sample: Sample | undefined
  readonly workBefore: number | undefined
  /** What the knee says about that sample. */
  readonly advice: Advice | undefined
}

export interface LimitRule {
  readonly name: string
  /** Says why the limit has its value. */
  readonly reason: string
  readonly from: readonly Phase[]
  readonly to: Phase
  /** What the rule tells each route. */
  tell?(route: RouteHistory, from: Phase): void
  /** Returns the next limit, or undefined if the rule does not apply. */
  find(facts: LimitFacts): number | undefined
}

/** A limit lies this factor above the requests that are known to need it. */
export const HEADROOM = 1.3

/** A first limit has room for so many further requests. A slow dependency may need the arrivals of up to this time. */
const FIRST = { requests: 2, slowSeconds: 3 }
/** A flood is cut to twice the most that was at work, plus so many requests. */
const FLOOD_REQUESTS = 4

/** Returns the first value of a limit. Unless that is for a flood, it takes no request's place. */
export function findFirstLimit(routes: Routes, evidence: Evidence | undefined): number {
  const inFlight = inFlightOf(routes)
  const best = sumOf(routes, ({ usualInFlight, working, all }) =>
    Math.max(usualInFlight, working, all.peakPerSecond * all.workSeconds),
  )
  const ifSlow = sumOf(
    routes.filter(({ latency }) => latency.isFirm),
    ({ arrivalsPerSecond, latency }) =>
      arrivalsPerSecond * Math.min(FIRST.slowSeconds, Math.max(latency.recentSeconds, latency.silentSeconds)),
  )
  const values = {
    blocked: inFlight,
    'no-gain': inFlight,
    flood: Math.min(HEADROOM * inFlight, 2 * best + FLOOD_REQUESTS),
    overrun: HEADROOM * Math.max(inFlight, ifSlow),
  }
  return FIRST.requests + values[evidence ?? 'overrun']
}

/** A stall ends at this `relief`, after so many answers and seconds without a lost client, or after the last time without one. */
const RELIEF = { least: 1.2, answers: 2, seconds: 4, mostSeconds: 15 }
/** A stall that blocks the quick requests of its routes is given up after the first time, and for the second. */
const FUTILE_SECONDS = 60
const GIVEN_UP_SECONDS = 300
/** A stall lets this share of the usual work through, within this range. With 1, a long request would hide its end. */
const STALL = { share: 1 / 6, least: 1, most: 4 }
/** A route whose requests have piled up for this long is cut, even if its limit holds nothing back yet. */
const PILED_SECONDS = 3
/** A queue of this multiple of the base is cut if it loses some clients, such as the light ones beside a batch job. */
const DEEP_SLOWDOWN = 4
/** A sample is prompt below the first multiple of the base, or below the second once the instances have been flooded. */
const PROMPT = { slowdown: 1.5, afterQueue: 1.25, lostShare: 0.25 }
/** A limit rises by the first factor while there is no sign of a knee at all, and otherwise by the second. */
const RAISE = { quick: 2.5, careful: 1.5 }
/** A silence raises a limit after the first time, or after the second if the instances have been flooded. */
const MUTE_SECONDS = { first: 1, inQueue: 5 }

export const LIMIT_RULES: readonly LimitRule[] = [
  {
    name: 'stall-has-ended',
    reason: 'Answers come again after a stall, so the routes get their usual requests back.',
    from: ['stalled'],
    to: 'opening',
    tell: route => route.forgetLosses(),
    find(facts) {
      const [{ relief }, { answers, seconds }] = [facts, facts.sinceDrop]
      const dueSeconds = answers >= RELIEF.answers ? RELIEF.seconds : RELIEF.mostSeconds
      return when(relief > RELIEF.least || seconds > dueSeconds, limitAfterStall(facts))
    },
  },
  {
    name: 'stall-is-futile',
    reason: 'Shedding load has cured nothing for a minute, and has blocked requests that would be answered.',
    from: ['stalled'],
    to: 'opening',
    tell: route => route.forgetLosses(GIVEN_UP_SECONDS),
    find: facts =>
      when(facts.phaseSeconds > FUTILE_SECONDS && totalOf(facts.routes, 'answers') > 0, limitAfterStall(facts)),
  },
  {
    name: 'stall',
    reason: 'Nearly all clients leave before their answer, so the instances get time to finish abandoned work.',
    from: ['opening', 'steering'],
    to: 'stalled',
    // If a cut has ended in a stall, the room for long requests may have kept a flood going.
    tell: (route, from) => from === 'steering' && route.forgetLongRequests(),
    find(facts) {
      const usual = STALL.share * sumOf(facts.routes, route => route.usualWorking)
      return when(
        someHave(facts.routes, 'isStalled') && isSettled(facts) && !awaitsStep(facts),
        Math.max(STALL.least, Math.min(STALL.most, usual)),
      )
    },
  },
  {
    name: 'shared-workers',
    reason:
      'All instances together work on no more requests at once than one does, so they share a bottleneck of that size.',
    from: ['opening', 'steering'],
    to: 'steering',
    find: withSample(({ sharedWorkers }) => sharedWorkers && HEADROOM * sharedWorkers + 1),
  },
  {
    name: 'no-queue',
    reason: 'The latency did not follow the limit, so the requests are merely slow.',
    from: ['steering'],
    to: 'opening',
    tell: route => route.excuse(),
    find: ({ advice, sample }) => (advice?.isRefuted ? 2 * sample!.inFlight : undefined),
  },
  {
    name: 'knee',
    reason: 'More requests in flight only made the answers slower.',
    from: ['steering'],
    to: 'steering',
    // A limit that holds nothing back shows little about the knee.
    find: ({ advice, sample, isHolding }) =>
      advice && when(isHolding || 2 * advice.limit < sample!.inFlight, advice.limit),
  },
  {
    name: 'cut-pile',
    reason: 'Far more requests piled up than the instances answer before clients leave.',
    from: ['opening'],
    to: 'steering',
    find: withSample((facts, sample) => {
      const isSwamped = someHave(facts.routes, 'isSwamped') && (facts.isHolding || isHarmed(facts, sample))
      const isPiled = isSwamped || facts.routes.some(route => route.pilingSeconds > PILED_SECONDS)
      return when(isPiled && fallsBehind(facts.routes, sample), cut(facts, sample))
    }),
  },
  {
    name: 'raise',
    reason: 'No queue has shown yet, so the limit rises with each round of answers.',
    from: ['opening'],
    to: 'opening',
    find: withSample((facts, sample) => {
      const isQuick = isPrompt(facts, sample) && !facts.hasQueued && !sample.isMixed
      // The flood that a limit has cut is still in flight, and must not return.
      const reached = facts.evidence === 'flood' ? Math.min(facts.value, sample.inFlight) : sample.inFlight
      const raised = Math.max(facts.value, reached * (isQuick ? RAISE.quick : RAISE.careful))
      const mayRaise = facts.isHolding && !facts.hasProbeWaited && !isPiling(facts.routes) && !isHarmed(facts, sample)
      return when(mayRaise && (isFollowing(facts, sample) || isUntried(facts)), raised)
    }),
  },
  {
    name: 'cut-for-clients',
    reason: 'Clients left or waited for seconds while their requests queued behind the router.',
    from: ['opening'],
    to: 'steering',
    find: withSample((facts, sample) => {
      const isLosing = facts.routes.some(route => route.signs.isLosing && route.longInFlight < 1)
      const isDeep = isLosing && sample.slowdown > DEEP_SLOWDOWN && !facts.isGrowing
      return when((isDeep || isHarmed(facts, sample)) && !awaitsStep(facts), cut(facts, sample))
    }),
  },
  {
    name: 'cut-queue',
    reason: 'A higher limit gave slower answers, and not more of them.',
    from: ['opening'],
    to: 'steering',
    find: withSample((facts, sample) => {
      // Further instances get their chance first, unless a shared dependency is known or likely to be flooded.
      const isFloodable = (facts.hasQueued || facts.isStarting || facts.evidence === 'flood') && !facts.hasProbeWaited
      const isInVain = facts.isHolding && facts.workBefore !== undefined && !isPrompt(facts, sample)
      return when(isInVain && (isFloodable || !facts.isGrowing), cut(facts, sample))
    }),
  },
  {
    name: 'silence',
    reason: 'No answer has come and no client has left, so the requests may be long by nature.',
    from: ['opening', 'steering'],
    to: 'opening',
    find({ routes, evidence, hasQueued, hasAnswers, sample, isHolding, hasProbeWaited, quietSeconds, value }) {
      if (!isHolding || hasProbeWaited || sample !== undefined) return undefined
      const isSlowing = evidence !== undefined && routes.some(({ latency }) => latency.slowdown > PROMPT.slowdown)
      // Where more load has come and some of it is answered, a sample will soon tell more.
      const isFlooded = evidence === 'flood' ? isSlowing || hasAnswers : evidence === 'overrun' && hasAnswers
      if (hasQueued || isFlooded) return when(quietSeconds > MUTE_SECONDS.inQueue, 2 * value)
      // A queue may be growing, so only the usual requests go on.
      const usual = HEADROOM * quietSeconds * sumOf(routes, ({ all }) => all.usualRate.perSecond)
      return when(
        quietSeconds > MUTE_SECONDS.first,
        value + (isSlowing || isPiling(routes) ? usual + FIRST.requests : value),
      )
    },
  },
]

/**
 * At a firm level, the slots bound a flood, and clients leave because they have waited in the router. So new instances get the
 * time to answer, unless they are known to flood something.
 */
function awaitsStep({ isGrowing, areWorkersComing, isLevelFirm, hasQueued }: LimitFacts): boolean {
  return (isGrowing || areWorkersComing) && isLevelFirm && !hasQueued
}

function when(applies: boolean, value: number): number | undefined {
  return applies ? value : undefined
}

function withSample(find: (facts: LimitFacts, sample: Sample) => number | undefined): LimitRule['find'] {
  return facts => facts.sample && find(facts, facts.sample)
}

/** A sample keeps up with the arrivals at this share of them, less a standard error. */
const PACE = 0.8

function fallsBehind(routes: Routes, { throughput, answers }: Sample): boolean {
  return throughput * (1 + 1 / Math.sqrt(answers)) < PACE * sumOf(routes, route => route.steady.arrivals)
}

export function isPiling(routes: Routes): boolean {
  return routes.some(route => route.pilingSeconds > 0)
}

/** After a stall, the routes get their usual requests, and at least these. Half the limit that stalled may be less, down to the fewest. */
const AFTER_STALL = { requests: 8, fewest: 2 }

function limitAfterStall({ routes, valueBefore }: LimitFacts): number {
  const least = clamp(AFTER_STALL.fewest, AFTER_STALL.requests, valueBefore / 2)
  return Math.max(least, HEADROOM * sumOf(routes, route => route.unqueued))
}

/** After a cut or a stall, clients go on leaving for the first time. Those of long requests do so for longer, up to the second. */
const SETTLING = { seconds: 3, mostSeconds: 15, requests: 1.5 }

function isSettled({ hasQueued, phaseSeconds, routes }: LimitFacts): boolean {
  const longest = Math.max(...routes.map(({ longInFlight, all }) => longInFlight / all.usualRate.perSecond || 0))
  const dueSeconds = Math.max(SETTLING.seconds, Math.min(SETTLING.mostSeconds, SETTLING.requests * longest))
  return !hasQueued || phaseSeconds > dueSeconds
}

/** Quick answers among the others refute a queue. So do patient clients of requests that have merely become long. */
function isHarmed({ routes }: LimitFacts, sample: Sample): boolean {
  return someHave(routes, 'isHarmed') && !sample.isMixed && (sample.dropped > 0 || fallsBehind(routes, sample))
}

/** The answers of a deep queue seem prompt if the clients of the slower requests have left. */
function isPrompt({ hasQueued }: LimitFacts, { slowdown, dropped, answers }: Sample): boolean {
  return slowdown < (hasQueued ? PROMPT.afterQueue : PROMPT.slowdown) && dropped < PROMPT.lostShare * answers
}

/** The work has risen if it has grown by this factor, plus so many standard errors. */
const GAIN = { factor: 1.1, errors: 1.5 }

/** Returns true if the answers are prompt, or have become more. */
function isFollowing(facts: LimitFacts, sample: Sample): boolean {
  const needed =
    (GAIN.factor + GAIN.errors / Math.sqrt(sample.answers)) * (facts.workBefore ?? Number.POSITIVE_INFINITY)
  return isPrompt(facts, sample) || sample.work > needed
}

/**
 * A higher limit costs a healthy route nothing, so it is tried before a cut. A young route has no base to judge by. On full
 * cores, further requests could only queue.
 */
function isUntried({ hasQueued, hasHeld, evidence, routes, filledCores }: LimitFacts): boolean {
  return (
    filledCores === 0 &&
    !hasQueued &&
    evidence !== 'flood' &&
    evidence !== 'no-gain' &&
    !(hasHeld && routes.every(({ latency }) => latency.isFirm))
  )
}

/** A first cut keeps at most this share of the requests in flight, and at least so many if there are enough. */
const CUT = { share: 0.6, requests: 8 }

function cut({ routes }: LimitFacts, sample: Sample): number {
  const { work, dropped, slowdown, throughput, inFlight } = sample
  const unqueued = Math.max(
    work,
    sumOf(routes, route => route.unqueued),
  )
  // The base may include a queue. The answers of one second are safe in any case.
  const isDoubtful = (dropped > 0 && slowdown > 2) || someHave(routes, 'isSwamped')
  const wanted = HEADROOM * (isDoubtful ? Math.min(unqueued, throughput) : unqueued)
  return Math.max(sample.leastLimit, Math.min(CUT.share * inFlight, Math.max(CUT.requests, wanted)))
}
