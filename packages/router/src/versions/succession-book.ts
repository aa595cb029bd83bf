import { BoundedMap, type Millis, type ServiceId } from '@waiter/base'
import type { LeaderStream, ServiceSummary, SuccessionRequest } from '@waiter/protocol'
import type { Descriptor } from '@waiter/services'

/** The timeout for the leader's response. An unresponsive leader must not keep a healthy version from serving. */
const ANSWER_MS = 2_000
/**
 * The minimum interval at which the router repeats its rollout request to the leader for a version that became
 * unhealthy after taking over the traffic.
 */
const AGAIN_MS = 5_000
/** The limit on rollouts that are kept for sending to a new leader. */
const SUCCESSIONS_MAX = 1_000
/**
 * Rollouts up to this age are sent to a new leader. For older ones, the period in which a bad version is rolled back
 * has ended.
 */
const REMEMBERED_MS = 600_000

interface Announced {
  readonly request: SuccessionRequest
  readonly firstAtMs: Millis
  readonly atMs: Millis
}

/** Tracks the rollouts that this router has requested from the leader, and those that it has seen succeed. */
export class SuccessionBook {
  readonly #leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined
  readonly #nowMs: () => Millis
  readonly #announced = new BoundedMap<string, Announced>(SUCCESSIONS_MAX)
  /** For each service, the token versions for which it has taken over the traffic. */
  readonly #takeovers = new BoundedMap<ServiceId, readonly string[]>(SUCCESSIONS_MAX)

  constructor(options: {
    readonly leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined
    readonly nowMs: () => Millis
  }) {
    this.#leader = options.leader
    this.#nowMs = options.nowMs
  }

  /** Requests a rollout of a new version (a succession) from the leader, unless it was already requested. */
  announce(request: SuccessionRequest, { isAnswered, isFalling }: { isAnswered: boolean; isFalling: boolean }): void {
    const key = keyOf(request.definition.id, request.predecessorId)
    const known = this.#announced.get(key)
    const nowMs = this.#nowMs()
    const isSame = known !== undefined && known.request.version === request.version
    const isDue = !isSame || (isFalling && nowMs >= known.atMs + AGAIN_MS)
    if (!isDue) return
    if (!isSame && isAnswered) {
      // Another router has already requested this rollout.
      this.#announced.setNewest(key, { request, firstAtMs: nowMs, atMs: nowMs - ANSWER_MS })
      return
    }
    this.#announced.setNewest(key, { request, firstAtMs: isSame ? known.firstAtMs : nowMs, atMs: nowMs })
    this.#leader()?.wantSuccession(request)
  }

  /**
   * Applies the leader's summary of a service. If a new version loses all its instances, it no longer counts as having
   * taken over the traffic from the older version.
   */
  observe(serviceId: ServiceId, summary: ServiceSummary | undefined): void {
    if (summary === undefined || summary.healthy === 0) this.#takeovers.delete(serviceId)
    else if (summary.successions.length > 0) {
      const versions = summary.successions.filter(({ kind }) => kind === 'ready').map(({ version }) => version)
      if (versions.length > 0) this.#takeovers.set(serviceId, versions)
    }
  }

  /**
   * Checks whether a version has taken over the traffic from its predecessor, even if a new leader still reports the
   * rollout as pending.
   */
  hasTakenOver({ serviceId, tokens }: Descriptor): boolean {
    const versions = this.#takeovers.get(serviceId)
    return versions !== undefined && tokens.some(({ version }) => versions.includes(version))
  }

  /** Checks whether a recent request for this rollout of a new version still awaits the leader's response. */
  isAwaitingAnswer(successorId: ServiceId, predecessorId: ServiceId): boolean {
    const announced = this.#announced.get(keyOf(successorId, predecessorId))
    const isConnected = this.#leader()?.leader.isConnected ?? false
    return isConnected && announced !== undefined && this.#nowMs() < announced.atMs + ANSWER_MS
  }

  /** Returns when the next pending request about this version times out, or `Infinity` if none is pending. */
  answerDueAtMs(successorId: ServiceId): Millis {
    let dueAtMs = Number.POSITIVE_INFINITY
    for (const [key, { atMs }] of this.#announced)
      if (key.startsWith(`${successorId}\n`) && this.#nowMs() < atMs + ANSWER_MS)
        dueAtMs = Math.min(dueAtMs, atMs + ANSWER_MS)
    return dueAtMs
  }

  /** Returns the rollout requests to send to a new leader. */
  all(): readonly SuccessionRequest[] {
    const sinceMs = this.#nowMs() - REMEMBERED_MS
    for (const [key, { firstAtMs }] of this.#announced) if (firstAtMs < sinceMs) this.#announced.delete(key)
    return [...this.#announced.values()].map(({ request }) => request)
  }
}

function keyOf(successorId: ServiceId, predecessorId: ServiceId): string {
  return `${successorId}\n${predecessorId}`
}
