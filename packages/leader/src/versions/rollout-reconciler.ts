import { BoundedMap, type ServiceId } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import { findFallbackId, mayGoBack, RAW_SERVICE_ID_PREFIX, type RolloutRecord } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { SuccessionController } from './succession-controller.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/** The limit on router messages that wait for the leader to see their token's write. */
const POSTPONED_MAX = 1_000

type Phase = 'healthy' | 'failing' | 'starting' | 'idle'

export interface RolloutReconcilerParts {
  readonly knowledge: TokenKnowledge
  readonly successions: SuccessionController
}

/**
 * Makes the leader's services agree with the rollout records. It has every candidate judged, resumes the probations of
 * earlier leaders, and reports to the records which services serve. It keeps no state that a new leader would need.
 */
export class RolloutReconciler {
  readonly #state: LeaderState
  readonly #parts: RolloutReconcilerParts
  /** The phase in which each service was last reconciled. Other events of a service need no reconciliation. */
  readonly #phases = new WeakMap<ManagedService, Phase>()
  readonly #postponed = new BoundedMap<string, { sources: readonly SourceToken[]; task: () => void }>(POSTPONED_MAX)

  constructor(state: LeaderState, parts: RolloutReconcilerParts) {
    this.#state = state
    this.#parts = parts
  }

  /** Makes the next review reconcile the service, because its references or their records have changed. */
  invalidate(service: ManagedService): void {
    this.#phases.delete(service)
  }

  review(service: ManagedService): void {
    const phase = phaseOf(service)
    if (this.#phases.get(service) === phase || !this.#parts.knowledge.isLoaded) return
    this.#phases.set(service, phase)
    this.#parts.successions.showWithdrawals(service)
    for (const sources of service.references.sourceTokens) {
      if (sources.every(({ token }) => this.#parts.knowledge.isAtRest(token))) continue
      this.#watch(service, sources)
      if (phase === 'healthy') this.#reportServing(service, sources)
      if (phase !== 'failing') continue
      for (const { token, version: etag } of sources)
        this.#parts.knowledge.observe(token, { kind: 'not-starting', etag })
    }
  }

  /** Returns true if these are the newest writes of live tokens. */
  isNewest(sources: readonly SourceToken[]): boolean {
    return sources.every(
      ({ token, version }) =>
        token.startsWith(RAW_SERVICE_ID_PREFIX) ||
        this.#parts.knowledge.findRollout(token)?.latest.etags[0] === version,
    )
  }

  /**
   * Keeps a router's message about a service until its token writes are the newest, because a router may see a write
   * before the leader does. A message about a superseded or deleted write is never handled.
   */
  postpone(serviceId: ServiceId, sources: readonly SourceToken[], task: () => void): void {
    this.#postponed.setNewest(JSON.stringify([serviceId, sources]), { sources, task })
  }

  /** Handles the postponed messages that are due. @param token limits this to the messages about one token */
  resume(token?: string): void {
    if (this.#postponed.size === 0) return
    for (const [key, { sources, task }] of [...this.#postponed]) {
      const isMeant = token === undefined || sources.some(source => source.token === token)
      if (!isMeant || !this.isNewest(sources)) continue
      this.#postponed.delete(key)
      task()
    }
  }

  /** Has the service judged if it is a candidate that may be withdrawn, whoever has started it. */
  #watch(service: ManagedService, sources: readonly SourceToken[]): void {
    const { knowledge, successions } = this.#parts
    const changed = this.#findLastChanged(sources)
    if (changed === undefined) return
    const { token, record } = changed
    if (record.withdrawn.some(({ serviceId }) => serviceId === service.id)) return
    if (!mayGoBack(record, this.#state.options.services, this.#state.clock.wallMs())) return
    // A succession of an earlier write does not count. It is left over if the token has moved on and come back.
    const { etags } = record.latest
    if ([...service.successions.values()].some(({ request }) => etags.includes(request.version))) return
    const hasTakenOver = record.takeover?.serviceIds.includes(service.id) === true
    // A service without instances must not be started here, because a write starts nothing.
    if (!hasTakenOver && (!isStarting(service) || !this.isNewest(sources))) return
    const lookup = {
      findLive: (name: string) => knowledge.findLive(name),
      findRollout: (name: string) => knowledge.findRollout(name),
      // Overrides do not change service ids.
      findOverrides: () => undefined,
      config: this.#state.options.services,
    }
    // Do not guess an unknown id: another service of the fallback may belong to another user or to other headers.
    const predecessorId = findFallbackId(service.definition, { sources, token }, lookup) ?? ''
    const request = {
      definition: service.definition,
      sourceTokens: sources,
      predecessorId,
      share: (record.latest.token['traffic-split']?.percent ?? 100) / 100,
      withdrawIfBad: true,
      token,
      version: record.latest.etags[0]!,
    }
    if (hasTakenOver) successions.resume(request, service)
    else successions.want(request, service)
  }

  /** Returns the token that was written last, if the sources belong to the latest versions of all their tokens. */
  #findLastChanged(sources: readonly SourceToken[]): { token: string; record: RolloutRecord } | undefined {
    const timeOf = ({ latest }: RolloutRecord): number => latest.token['last-update-time'] ?? 0
    let last: { token: string; record: RolloutRecord } | undefined
    for (const { token, version } of sources) {
      const record = this.#parts.knowledge.findRollout(token)
      if (record === undefined || !record.latest.etags.includes(version)) return undefined
      if (last === undefined || timeOf(record) > timeOf(last.record)) last = { token, record }
    }
    return last
  }

  #reportServing(service: ManagedService, sources: readonly SourceToken[]): void {
    const { knowledge } = this.#parts
    if ([...service.successions.values()].some(({ isPending }) => isPending)) return
    for (const { token, version: etag } of sources) {
      const record = knowledge.findRollout(token)
      // A service that still runs when a write returns to its description must first grow to the size of the load.
      const mustGrow = record?.fallback?.isGood === true && record.latest.etags.indexOf(etag) > 0
      if (!mustGrow) knowledge.observe(token, { kind: 'serving', etag, serviceId: service.id })
    }
  }
}

function phaseOf(service: ManagedService): Phase {
  if (service.healthyCount > 0) return 'healthy'
  // A version that only waits for room on its platform has not failed.
  if (service.problem !== null && !service.obstacles.isBlockedByPlatform) return 'failing'
  return isStarting(service) ? 'starting' : 'idle'
}

/** A service that was refused has no requested instance, but its start has been tried. */
function isStarting({ requested, obstacles }: ManagedService): boolean {
  return requested > 0 || obstacles.refusal !== null
}
