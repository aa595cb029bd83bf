import type { Clocks, Millis, ServiceId } from '@waiter/base'
import { clampDelayMs } from '@waiter/base/node'
import type { LeaderStream, SuccessionRequest } from '@waiter/protocol'
import {
  authorizeRequest,
  type Descriptor,
  type Entitlements,
  findWithdrawal,
  type FindWithdrawals,
  type ResolveInput,
} from '@waiter/services'
import type { ReferenceRecorder } from '../services/reference-recorder.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { Resolution, Selected } from './descriptor-cache.ts'
import { Rollout, type RolloutState, splitOf, type VersionFacts } from './rollout.ts'
import { SuccessionBook } from './succession-book.ts'
import { type HeaderReader, TrafficSplitter } from './traffic-splitter.ts'

export type { HeaderReader }

/**
 * The version chosen for one requester and the tokens that the request names. It is kept up to date while it is cached.
 */
export interface Choice {
  resolution: Resolution
  /** If set, the splitter picks the version for each request. */
  splitter: TrafficSplitter | undefined
}

export interface VersionChooserOptions {
  readonly table: ServiceTable
  readonly findWithdrawals: FindWithdrawals
  readonly entitlements: Entitlements
  readonly references: ReferenceRecorder
  readonly leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined
  readonly clocks: Clocks
}

/** A choice that is updated when one of its candidate versions changes. */
interface Followed extends Choice {
  readonly rollout: Rollout
  readonly requester: string | undefined
  timer: NodeJS.Timeout | undefined
}

/**
 * Chooses which version of a token serves (docs/versions.md). It chooses when a request first names the token, and
 * again when the service of one of its versions changes or a timer expires. Requests only read the result.
 */
export class VersionChooser implements VersionFacts {
  readonly successions: SuccessionBook
  /** Called when the chosen version of a token can no longer serve and another one replaces it. */
  onChange: (from: Descriptor, to: Descriptor, requester: string | undefined) => void = () => undefined
  readonly #options: VersionChooserOptions
  readonly #followedByService = new Map<ServiceId, Set<Followed>>()
  #count = 0

  constructor(options: VersionChooserOptions) {
    this.#options = options
    this.successions = new SuccessionBook({ leader: options.leader, nowMs: () => options.clocks.nowMs() })
  }

  /**
   * Chooses which version serves the tokens that a request names. A cached choice is kept up to date until `forgetAll`
   * is called; a result that refuses the request is never updated.
   *
   * @param wanted `isLatest` selects the tokens' current version, ignoring fallback
   */
  choose(
    latest: Descriptor,
    input: ResolveInput,
    { isRemembered, isLatest }: { readonly isRemembered: boolean; readonly isLatest: boolean },
  ): Choice {
    const { requester } = input
    const rollout = isLatest ? undefined : Rollout.of(latest, input, this, this.#options.clocks.wallMs())
    const resolution = this.#permit(latest, undefined, requester)
    // A user who is not authorized for the current version must not get a previous version either.
    if (rollout === undefined || !resolution.ok) {
      if (resolution.ok) this.#options.references.note(latest)
      return { resolution, splitter: undefined }
    }
    // Subscribe to all candidate versions, because a router knows the health only of services that it subscribes to.
    for (const { serviceId } of rollout.versions) this.#options.table.follow(serviceId)
    const followed: Followed = { rollout, requester, resolution, splitter: undefined, timer: undefined }
    const delayMs = this.#update(followed)
    if (!isRemembered || !followed.resolution.ok) return followed
    for (const { serviceId } of rollout.versions) {
      const all = this.#followedByService.get(serviceId) ?? new Set()
      this.#followedByService.set(serviceId, all.add(followed))
    }
    this.#arm(followed, delayMs)
    return followed
  }

  /** Clears all cached choices and their timers. */
  forgetAll(): void {
    for (const all of this.#followedByService.values()) for (const { timer } of all) clearTimeout(timer)
    this.#followedByService.clear()
  }

  isHealthy(serviceId: ServiceId): boolean {
    return (this.#options.table.get(serviceId)?.summary?.healthy ?? 0) > 0
  }

  isScaledToZero(serviceId: ServiceId): boolean {
    const summary = this.#summaryOf(serviceId)
    return summary?.requested === 0 && summary.problem === null
  }

  isWithdrawn(version: Descriptor): boolean {
    if (findWithdrawal(version, this.#options.findWithdrawals) !== undefined) return true
    // Also check the leader's summary, which shows a withdrawal (rollback) a few milliseconds before the store does.
    return this.#summaryOf(version.serviceId)?.successions.some(isWithdrawalOf(version)) ?? false
  }

  isHeldBack(newest: Descriptor, predecessor: Descriptor): boolean {
    if (this.successions.hasTakenOver(newest)) return false
    const state = this.#summaryOf(newest.serviceId)?.successions.find(
      ({ predecessorId }) => predecessorId === predecessor.serviceId,
    )
    if (state !== undefined) return state.kind === 'pending'
    return this.successions.isAwaitingAnswer(newest.serviceId, predecessor.serviceId)
  }

  #summaryOf(serviceId: ServiceId): ServiceRuntime['summary'] {
    return this.#options.table.get(serviceId)?.summary
  }

  /** Repeats every choice that involves a service which the leader has just updated. */
  serviceChanged(serviceId: ServiceId): void {
    this.successions.observe(serviceId, this.#summaryOf(serviceId))
    for (const followed of this.#followedByService.get(serviceId) ?? []) this.#arm(followed, this.#update(followed))
  }

  /** Chooses the version again. @returns the delay after which the choice must be repeated even if nothing changes */
  #update(followed: Followed): Millis {
    const { rollout, requester } = followed
    const { clocks } = this.#options
    // Token versions carry wall-clock timestamps.
    const wallMs = clocks.wallMs()
    const before = rollout.choose(this, wallMs)
    this.#announce(followed, before)
    // Choose again, because a rollout that was just requested from the leader can change which version serves.
    const state = rollout.choose(this, wallMs)
    const { chosen, newest, partner } = state
    const isFallback = chosen !== rollout.versions[0]
    const former = followed.resolution
    followed.resolution = this.#permit(chosen, isFallback ? rollout.versions[0]!.serviceId : undefined, requester)
    followed.splitter = chosen === newest && partner !== undefined ? this.#split(newest, partner, requester) : undefined
    if (followed.resolution.ok) this.#options.references.note(chosen)
    if (former.ok && followed.resolution.ok) this.#leave(former.value, chosen, requester)
    return Math.min(state.choice.untilMs - wallMs, this.successions.answerDueAtMs(newest.serviceId) - clocks.nowMs())
  }

  /** Moves queued requests from a version that cannot serve to the one that does. */
  #leave(from: Descriptor, to: Descriptor, requester: string | undefined): void {
    if (from === to || from.serviceId === to.serviceId) return
    if (this.isWithdrawn(from) || !this.isHealthy(from.serviceId)) this.onChange(from, to, requester)
  }

  #arm(followed: Followed, delayMs: Millis): void {
    clearTimeout(followed.timer)
    if (delayMs === Number.POSITIVE_INFINITY) return
    const again = (): void => this.#arm(followed, this.#update(followed))
    followed.timer = setTimeout(again, clampDelayMs(delayMs)).unref()
  }

  /** Asks the leader to scale up the newest version while an older one serves. */
  #announce({ rollout, requester }: Followed, { newest, predecessor, choice }: RolloutState): void {
    const { newestChange } = rollout
    if (predecessor === undefined || newestChange === undefined) return
    if (!authorizeRequest(newest, requester, this.#options.entitlements).ok) return
    const request: SuccessionRequest = {
      definition: newest.definition,
      sourceTokens: newest.reference,
      predecessorId: predecessor.serviceId,
      share: (splitOf(newest)?.percent ?? 100) / 100,
      withdrawIfBad: newest.discovery.metadata['withdraw-bad-versions'],
      token: newestChange.token,
      version: newestChange.version,
    }
    const isAnswered = this.#summaryOf(newest.serviceId)?.successions.some(
      state => state.predecessorId === predecessor.serviceId && state.version === request.version,
    )
    this.successions.announce(request, {
      isAnswered: isAnswered ?? false,
      isFalling: choice.reason === 'latest-not-healthy',
    })
  }

  #split(newest: Descriptor, partner: Descriptor, requester: string | undefined): TrafficSplitter | undefined {
    const split = splitOf(newest)
    const [own, other] = [this.#permit(newest, undefined, requester), this.#permit(partner, undefined, requester)]
    if (split === undefined || !own.ok || !other.ok) return undefined
    this.#options.references.note(partner)
    if (!this.isHealthy(partner.serviceId)) {
      // While the older version of a traffic split is not running yet, the newest version also serves the older one's
      // share of the requests.
      this.#options.table.need(this.#options.table.open(partner.definition), partner.reference)
      return undefined
    }
    const token = newest.tokens.map(source => source.token).join(',')
    return new TrafficSplitter({ token, split, newest: own, former: other, nextCount: () => this.#count++ })
  }

  #permit(descriptor: Descriptor, fallbackFrom: ServiceId | undefined, requester: string | undefined): Resolution {
    const permitted = authorizeRequest(descriptor, requester, this.#options.entitlements)
    const selected: Selected = { ok: true, value: descriptor, fallbackFrom, answerHeaders: NO_HEADERS }
    return permitted.ok ? selected : permitted
  }
}

const NO_HEADERS: Selected['answerHeaders'] = []

function isWithdrawalOf({ tokens }: Descriptor) {
  return (state: { readonly kind: string; readonly token: string; readonly version: string }): boolean =>
    state.kind === 'withdrawn' &&
    tokens.some(({ token, version }) => token === state.token && version === state.version)
}
