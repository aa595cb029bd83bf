import { type Millis, MS_PER_SECOND } from '@waiter/base'
import type { Superseded } from '@waiter/scaling'
import {
  computeTokenMetadata,
  extendFallback,
  type FindRollout,
  isBypassService,
  isRolledBack,
  maySessionsReach,
  RAW_SERVICE_ID_PREFIX,
  type RolloutRecord,
  type SourceToken,
  type Staleness,
  type TokenRecord,
} from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

export interface TokenLookup {
  findLive(token: string): TokenRecord | undefined
  readonly findRollout: FindRollout
  servicesOf(token: string): Iterable<ManagedService>
}

/** Tells the rules for the number of instances how long a version is still needed after a newer one has replaced it. */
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

  review(service: ManagedService): void {
    const { staleness, needs } = service
    needs.superseded = staleness && this.describe(service, staleness)
    if (staleness !== undefined) return
    const isStopping = service.deletion !== undefined || service.requested <= service.pendingRemovals
    if (isStopping) {
      if (this.#serving.delete(service)) this.#stopPredecessors(service)
    } else if (!this.#serving.has(service) && service.healthyCount > 0 && !isTakingOver(service)) this.#begin(service)
  }

  describe(service: ManagedService, staleness: Staleness): Superseded {
    const { succession, drainTimeoutMs } = this.#state.settings
    const sinceMs = staleness.sinceMs ?? service.lastModifiedMs
    const isOutOfUse = this.#isOutOfUse(service, sinceMs)
    return {
      quietAtMs: Math.max(sinceMs, service.lastModifiedMs) + succession.holdMs,
      // Clients that bypass the routers may have cached the address of an instance, and cannot start another one.
      fallbackEndsAtMs: isBypassService(service.definition.effective)
        ? Number.POSITIVE_INFINITY
        : sinceMs + this.#fallbackMsOf(service),
      endsAtMs: sinceMs + staleness.keepMs + drainTimeoutMs,
      isOutlived: isOutOfUse || this.#outlived.get(service) === service.usage().total,
      isOutOfUse,
      isRolledBack: service.references.sourceTokens.every(sources => isRolledBack(sources, this.#tokens.findRollout)),
      isBeyondSessions: this.#isBeyondSessions(service),
    }
  }

  /** Returns true if the version has `affinity`, but none of the ways by which it was reached leads a session to it. */
  #isBeyondSessions(service: ManagedService): boolean {
    const { core, effective } = service.definition
    if (effective.affinity === undefined || isAddressedDirectly(service)) return false
    const config = this.#state.options.services
    const leadsToIt = ({ token, version: etag }: SourceToken): boolean => {
      const [latest, record] = [this.#tokens.findLive(token), this.#tokens.findRollout(token)]
      return latest === undefined || maySessionsReach({ core, effective, etag, latest, record, config })
    }
    return !service.references.sourceTokens.some(sources => sources.every(leadsToIt))
  }

  /**
   * Returns true if only sessions can still lead to a version: it is neither the latest version nor the waiting fallback of
   * any token, and routers prefer another version that serves.
   */
  #isOutOfUse(service: ManagedService, sinceMs: Millis): boolean {
    if (isAddressedDirectly(service)) return false
    return service.references.tokenNames.every(name => {
      const record = this.#tokens.findRollout(name)
      const token = this.#tokens.findLive(name)
      if (isOf(service, record?.latest) || (isOf(service, record?.fallback) && !worksAlone(service, token)))
        return false
      const isPreferred = (other: ManagedService): boolean =>
        other.staleness === undefined || (isOf(other, record?.fallback) && (other.staleness.sinceMs ?? 0) > sinceMs)
      const serves = (other: ManagedService): boolean => other.healthyCount > 0 && !isTakingOver(other)
      return [...this.#tokens.servicesOf(name)].some(
        other => serves(other) && isPreferred(other) && isForSameRequests(service, other, token),
      )
    })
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

  #fallbackMsOf({ references, isWithdrawn }: ManagedService): Millis {
    const periods = references.tokenNames.map(name => {
      const token = this.#tokens.findLive(name)
      if (token === undefined) return 0
      const periodSecs = computeTokenMetadata(token, this.#state.options.services)['fallback-period-secs']
      // No release step runs until somebody asks for the latest version, so an idle token need not wait for one.
      const isAskedFor = [...this.#tokens.servicesOf(name)].some(({ staleness }) => staleness === undefined)
      return isWithdrawn || !isAskedFor ? periodSecs : extendFallback(periodSecs, token, this.#tokens.findRollout(name))
    })
    return Math.max(0, ...periods) * MS_PER_SECOND
  }
}

function isOf({ references }: ManagedService, recorded: RolloutRecord['latest'] | undefined): boolean {
  return references.sourceTokens.some(sources => sources.some(({ version }) => recorded?.etags.includes(version)))
}

/** Such an instance works without requests, as a scheduler does. As an idle fallback, it would run each job a second time. */
function worksAlone({ definition }: ManagedService, token: TokenRecord | undefined): boolean {
  return token?.['always-on'] === true && definition.effective['max-instances'] === 1
}

/** Returns true if clients bypass the routers, or have named the service by its id. */
function isAddressedDirectly({ definition, references }: ManagedService): boolean {
  const sources = [...references.sourceTokens, ...(references.others ?? [])].flat()
  return isBypassService(definition.effective) || sources.some(({ token }) => token.startsWith(RAW_SERVICE_ID_PREFIX))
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
