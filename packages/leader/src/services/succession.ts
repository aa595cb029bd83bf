import type { Millis } from '@waiter/base'
import type { SuccessionRequest, SuccessionState } from '@waiter/protocol'
import { computeSuccessorSize, decideTakeover, type Handover, scaleSpecOf, type TakeoverConfig } from '@waiter/scaling'
import {
  findCrashLoop,
  isSingleInstance,
  OVERTIME_MS,
  Probation,
  type TrafficFigures,
  type TrafficLook,
  type VersionTraffic,
  type VersionVerdict,
} from '@waiter/services'
import { countAdmitted } from './count-admitted.ts'
import { hashCommand } from './known-work.ts'
import type { ManagedService } from './managed-service.ts'
import type { Migrations } from './migrations.ts'

/** The cluster's settings for rollouts of new versions (docs/reference/versions.md). */
export interface SuccessionSettings {
  readonly takeover: TakeoverConfig
  /** The probation period: how long after a takeover the new version is compared with its predecessor. */
  readonly probationMs: number
  /** How long the predecessor keeps its size in case of a rollback. */
  readonly holdMs: number
}

/** A new version that is starting, or has requests during its probation, is reviewed at least this often. */
const LOOK_EVERY_MS = 250
/** A version is bad if no instance can start for this long, even if none has failed, such as without its image. */
const PROBLEM_MS_MAX = 30_000
const MIGRATED = 'Its migration has run, so the version before it now meets the new data.'
const IN_DOUBT =
  'More of its requests fail or are slow than before the update. Waiter is finding out whether it is at fault.'
const COMPARED = 'The version before it gets some of the requests for a comparison.'

/**
 * The rollout of one version over another. The new version first grows to the required size, then serves on probation.
 * This class holds the state and calls the pure rules; `SuccessionController` acts on the results.
 */
export class Succession {
  readonly request: SuccessionRequest
  readonly successor: ManagedService
  /** Undefined if the previous version has no service, for example because it was idle for long. */
  readonly predecessor: ManagedService | undefined
  /** True if the rollout record allows a withdrawal. Requests then wait for the verdict, instead of failing. */
  isWithdrawable = false
  /** When the leader saw a write that has ended the chance of a withdrawal, while requests waited for it. */
  outdatedAtMs: Millis | undefined
  readonly #migrations: Migrations
  /** Since when no instance of the successor can start, or null. */
  #problemSinceMs: Millis | null = null
  #kind: SuccessionState['kind'] = 'pending'
  #reason = 'It is being started.'
  #wanted = 1
  #isHandoverDue = true
  #startedAtMs: Millis
  #healthySinceMs: Millis | null = null
  #readyAtMs: Millis = 0
  /** Until this time, routers may still report requests that were made under the previous leader. */
  #settledAtMs: Millis = Number.NEGATIVE_INFINITY
  /** The predecessor's traffic statistics from the time when it served the load. */
  #baseline: TrafficFigures
  /** Judges the successor's requests. It exists while the successor serves. */
  #probation: Probation | undefined
  #doubt: Extract<VersionVerdict, { kind: 'doubt' }> | undefined

  constructor(
    request: SuccessionRequest,
    successor: ManagedService,
    predecessor: ManagedService | undefined,
    migrations: Migrations,
    nowMs: Millis,
  ) {
    this.request = request
    this.successor = successor
    this.predecessor = predecessor
    this.#migrations = migrations
    this.#startedAtMs = nowMs
    this.#baseline = predecessor?.traffic.copy() ?? NO_TRAFFIC
  }

  get isPending(): boolean {
    return this.#kind === 'pending'
  }

  get isWithdrawn(): boolean {
    return this.#kind === 'withdrawn'
  }

  /** Resumes a takeover that the rollout record shows. */
  resume(readyAtMs: Millis, settledAtMs: Millis): void {
    this.#kind = 'ready'
    this.#reason = 'It has taken over.'
    this.#readyAtMs = readyAtMs
    this.#settledAtMs = settledAtMs
    this.#isHandoverDue = false
  }

  /** Returns what the predecessor has learned, until the first call after the takeover. A level holds only for its command, and the new code may have mended a leak. */
  takeHandover(): Handover | undefined {
    const [isDue, learner] = [this.isPending || this.#isHandoverDue, this.predecessor?.learner]
    this.#isHandoverDue = this.isPending
    if (!isDue || learner === undefined) return undefined
    const [{ trouble, reserve, reserveAgeSeconds, ...level } = {}, { share }] = [learner.learned, this.request]
    const [before, after] = [this.predecessor!, this.successor].map(({ definition }) =>
      hashCommand(definition.effective),
    )
    const kept = {
      ...(before === after && !level.isByMemory && level),
      ...(reserveAgeSeconds !== undefined && { reserveAgeSeconds }),
    }
    // A limit or a reserve for all requests does not fit a version that gets only some of them.
    return {
      ...kept,
      ...(share >= 1 && { trouble }),
      ...(reserve && { reserve: Math.ceil(Math.min(1, share) * reserve) }),
    }
  }

  /** Returns how many instances the successor needs now. */
  computeWanted(): number {
    const { successor, predecessor, request } = this
    if (predecessor === undefined) return this.#wanted
    const { learner } = predecessor
    const size = computeSuccessorSize({
      predecessor: {
        target: predecessor.lastDecision?.target ?? predecessor.requested,
        // A queue that more instances could not shorten calls for none.
        outstanding: Math.min(
          predecessor.usage().outstanding,
          (learner?.growthLimit?.atMost ?? Number.POSITIVE_INFINITY) * predecessor.level,
          learner?.finding.growth?.hasHelped === false ? countAdmitted(predecessor) : Number.POSITIVE_INFINITY,
        ),
        spec: scaleSpecOf(predecessor.definition.effective, { isStale: false }),
      },
      successor: scaleSpecOf(successor.definition.effective, { isStale: false }),
      share: request.share,
    })
    this.#wanted = Math.min(size, successor.scaler.instanceLimit)
    return this.#wanted
  }

  /**
   * Handles a router's repeated request for the rollout. A successor that can no longer serve becomes pending again.
   */
  restart(nowMs: Millis): void {
    if (this.#kind !== 'ready' || this.successor.healthyCount > 0) return
    this.#kind = 'pending'
    this.#reason = 'It is not healthy any more.'
    this.#startedAtMs = nowMs
    this.#healthySinceMs = null
    this.#probation = undefined
    this.#baseline = this.predecessor?.traffic.recent() ?? NO_TRAFFIC
  }

  /** @returns whether the state has changed, and when the next review is due */
  review(settings: SuccessionSettings, nowMs: Millis): { readonly isChanged: boolean; readonly nextMs: Millis } {
    if (this.#kind === 'withdrawn') return { isChanged: false, nextMs: Number.POSITIVE_INFINITY }
    if (this.#kind === 'pending')
      return { isChanged: this.#reviewPending(settings, nowMs), nextMs: nowMs + LOOK_EVERY_MS }
    if (nowMs < this.#settledAtMs || this.#probation === undefined) {
      this.#baseline = this.predecessor?.traffic.copy() ?? NO_TRAFFIC
      this.#beginProbation(nowMs)
    }
    // Without requests, the verdict changes only through events, each of which causes a review.
    const isBusy =
      nowMs < this.#settledAtMs || this.successor.usage().outstanding > 0 || this.successor.problem !== null
    return { isChanged: false, nextMs: isBusy ? nowMs + LOOK_EVERY_MS : this.#endsAtMs(settings) }
  }

  /** While a version is in doubt, time alone can bring a verdict. */
  get nextLookInMs(): Millis {
    return this.#doubt === undefined ? Number.POSITIVE_INFINITY : LOOK_EVERY_MS
  }

  isOver(settings: SuccessionSettings, nowMs: Millis): boolean {
    return this.#kind === 'ready' && nowMs >= this.#endsAtMs(settings)
  }

  /** How much longer the probation lasts, so that an open doubt can come to a verdict. */
  get overtimeMs(): Millis {
    return this.#doubt === undefined ? 0 : OVERTIME_MS
  }

  #endsAtMs(settings: SuccessionSettings): Millis {
    return this.#readyAtMs + settings.probationMs + this.overtimeMs
  }

  /** Returns the time until which the predecessor keeps its size. */
  holdsPredecessorUntilMs(settings: SuccessionSettings): Millis {
    return this.#kind === 'ready' && this.request.withdrawIfBad ? this.#readyAtMs + settings.holdMs : 0
  }

  /**
   * Judges the successor if it may be withdrawn.
   * @returns the verdict, and whether routers must be told of a change of the doubt
   */
  judge(nowMs: Millis): { readonly verdict: VersionVerdict; readonly isNews: boolean } {
    const verdict = this.isWithdrawable ? this.#findVerdict(nowMs) : KEEP
    const [before, doubt] = [this.#doubt, verdict.kind === 'doubt' ? verdict : undefined]
    this.#doubt = doubt
    const isNews = before?.isCompared !== doubt?.isCompared || before?.isLive !== doubt?.isLive
    if (verdict.kind !== 'withdraw' || !this.#migrations.hasMigrated(this.successor)) return { verdict, isNews }
    return { verdict: { ...verdict, reason: `${verdict.reason.replace(/\.?$/, '.')} ${MIGRATED}` }, isNews }
  }

  #findVerdict(nowMs: Millis): VersionVerdict {
    const { successor, predecessor } = this
    // An instance that is still starting has its whole grace period.
    const isWaiting =
      successor.obstacles.isBlockedByPlatform ||
      (successor.obstacles.refusal === null && successor.staying().length > 0)
    const isBlocked = successor.problem !== null && successor.healthyCount === 0 && !isWaiting
    this.#problemSinceMs = isBlocked ? (this.#problemSinceMs ?? nowMs) : null
    if (
      this.#problemSinceMs !== null &&
      (successor.obstacles.refusal !== null || nowMs >= this.#problemSinceMs + PROBLEM_MS_MAX)
    )
      return { kind: 'withdraw', code: 'crash-loop', reason: `No instance can start: ${successor.startWatch.failure}` }
    const hasMigrated = this.#migrations.hasMigrated(successor)
    const reason = findCrashLoop({
      healthy: successor.healthyCount,
      failed: successor.startWatch.failedSince(this.#startedAtMs).length,
      problem: successor.problem && successor.startWatch.failure,
      failedOfPredecessor: predecessor?.startWatch.failedSince(this.#startedAtMs).length ?? 0,
      hasMigrated,
    })
    if (reason !== undefined) return { kind: 'withdraw', code: 'crash-loop', reason }
    return this.#probation?.review(this.#look(nowMs), { mayCompare: this.#mayCompare(nowMs), hasMigrated }) ?? KEEP
  }

  #mayCompare(nowMs: Millis): boolean {
    const { successor, predecessor } = this
    // A session that begins at the predecessor would stay there after the comparison.
    if (predecessor === undefined || predecessor.healthyCount === 0 || this.#hasSessions) return false
    // An instance that has run its `release` line may have migrated the data, although no step says so.
    const isOtherCode = successor.definition.effective.release !== predecessor.definition.effective.release
    if (this.#migrations.mayRunReleaseLine(successor) && isOtherCode) return false
    const { superseded } = predecessor.needs
    if (superseded !== undefined && (superseded.isRolledBack || nowMs >= superseded.fallbackEndsAtMs)) return false
    return ![successor, predecessor].some(({ definition }) => isSingleInstance(definition.effective))
  }

  withdraw(reason: string): void {
    this.#kind = 'withdrawn'
    this.#reason = reason
  }

  describe(): SuccessionState {
    const { predecessorId, token, version } = this.request
    const state = { predecessorId, token, version, kind: this.#kind, reason: this.#reason, wanted: this.#wanted }
    if (this.#kind !== 'ready' || this.#doubt === undefined) return state
    const { isCompared, isLive } = this.#doubt
    if (!isCompared && !isLive) return state
    return { ...state, reason: isCompared ? `${IN_DOUBT} ${COMPARED}` : IN_DOUBT, isCompared, isInDoubt: isLive }
  }

  #reviewPending(settings: SuccessionSettings, nowMs: Millis): boolean {
    // An instance can pass its health check before it opens its service port. So while the old version accepts
    // connections, count only those instances of the new version that accept them too.
    const isOldListening = this.predecessor !== undefined && countListening(this.predecessor) > 0
    const healthy = isOldListening ? countListening(this.successor) : this.successor.healthyCount
    this.#baseline = this.predecessor?.traffic.recent() ?? NO_TRAFFIC
    this.#healthySinceMs = healthy === 0 ? null : (this.#healthySinceMs ?? nowMs)
    const decision = decideTakeover({
      healthy,
      // Routers hold nothing back for a predecessor that cannot serve, so the first instance gets all requests.
      wanted: healthy > 0 && this.predecessor?.healthyCount === 0 ? healthy : this.computeWanted(),
      healthySinceMs: this.#healthySinceMs,
      config: settings.takeover,
      nowMs,
    })
    this.#reason = decision.reason
    if (decision.kind === 'wait') return false
    this.#kind = 'ready'
    this.#readyAtMs = nowMs
    this.#beginProbation(nowMs)
    return true
  }

  #beginProbation(nowMs: Millis): void {
    const options = { usual: this.#baseline, tookOverAtMs: this.#readyAtMs, hasSessions: this.#hasSessions }
    this.#probation = new Probation(options, this.#look(nowMs))
  }

  get #hasSessions(): boolean {
    return [this.successor, this.predecessor].some(one => one?.definition.effective.affinity !== undefined)
  }

  #look(nowMs: Millis): TrafficLook {
    return { nowMs, own: trafficOf(this.successor), other: trafficOf(this.predecessor) }
  }
}

const KEEP: VersionVerdict = { kind: 'keep' }
const NO_TRAFFIC: VersionTraffic = { begun: 0, ended: 0, finished: 0, failed: 0, latencyCounts: [] }

function trafficOf(service: ManagedService | undefined): VersionTraffic {
  if (service === undefined) return NO_TRAFFIC
  const { finished, failed, latencyCounts } = service.traffic
  return { ...service.progress(), finished, failed, latencyCounts }
}

/** Counts the healthy instances that accept connections. One with a separate health check port may not do so yet. */
function countListening(service: ManagedService): number {
  if (service.definition.effective['health-check-port-index'] === 0) return service.healthyCount
  return service
    .staying()
    .filter(({ state, reported }) => state === 'healthy' && reported.findings?.check?.problem !== 'refused').length
}
