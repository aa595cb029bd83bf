import type { Millis } from '@waiter/base'
import { limitSuperseded } from '@waiter/scaling'
import { computeTokenMetadata, isBypassService, type TokenRecord } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

const MS_PER_SECOND = 1_000

export interface TokenLookup {
  findLive(token: string): TokenRecord | undefined
  servicesOf(token: string): Iterable<ManagedService>
}

/** Scales down the versions that newer ones have replaced, by setting the `ceiling` of their scalers. */
export class SupersededVersions {
  readonly #state: LeaderState
  readonly #tokens: TokenLookup
  /** The current versions that serve. When one of them stops, the versions that it replaced stop too. */
  readonly #serving = new WeakSet<ManagedService>()
  /** The versions whose successor has stopped, with the number of requests that they had received by then. */
  readonly #outlived = new WeakMap<ManagedService, number>()

  constructor(state: LeaderState, tokens: TokenLookup) {
    this.#state = state
    this.#tokens = tokens
  }

  /** @returns when the next review is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    const { staleness, scaler, definition } = service
    scaler.ceiling = undefined
    if (staleness === undefined) return this.#reviewCurrent(service, nowMs)
    if (service.isWithdrawn) return Number.POSITIVE_INFINITY
    const { outstanding, total } = service.usage()
    const sinceMs = staleness.sinceMs ?? service.lastModifiedMs
    const quietMs = Math.max(sinceMs, service.lastModifiedMs) + this.#state.settings.succession.holdMs
    const { instancesMax, untilMs } = limitSuperseded({
      outstanding,
      concurrencyLevel: definition.effective['concurrency-level'],
      keepsSizeUntilMs: Math.max(quietMs, service.hold.untilMs, scaler.expectsRequestUntilMs),
      // Clients that bypass the routers may have cached the address of an instance, and cannot start another one.
      keepsOneUntilMs: isBypassService(definition.effective)
        ? Number.POSITIVE_INFINITY
        : sinceMs + this.#fallbackMsOf(service),
      isOutlived: this.#outlived.get(service) === total,
      nowMs,
    })
    // The limit must not start an instance of a version that has none.
    const hasNone = service.requested <= service.pendingRemovals || service.standby !== undefined
    const isAtZero = hasNone && !isAskedFor(service, nowMs)
    scaler.ceiling = isAtZero ? 0 : instancesMax
    return untilMs
  }

  #reviewCurrent(service: ManagedService, nowMs: Millis): Millis {
    const isStopping = service.deletion !== undefined || service.requested <= service.pendingRemovals
    if (!isStopping) {
      if (!this.#serving.has(service) && service.healthyCount > 0 && !isTakingOver(service)) this.#begin(service)
      return Number.POSITIVE_INFINITY
    }
    if (this.#serving.delete(service)) this.#stopPredecessors(service)
    // A new leader does not know at first which services are superseded, so it leaves those without instances at zero.
    const settledAtMs = this.#state.startedAtMs + this.#state.settings.settleMs
    if (nowMs >= settledAtMs || isAskedFor(service, nowMs) || isTakingOver(service)) return Number.POSITIVE_INFINITY
    service.scaler.ceiling = 0
    return settledAtMs
  }

  #begin(service: ManagedService): void {
    this.#serving.add(service)
    this.#outlived.delete(service)
  }

  #stopPredecessors(successor: ManagedService): void {
    for (const name of successor.references.tokenNames) {
      const token = this.#tokens.findLive(name)
      for (const other of this.#tokens.servicesOf(name)) {
        if (other.staleness === undefined || !isForSameRequests(other, successor, token)) continue
        this.#outlived.set(other, other.usage().total)
        this.#state.touch(other)
      }
    }
  }

  #fallbackMsOf({ references }: ManagedService): Millis {
    const tokens = references.tokenNames.flatMap(name => this.#tokens.findLive(name) ?? [])
    const periods = tokens.map(one => computeTokenMetadata(one, this.#state.options.services)['fallback-period-secs'])
    return Math.max(0, ...periods) * MS_PER_SECOND
  }
}

function isAskedFor(service: ManagedService, nowMs: Millis): boolean {
  return service.usage().outstanding > 0 || nowMs < service.scaler.expectsRequestUntilMs
}

function isTakingOver({ successions }: ManagedService): boolean {
  return successions.size > 0 && [...successions.values()].some(({ isPending }) => isPending)
}

/** Returns false if the token has the two services for different users, or for different `x-waiter-param-*` values. */
function isForSameRequests(a: ManagedService, b: ManagedService, token: TokenRecord | undefined): boolean {
  const [one, other] = [a.definition.core, b.definition.core]
  const runsAsRequester = (token?.['run-as-user'] ?? '*') === '*'
  if (runsAsRequester && one['run-as-user'] !== other['run-as-user']) return false
  return (token?.['allowed-params'] ?? []).every(name => one.env?.[name] === other.env?.[name])
}
