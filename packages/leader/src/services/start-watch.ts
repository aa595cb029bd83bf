import type { Clocks, InstanceId, Millis } from '@waiter/base'
import type { ServiceSummary } from '@waiter/protocol'
import type { DeploymentErrorConfig } from '@waiter/scaling'
import type { ServiceDefinition } from '@waiter/services'
import { examineStarts, NOTHING_KNOWN, type StartReview } from './examine-starts.ts'
import type { LostInstances } from './lost-instances.ts'
import type { ServiceObstacles } from './service-obstacles.ts'
import type { Subscribers } from './subscribers.ts'
import { SummaryThrottle, type Urgency } from './summary-throttle.ts'
import type { TrackedInstance } from './tracked-instance.ts'

/** The highest number of hosts on which a service's instances have failed since it was healthy, and since when. */
interface Broken {
  readonly failedHosts: number
  readonly sinceMs: Millis
}

/** What the watch reads of its service. */
interface WatchedService {
  readonly definition: ServiceDefinition
  readonly instances: ReadonlyMap<InstanceId, TrackedInstance>
  readonly requested: number
  readonly healthyCount: number
  readonly obstacles: ServiceObstacles
  readonly lost: LostInstances
  readonly subscribers: Subscribers
  readonly revision: number
  staying(): readonly TrackedInstance[]
}

/** Follows whether one service's instances start, and says when routers must be told of a change. */
export class StartWatch {
  readonly #service: WatchedService
  /** The wall-clock time at which the service began starting or last lost a healthy instance; 0 if scaled to zero. */
  startingSinceMs: Millis = 0
  /** True once the current series of failed starts has been logged. */
  isFailureLogged = false
  #diagnosis = NOTHING_KNOWN
  #hadHealthyAtMs: Millis = 0
  #broken: Broken | undefined
  readonly #throttle = new SummaryThrottle()
  #reviewedRevision = -1
  #nextPublishMs: Millis = Number.POSITIVE_INFINITY

  constructor(service: WatchedService) {
    this.#service = service
  }

  /** The result of the last review. */
  get diagnosis(): StartReview {
    return this.#diagnosis
  }

  /** The reason why the first or further instances fail to start, or null. */
  get failure(): string | null {
    const { problem, failing } = this.#diagnosis
    return problem === null ? failing : [problem.message, problem.details.cause].filter(Boolean).join(': ')
  }

  /** When a postponed summary is due, or when the summary changes through the passage of time alone. */
  get nextPublishMs(): Millis {
    return this.#nextPublishMs
  }

  noteHealthy(atMs: Millis): void {
    this.#hadHealthyAtMs = atMs
  }

  /** Call this before the service takes an instance's new record. */
  observe({ state, instanceId }: TrackedInstance, clocks: Clocks): void {
    const { instances, requested } = this.#service
    const isLost = state !== 'healthy' && instances.get(instanceId)?.state === 'healthy'
    const isFirst = state === 'starting' && this.startingSinceMs === 0
    if (isFirst || (isLost && requested > 0)) this.startingSinceMs = clocks.wallMs()
    if (state === 'healthy') this.noteHealthy(clocks.nowMs())
  }

  failedSince(sinceMs: Millis): readonly TrackedInstance[] {
    const all = [...this.#service.instances.values()]
    return all.filter(({ state, endedAtMs }) => state === 'failed' && (endedAtMs ?? 0) >= sinceMs)
  }

  /** Returns undefined unless the service's instances only fail. */
  observeBroken(nowMs: Millis): Broken | undefined {
    if (this.#service.healthyCount > 0) {
      this.#broken = undefined
      return undefined
    }
    const hosts = new Set(this.failedSince(this.#hadHealthyAtMs).map(({ reported }) => reported.host))
    if (hosts.size > (this.#broken?.failedHosts ?? 0)) this.#broken = { failedHosts: hosts.size, sinceMs: nowMs }
    return this.#broken
  }

  /**
   * Diagnoses why instances fail to start.
   * @param summarize is called after a new diagnosis, because the summary includes it
   * @returns how urgently routers must be sent the service's updated state and instance counts (its summary)
   */
  review(config: DeploymentErrorConfig, routers: number, nowMs: Millis, summarize: () => ServiceSummary): Urgency {
    const service = this.#service
    const { obstacles, lost, revision } = service
    // No other host can replace an instance that has a data directory. So once such instances have stopped answering
    // on a dead host, requests fail with the scheduler's reason instead of waiting.
    const isStranded =
      obstacles.isDataUnavailable && !lost.isEmpty && service.staying().every(record => lost.isWithdrawn(record))
    const isKnown = this.#reviewedRevision === revision && (!isStranded || this.#diagnosis.problem !== null)
    if (isKnown && nowMs < this.#nextPublishMs) return 'none'
    this.#reviewedRevision = revision
    this.#diagnosis = examineStarts({
      definition: service.definition,
      instances: service.instances,
      staying: isStranded ? [] : service.staying(),
      healthy: isStranded ? 0 : service.healthyCount,
      hadHealthyAtMs: this.#hadHealthyAtMs,
      refusal: obstacles.refusal,
      startError: obstacles.hopelessError,
      config,
      nowMs,
    })
    const { nextMs } = this.#diagnosis
    const audience = { routers, subscribers: service.subscribers.size }
    const { urgency, postponedUntilMs } = this.#throttle.offer(summarize(), audience, nowMs)
    this.#nextPublishMs = Math.min(nextMs, postponedUntilMs ?? nextMs)
    return urgency
  }
}
