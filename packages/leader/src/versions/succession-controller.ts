import { type Millis, momentOf, withEntry, withoutEntry } from '@waiter/base'
import type { SuccessionRequest } from '@waiter/protocol'
import type { Withdrawal, WithdrawalCode } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import { Succession, type Takeover } from '../services/succession.ts'
import type { LeaderState } from '../state/leader-state.ts'
import type { ServiceArchive } from './service-archive.ts'
import type { TokenKnowledge } from './token-knowledge.ts'

/**
 * The limit on concurrent rollouts into one service. Several can exist, for example when tokens that pointed to
 * different services are all updated to the same description.
 */
const SUCCESSIONS_MAX = 16
/** The retry delay after the rollback (withdrawal) of a bad version could not be stored. */
const RECORD_RETRY_MS = 1_000

/** Scales new versions up, moves traffic to them, monitors them, and rolls back bad ones. */
export class SuccessionController {
  readonly #state: LeaderState
  readonly #knowledge: TokenKnowledge
  readonly #archive: ServiceArchive

  constructor(state: LeaderState, knowledge: TokenKnowledge, archive: ServiceArchive) {
    this.#state = state
    this.#knowledge = knowledge
    this.#archive = archive
  }

  /**
   * Handles a router's request that `successor` replace `predecessor`. Repeated requests from any router share one
   * succession.
   *
   * @returns how many instances the successor needs
   */
  want(request: SuccessionRequest, successor: ManagedService, predecessor: ManagedService, nowMs: Millis): number {
    const { log } = this.#state
    const known = successor.successions.get(predecessor.id)
    // Reuse the rollout only for the same token version. A newer one retries even a service that was rolled back.
    if (known !== undefined && known.request.version === request.version) {
      known.restart(this.#state.settings.succession, nowMs)
      this.#state.touch(successor)
      this.#state.publish(successor)
      return known.computeWanted()
    }
    const succession = new Succession(request, successor, predecessor, nowMs)
    const wanted = succession.computeWanted()
    successor.successions = withEntry(successor.successions, predecessor.id, succession)
    if (successor.successions.size > SUCCESSIONS_MAX)
      successor.successions = withoutEntry(successor.successions, successor.successions.keys().next().value ?? '')
    const { token } = request
    log.info(
      { serviceId: successor.id, predecessorId: predecessor.id, token, wanted },
      'starting the rollout of a new version',
    )
    this.#state.touch(successor)
    this.#state.publish(successor)
    return wanted
  }

  /**
   * Resumes an earlier leader's evaluation of a new version. A new rollout would first send requests back to the
   * predecessor.
   */
  resume(successor: ManagedService, { atMs, ...request }: Takeover): void {
    const { services, clock, settings, startedAtMs } = this.#state
    const predecessor = services.get(request.predecessorId)
    const known = successor.successions.get(request.predecessorId)
    const isOutdated = known !== undefined && (!known.isPending || known.request.version !== request.version)
    if (predecessor === undefined || successor.healthyCount === 0 || isOutdated) return
    const succession = new Succession(
      { ...request, definition: successor.definition },
      successor,
      predecessor,
      clock.nowMs(),
    )
    succession.tookOverAtMs = atMs
    succession.resume(momentOf(atMs, clock), startedAtMs + settings.settleMs)
    if (succession.isOver(settings.succession, clock.nowMs())) return
    successor.successions = withEntry(successor.successions, predecessor.id, succession)
    // Store again that this version has taken over the traffic, because handling a router's report may have overwritten
    // the service's stored record meanwhile.
    this.#archive.save(successor)
    this.#state.publish(successor)
  }

  /** @returns how many instances the service's successions need, and when the next review is due */
  review(service: ManagedService, nowMs: Millis): { readonly floor: number; readonly nextMs: Millis } {
    const settings = this.#state.settings.succession
    let floor = 0
    let nextMs = Number.POSITIVE_INFINITY
    for (const [predecessorId, succession] of service.successions) {
      const isMoot = service.staleness !== undefined && !succession.isWithdrawn
      if (isMoot || succession.isOver(settings, nowMs)) {
        service.successions = withoutEntry(service.successions, predecessorId)
        this.#state.publish(service)
        continue
      }
      const outcome = succession.review(settings, nowMs)
      if (outcome.isChanged) this.#tookOver(service, succession)
      if (this.#judge(service, succession, nowMs)) continue
      if (succession.isPending) floor = Math.max(floor, succession.computeWanted())
      nextMs = Math.min(nextMs, outcome.nextMs)
      const holdUntilMs = succession.holdsPredecessorUntilMs(settings)
      if (holdUntilMs > succession.predecessor.hold.untilMs) {
        succession.predecessor.hold = { untilMs: holdUntilMs, size: succession.predecessor.requested }
        this.#state.touch(succession.predecessor)
      }
    }
    return { floor, nextMs }
  }

  #tookOver(service: ManagedService, succession: Succession): void {
    const { predecessorId, reason } = succession.describe()
    this.#state.log.info({ serviceId: service.id, predecessorId, reason }, 'switching traffic to the new version')
    succession.tookOverAtMs = this.#state.clock.wallMs()
    this.#archive.save(service)
    service.journal.note('took-over', reason, this.#state.clock)
    this.#state.publish(service)
  }

  /** Withdraws the new version if it performs badly. @returns true if the version is withdrawn */
  #judge(service: ManagedService, succession: Succession, nowMs: Millis): boolean {
    if (succession.isWithdrawn || !succession.request.withdrawIfBad) return succession.isWithdrawn
    const verdict = succession.judge(this.#state.settings.succession, nowMs)
    if (verdict.kind === 'keep') return false
    this.#withdraw(service, succession, verdict)
    return true
  }

  #withdraw(
    service: ManagedService,
    succession: Succession,
    { code, reason }: { readonly code: WithdrawalCode; readonly reason: string },
  ): void {
    const { log } = this.#state
    const { predecessorId, request, predecessor } = succession
    const { token, version } = request
    succession.withdraw(reason)
    this.#archive.save(service)
    service.journal.note('withdrawn', reason, this.#state.clock)
    log.warn({ serviceId: service.id, predecessorId, token, version, code, reason }, 'withdrew a bad version')
    // The predecessor is needed again, even if it was about to be deleted as unused.
    predecessor.revokeDeletion()
    this.#state.publish(service)
    this.#state.touch(predecessor)
    this.#record({
      token,
      version,
      serviceId: service.id,
      predecessorId,
      code,
      reason,
      atMs: this.#state.clock.wallMs(),
    })
  }

  #record(withdrawal: Withdrawal): void {
    const { log } = this.#state
    this.#knowledge.withdraw(withdrawal).catch(error => {
      log.warn({ err: error, token: withdrawal.token }, 'could not record a withdrawal; retrying')
      this.#state.later(RECORD_RETRY_MS, () => this.#record(withdrawal))
    })
  }
}
