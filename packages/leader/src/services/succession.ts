import type { Millis } from '@waiter/base'
import type { SuccessionRequest, SuccessionState } from '@waiter/protocol'
import { computeSuccessorSize, decideTakeover, scaleSpecOf, type TakeoverConfig } from '@waiter/scaling'
import {
  type JudgeConfig,
  judgeVersion,
  lingeringAfterMs,
  type TrafficFigures,
  type VersionVerdict,
} from '@waiter/services'
import type { ManagedService } from './managed-service.ts'

/** The cluster's settings for rollouts of new versions (docs/guides/versions.md). */
export interface SuccessionSettings {
  readonly takeover: TakeoverConfig
  readonly judge: JudgeConfig
  /** The probation period: how long after a takeover the new version is compared with its predecessor. */
  readonly probationMs: number
  /** How long the predecessor keeps its size in case of a rollback. */
  readonly holdMs: number
}

/** A new version that is starting, or has requests during its probation, is reviewed at least this often. */
const LOOK_EVERY_MS = 250
/** The maximum number of stored samples of how many requests the new version has begun. This many cover two minutes. */
const SAMPLES_MAX = 512
/** A version is bad if no instance can start for this long, even if none has failed, such as without its image. */
const PROBLEM_MS_MAX = 30_000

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
  /** Since when no instance of the successor can start, or null. */
  #problemSinceMs: Millis | null = null
  #kind: SuccessionState['kind'] = 'pending'
  #reason = 'It is being started.'
  #wanted = 1
  #startedAtMs: Millis
  #healthySinceMs: Millis | null = null
  #readyAtMs: Millis = 0
  /** Until this time, routers may still report requests that were made under the previous leader. */
  #settledAtMs: Millis = Number.NEGATIVE_INFINITY
  /** The predecessor's traffic statistics from the time when it served the load. */
  #baseline: TrafficFigures
  /** The successor's traffic statistics at the time of the takeover. */
  #before: { readonly figures: TrafficFigures; readonly begun: number; readonly ended: number }
  readonly #samples: { readonly atMs: Millis; readonly begun: number }[] = []

  constructor(
    request: SuccessionRequest,
    successor: ManagedService,
    predecessor: ManagedService | undefined,
    nowMs: Millis,
  ) {
    this.request = request
    this.successor = successor
    this.predecessor = predecessor
    this.#startedAtMs = nowMs
    this.#baseline = predecessor?.traffic.copy() ?? NO_TRAFFIC
    this.#before = this.#present()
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
  }

  /** Returns how many instances the successor needs now. */
  computeWanted(): number {
    const { successor, predecessor, request } = this
    if (predecessor === undefined) return this.#wanted
    const size = computeSuccessorSize({
      predecessor: {
        target: predecessor.lastDecision?.target ?? predecessor.requested,
        // A queue that more instances could not shorten calls for none.
        outstanding: Math.min(
          predecessor.usage().outstanding,
          (predecessor.capacity?.growthLimit?.atMost ?? Number.POSITIVE_INFINITY) *
            predecessor.definition.effective['concurrency-level'],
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
  restart(settings: SuccessionSettings, nowMs: Millis): void {
    if (this.#kind !== 'ready' || this.successor.healthyCount > 0) return
    this.#kind = 'pending'
    this.#reason = 'It is not healthy any more.'
    this.#startedAtMs = nowMs
    this.#healthySinceMs = null
    this.#baseline = this.predecessor?.traffic.recent(settings.judge.samplesMin) ?? NO_TRAFFIC
  }

  /** @returns whether the state has changed, and when the next review is due */
  review(settings: SuccessionSettings, nowMs: Millis): { readonly isChanged: boolean; readonly nextMs: Millis } {
    if (this.#kind === 'withdrawn') return { isChanged: false, nextMs: Number.POSITIVE_INFINITY }
    if (this.#kind === 'pending')
      return { isChanged: this.#reviewPending(settings, nowMs), nextMs: nowMs + LOOK_EVERY_MS }
    if (nowMs < this.#settledAtMs) {
      this.#baseline = this.predecessor?.traffic.copy() ?? NO_TRAFFIC
      this.#before = this.#present()
    } else this.#sample(nowMs)
    // Without requests, the verdict changes only through events, each of which causes a review.
    const isBusy =
      nowMs < this.#settledAtMs || this.successor.usage().outstanding > 0 || this.successor.problem !== null
    return { isChanged: false, nextMs: isBusy ? nowMs + LOOK_EVERY_MS : this.#readyAtMs + settings.probationMs }
  }

  isOver(settings: SuccessionSettings, nowMs: Millis): boolean {
    return this.#kind === 'ready' && nowMs >= this.#readyAtMs + settings.probationMs
  }

  /** Returns the time until which the predecessor keeps its size. */
  holdsPredecessorUntilMs(settings: SuccessionSettings): Millis {
    return this.#kind === 'ready' && this.request.withdrawIfBad ? this.#readyAtMs + settings.holdMs : 0
  }

  judge(settings: SuccessionSettings, nowMs: Millis): VersionVerdict {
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
      return { kind: 'withdraw', code: 'crash-loop', reason: `No instance can start: ${successor.startFailure}` }
    return judgeVersion({
      candidate: {
        ...(this.#kind === 'ready' ? successor.traffic.since(this.#before.figures) : NO_TRAFFIC),
        healthyInstances: successor.healthyCount,
        failedInstances: successor.failedSince(this.#startedAtMs),
        problem: successor.problem && successor.startFailure,
        lingering: this.#lingering(settings.judge, nowMs),
      },
      predecessor: { ...this.#baseline, failedInstances: predecessor?.failedSince(this.#startedAtMs) ?? 0 },
      hasSessions: [successor, predecessor].some(one => one?.definition.effective.affinity !== undefined),
      config: settings.judge,
    })
  }

  withdraw(reason: string): void {
    this.#kind = 'withdrawn'
    this.#reason = reason
  }

  describe(): SuccessionState {
    const { predecessorId, token, version } = this.request
    return {
      predecessorId,
      token,
      version,
      kind: this.#kind,
      reason: this.#reason,
      wanted: this.#wanted,
    }
  }

  #reviewPending(settings: SuccessionSettings, nowMs: Millis): boolean {
    // An instance can pass its health check before it opens its service port. So while the old version accepts
    // connections, count only those instances of the new version that accept them too.
    const isOldListening = this.predecessor !== undefined && countListening(this.predecessor) > 0
    const healthy = isOldListening ? countListening(this.successor) : this.successor.healthyCount
    this.#baseline = this.predecessor?.traffic.recent(settings.judge.samplesMin) ?? NO_TRAFFIC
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
    this.#before = this.#present()
    this.#samples.length = 0
    this.#sample(nowMs)
    return true
  }

  #present(): { readonly figures: TrafficFigures; readonly begun: number; readonly ended: number } {
    const { begun, ended } = this.successor.progress()
    return { figures: this.successor.traffic.copy(), begun, ended }
  }

  #sample(nowMs: Millis): void {
    const last = this.#samples.at(-1)
    if (last !== undefined && nowMs < last.atMs + LOOK_EVERY_MS) return
    this.#samples.push({ atMs: nowMs, begun: this.successor.progress().begun })
    if (this.#samples.length > SAMPLES_MAX) this.#samples.shift()
  }

  /**
   * Returns how many of the new version's requests have been running unusually long. The number is a lower bound,
   * because routers report only counts.
   */
  #lingering(config: JudgeConfig, nowMs: Millis) {
    const afterMs = lingeringAfterMs(this.#baseline, config)
    const sample = afterMs === undefined ? undefined : this.#samples.findLast(({ atMs }) => atMs <= nowMs - afterMs)
    if (afterMs === undefined || sample === undefined) return { begun: 0, unfinished: 0, afterMs: 0 }
    const begun = sample.begun - this.#before.begun
    const ended = this.successor.progress().ended - this.#before.ended
    return { begun, unfinished: Math.max(0, begun - ended), afterMs }
  }
}

const NO_TRAFFIC: TrafficFigures = { finished: 0, failed: 0, latencyCounts: [] }

/** Counts the healthy instances that accept connections. One with a separate health check port may not do so yet. */
function countListening(service: ManagedService): number {
  if (service.definition.effective['health-check-port-index'] === 0) return service.healthyCount
  return service
    .staying()
    .filter(({ state, findings }) => state === 'healthy' && findings?.check?.problem !== 'refused').length
}
