import type { Millis } from '@waiter/base'
import { BECAME_LATEST, explainUnpinned, ordinaryIdOf, type PinnedVersion, pinnedVersionOf } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import { ServicesByToken } from '../services/services-by-token.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/** A router may know a new tag before the leader does, so a service stays for this long after its last new request. */
const QUIET_MS = 2_000

/** Deletes the pinned services to which no address leads any more, so that open streams do not keep their code running. */
export class PinnedServices {
  readonly #state: LeaderState
  readonly #knowledge: TokenKnowledge
  readonly #byToken = new ServicesByToken()
  /** Why each service must go, or null if it may stay. A change of its token drops the entry. */
  readonly #verdicts = new WeakMap<ManagedService, string | null>()

  constructor(state: LeaderState, knowledge: TokenKnowledge) {
    this.#state = state
    this.#knowledge = knowledge
  }

  of(token: string): Iterable<ManagedService> {
    return this.#byToken.of(token)
  }

  hasOpenRequests(token: string, versionId: string): boolean {
    return [...this.of(token)].some(
      ({ definition, loads }) => loads.outstanding > 0 && pinnedVersionOf(definition.core)?.id === versionId,
    )
  }

  tokenChanged(token: string): void {
    for (const service of this.of(token)) {
      this.#verdicts.delete(service)
      this.#state.touch(service)
    }
  }

  /** @returns when the next check is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    const pinned = pinnedVersionOf(service.definition.core)
    if (pinned === undefined) return Number.POSITIVE_INFINITY
    this.#byToken.add(pinned.token, service)
    if (!this.#knowledge.isLoaded) return nowMs + QUIET_MS
    const reason = this.#judge(service, pinned)
    if (reason === null || service.deletion !== undefined) return Number.POSITIVE_INFINITY
    if (reason === BECAME_LATEST && this.#standsIn(service)) return nowMs + QUIET_MS
    const dueMs = (service.loads.waiting > 0 ? nowMs : service.lastModifiedMs) + QUIET_MS
    if (nowMs < dueMs) return dueMs
    const drainUntilMs = nowMs + this.#state.settings.drainTimeoutMs
    service.beginDeletion({ reason, drainUntilMs, isRevocable: true })
    this.#state.touch(service)
    return Number.POSITIVE_INFINITY
  }

  forget(service: ManagedService): void {
    const pinned = pinnedVersionOf(service.definition.core)
    if (pinned !== undefined) this.#byToken.delete(pinned.token, service)
  }

  /** The tag's callers need the service until the token's own one runs, and their sessions need it until it sleeps. */
  #standsIn({ definition, healthyCount }: ManagedService): boolean {
    const own = this.#state.services.get(ordinaryIdOf(definition))
    return healthyCount > 0 && (definition.effective.affinity !== undefined || !own?.healthyCount)
  }

  #judge(service: ManagedService, { token }: PinnedVersion): string | null {
    if (!this.#verdicts.has(service)) {
      const [record, rollout] = [this.#knowledge.findLive(token), this.#knowledge.findRollout(token)]
      const present = record && { token, record, rollout, config: this.#state.options.services }
      this.#verdicts.set(service, explainUnpinned(service.definition.core, present) ?? null)
    }
    return this.#verdicts.get(service) ?? null
  }
}
