import { BoundedMap, type Millis, type ServiceId } from '@waiter/base'
import type { LeaderStream, ServiceSummary, SuccessionRequest } from '@waiter/protocol'
import type { Descriptor } from '@waiter/services'

/** The timeout for the leader's response. An unresponsive leader must not keep a healthy version from serving. */
const ANSWER_MS = 2_000
/** The minimum interval at which the router repeats its request for a version that is not healthy. */
const AGAIN_MS = 5_000
const ENTRIES_MAX = 1_000

/**
 * Tells the leader that requests want a new version, and limits how often. It keeps no message for later leaders, which
 * resume rollouts from the rollout records.
 */
export class RolloutRequests {
  readonly #leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined
  readonly #nowMs: () => Millis
  /** When each rollout was last requested, and for which write. */
  readonly #sent = new BoundedMap<string, { readonly version: string; readonly atMs: Millis }>(ENTRIES_MAX)
  /** For each service, the token writes for which it has taken over. Leaders of earlier releases do not record this. */
  readonly #takeovers = new BoundedMap<ServiceId, readonly string[]>(ENTRIES_MAX)

  constructor(leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined, nowMs: () => Millis) {
    this.#leader = leader
    this.#nowMs = nowMs
  }

  /** Requests a rollout of a new version (a succession) from the leader, unless it was already requested. */
  send(request: SuccessionRequest, { isAnswered, isFalling }: { isAnswered: boolean; isFalling: boolean }): void {
    const { version } = request
    const key = keyOf(request.definition.id, request.predecessorId)
    const known = this.#sent.get(key)
    const nowMs = this.#nowMs()
    const isSame = known?.version === version
    if (isSame && !(isFalling && nowMs >= known.atMs + AGAIN_MS)) return
    // If the leader already reports the rollout, another router has requested it.
    const isKnown = !isSame && isAnswered
    this.#sent.setNewest(key, { version, atMs: isKnown ? nowMs - ANSWER_MS : nowMs })
    if (!isKnown) this.#leader()?.wantSuccession(request)
  }

  /** Forgets what was sent, so that the next request for a new version is reported again. */
  reset(): void {
    this.#sent.clear()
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
    const sent = this.#sent.get(keyOf(successorId, predecessorId))
    const isConnected = this.#leader()?.leader.isConnected ?? false
    return isConnected && sent !== undefined && this.#nowMs() < sent.atMs + ANSWER_MS
  }

  /** Returns when the next pending request about this version times out, or `Infinity` if none is pending. */
  answerDueAtMs(successorId: ServiceId): Millis {
    let dueAtMs = Number.POSITIVE_INFINITY
    for (const [key, { atMs }] of this.#sent)
      if (key.startsWith(`${successorId}\n`) && this.#nowMs() < atMs + ANSWER_MS)
        dueAtMs = Math.min(dueAtMs, atMs + ANSWER_MS)
    return dueAtMs
  }
}

function keyOf(successorId: ServiceId, predecessorId: ServiceId): string {
  return `${successorId}\n${predecessorId}`
}
