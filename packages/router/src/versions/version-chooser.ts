import { BoundedMap, type Clocks, type Millis, type ServiceId } from '@waiter/base'
import { clampDelayMs } from '@waiter/base/node'
import type { LeaderStream, SuccessionRequest, SuccessionState } from '@waiter/protocol'
import {
  authorizeRequest,
  type Descriptor,
  descriptionKey,
  type Entitlements,
  type FindRollout,
  findWithdrawal,
  isRolledBack,
  type ResolveInput,
  refuseAddress,
  resolveDescriptor,
  splitCookieName,
  stopsBeforeStart,
  type TokenRecord,
  tokenEtag,
  wouldPublish,
} from '@waiter/services'
import type { HeaderReader } from '../http/page-calls.ts'
import type { ReferenceRecorder } from '../services/reference-recorder.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import type { AddressChange } from './addressed-streams.ts'
import { DoubtedVersion } from './doubted-version.ts'
import type { Resolution, Selected } from './resolution.ts'
import { listServingVersions, Rollout, type RolloutState, splitOf, type VersionFacts } from './rollout.ts'
import { RolloutRequests } from './rollout-requests.ts'
import { usesStandIn } from './stand-in.ts'
import { NO_HEAD, TrafficSplitter } from './traffic-splitter.ts'

/** The limit on the services that are remembered as started. */
const STARTED_MAX = 10_000
/** For this long after a request, the cached choice of a traffic split may ask the leader to start its versions. */
const REQUESTED_MS = 5_000

/**
 * The version chosen for one requester and the tokens that the request names. It is kept up to date while it is cached.
 */
export interface Choice {
  resolution: Resolution
  /** If set, the splitter picks the version for each request. */
  splitter: { pick(head: HeaderReader): Resolution } | undefined
}

export interface VersionChooserOptions {
  readonly table: ServiceTable
  readonly findRollout: FindRollout
  readonly entitlements: Entitlements
  readonly references: ReferenceRecorder
  readonly leader: () => Pick<LeaderStream, 'leader' | 'wantSuccession'> | undefined
  readonly clocks: Clocks
}

/** A request, and the tokens' current version as it was resolved for that request. */
interface Origin {
  readonly latest: Descriptor
  readonly input: ResolveInput
}

/** A choice that is updated when one of its candidate versions changes. */
interface Followed extends Choice {
  readonly rollout: Rollout
  readonly requester: string | undefined
  /** When a request last caused the choice to be made. Requests that only read the choice do not count. */
  requestedAtMs: Millis
  timer: NodeJS.Timeout | undefined
}

/**
 * Chooses which version of a token serves (docs/reference/versions.md). It chooses when a request first names the token, and
 * again when the service of one of its versions changes or a timer expires. Requests only read the result.
 */
export class VersionChooser implements VersionFacts {
  readonly findRollout: FindRollout
  /** Called when the cached choices must be made again. */
  onOutdated: () => void = () => undefined
  readonly #requests: RolloutRequests
  /** The request from which each descriptor was resolved. An entry lives as long as a request has the descriptor. */
  readonly #origins = new WeakMap<Descriptor, Origin>()
  readonly #sessionVersions = new WeakMap<Descriptor, readonly Descriptor[]>()
  /** The services that have had a healthy instance since they were last started from zero. */
  readonly #started = new BoundedMap<ServiceId, true>(STARTED_MAX)
  /** The services that awaited a job at their last update. */
  readonly #awaitingJob = new BoundedMap<ServiceId, true>(STARTED_MAX)
  readonly #doubted = new BoundedMap<ServiceId, DoubtedVersion>(STARTED_MAX)
  readonly #options: VersionChooserOptions
  readonly #followedByService = new Map<ServiceId, Set<Followed>>()
  #count = 0

  constructor(options: VersionChooserOptions) {
    this.#options = options
    this.findRollout = options.findRollout
    this.#requests = new RolloutRequests(options.leader, () => options.clocks.nowMs())
  }

  /**
   * Chooses which version serves the tokens that a request names. A cached choice is kept up to date until `forget`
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
    if (latest.discovery.version !== undefined) return this.#chooseAddressed(latest, input)
    const rollout = isLatest ? undefined : Rollout.of(latest, input, this, this.#options.clocks.wallMs())
    if (!isLatest) for (const version of rollout?.versions ?? [latest]) this.#origins.set(version, { latest, input })
    const resolution = this.#permit(latest, undefined, requester)
    // A user who is not authorized for the current version must not get a previous version either.
    if (rollout === undefined || !resolution.ok) {
      if (resolution.ok) this.#options.references.note(latest)
      return { resolution, splitter: this.#watch(latest, undefined, requester) }
    }
    // Subscribe to all candidate versions, because a router knows the health only of services that it subscribes to.
    for (const { serviceId } of rollout.versions) this.#options.table.follow(serviceId)
    const requestedAtMs = this.#options.clocks.nowMs()
    const followed: Followed = { rollout, requester, requestedAtMs, resolution, splitter: undefined, timer: undefined }
    const delayMs = this.#update(followed)
    if (!isRemembered || !followed.resolution.ok) return followed
    for (const { serviceId } of rollout.versions) {
      const all = this.#followedByService.get(serviceId) ?? new Set()
      this.#followedByService.set(serviceId, all.add(followed))
    }
    this.#arm(followed, delayMs)
    return followed
  }

  /** No other version answers for one that a request names, even while that cannot start. */
  #chooseAddressed(addressed: Descriptor, input: ResolveInput, { isUsed = true } = {}): Choice {
    const permitted = this.#permit(addressed, undefined, input.requester)
    const error = permitted.ok ? refuseAddress(addressed, this.findRollout, input.config) : permitted.error
    if (error !== undefined) return { resolution: { ok: false, error }, splitter: undefined }
    this.#origins.set(addressed, { latest: addressed, input })
    if (isUsed) this.#options.references.note(addressed)
    const { standIn } = addressed
    if (standIn === undefined) return { resolution: permitted, splitter: undefined }
    this.#origins.set(standIn, { latest: addressed, input })
    const other = this.#permit(standIn, undefined, input.requester)
    const pick = (head: HeaderReader): Resolution =>
      head !== NO_HEAD && other.ok && usesStandIn(addressed, this.#options.table, isUsed) ? other : permitted
    return { resolution: permitted, splitter: { pick } }
  }

  /** Chooses the version that serves at each moment, without asking the leader to start or to judge any. */
  observe(latest: Descriptor, input: ResolveInput): Choice {
    if (latest.discovery.version !== undefined) return this.#chooseAddressed(latest, input, { isUsed: false })
    const { clocks, table } = this.#options
    const resolution = this.#permit(latest, undefined, input.requester)
    const rollout = resolution.ok ? Rollout.of(latest, input, this, clocks.wallMs()) : undefined
    if (rollout === undefined) return { resolution, splitter: undefined }
    const pick = (): Resolution => {
      const { chosen } = rollout.choose(this, clocks.wallMs())
      if (!this.isHealthy(chosen.serviceId))
        for (const { serviceId } of rollout.versions) if (serviceId !== chosen.serviceId) table.follow(serviceId)
      return this.#permit(chosen, undefined, input.requester)
    }
    return { resolution, splitter: { pick } }
  }

  /**
   * Returns the version that should get a request which is queued for `from`, or undefined if it should stay there.
   * Returns `deleted` if it would wait in vain, because the leader starts nothing for a deleted token. Returns
   * `replaced` if its version gets no instance any more, and the request may not go to the new one.
   */
  findReplacement(from: Descriptor): Descriptor | 'deleted' | 'replaced' | undefined {
    const origin = this.#origins.get(from)
    if (origin === undefined || (this.isHealthy(from.serviceId) && !this.isWithdrawn(from))) return undefined
    const { input } = origin
    const { records } = origin.latest.discovery
    const current = records.map(({ token }) => input.findToken(token))
    if (current.some(record => record === undefined || record.deleted === true))
      return (this.#summaryOf(from.serviceId)?.requested ?? 0) === 0 ? 'deleted' : undefined
    if (from.discovery.version !== undefined) return this.#addressAgain(origin, from)
    const latest = records.every(({ record }, index) => isSameWrite(record, current[index]))
      ? origin.latest
      : this.#resolveAgain(origin)
    if (latest === undefined) return this.#isLockedOut(from, input) ? 'replaced' : undefined
    const { resolution } = this.choose(latest, input, { isRemembered: false, isLatest: false })
    return resolution.ok && resolution.value.serviceId !== from.serviceId ? resolution.value : undefined
  }

  /** Says what has become of the address of a request that names a version. Returns undefined if it leads there still. */
  findAddressChange(addressed: Descriptor): AddressChange | undefined {
    const { input } = this.#origins.get(addressed) ?? {}
    const { token, record } = addressed.discovery.records[0]!
    if (input === undefined || input.findToken(token) === record) return undefined
    const resolved = resolveDescriptor(input)
    if (!resolved.ok || !authorizeRequest(resolved.value, input.requester, this.#options.entitlements).ok)
      return 'revoked'
    return resolved.value.discovery.version?.found?.id === addressed.discovery.version?.found?.id ? undefined : 'moved'
  }

  /** A tag may have moved, and the latest version gets a service of its own when another one replaces it. */
  #addressAgain(origin: Origin, from: Descriptor): Descriptor | 'replaced' | undefined {
    const addressed = this.#resolveAgain(origin)
    const resolution = addressed && this.#chooseAddressed(addressed, origin.input).resolution
    if (!resolution?.ok) return 'replaced'
    const to = usesStandIn(resolution.value, this.#options.table, true) ? resolution.value.standIn! : resolution.value
    return to.serviceId === from.serviceId ? undefined : to
  }

  /**
   * Returns the versions that may have a session of a request for which `chosen` was chosen. The requester is authorized
   * for each of them. A withdrawal or a rollback ends the sessions of a version.
   */
  findSessionVersions(chosen: Descriptor): readonly Descriptor[] {
    const versions = this.#sessionVersions.get(chosen) ?? this.#listSessionVersions(chosen)
    this.#sessionVersions.set(chosen, versions)
    return versions.filter(
      version => version === chosen || !(this.isWithdrawn(version) || isRolledBack(version.tokens, this.findRollout)),
    )
  }

  /** Returns true if one of the tokens has been written since this version was chosen. */
  isOutdated(chosen: Descriptor): boolean {
    const origin = this.#origins.get(chosen)
    if (origin === undefined) return false
    return origin.latest.discovery.records.some(one => !isSameWrite(one.record, origin.input.findToken(one.token)))
  }

  #listSessionVersions(chosen: Descriptor): readonly Descriptor[] {
    const origin = this.#origins.get(chosen)
    if (origin === undefined) return [chosen]
    const { latest, input } = origin
    if (chosen.discovery.version !== undefined) return [latest, ...(latest.standIn ? [latest.standIn] : [])]
    const byService = new Map([[chosen.serviceId, chosen]])
    for (const version of listServingVersions(latest, input, this.findRollout)) {
      if (byService.has(version.serviceId) || version.effective.affinity !== chosen.effective.affinity) continue
      if (authorizeRequest(version, input.requester, this.#options.entitlements).ok)
        byService.set(version.serviceId, version)
    }
    return [...byService.values()]
  }

  /** Returns true if the version has no instance, and may not run beside the one that has replaced it. */
  #isLockedOut({ serviceId }: Descriptor, input: ResolveInput): boolean {
    const resolved = resolveDescriptor(input)
    if (!resolved.ok || resolved.value.serviceId === serviceId || this.isWithdrawn(resolved.value)) return false
    const isExclusive = resolved.value.discovery.records.some(({ record }) => stopsBeforeStart(record, input.config))
    return isExclusive && !this.isHealthy(serviceId)
  }

  /** Resolves a request after a write of its tokens. Returns undefined if its admission does not cover the result. */
  #resolveAgain({ latest, input }: Origin): Descriptor | undefined {
    const resolved = resolveDescriptor(input)
    if (!resolved.ok) return undefined
    const { discovery, serviceId } = resolved.value
    const ownersOf = ({ records }: Descriptor['discovery']): string =>
      JSON.stringify(records.map(({ token, record }) => [token, record.owner]))
    // A user may have consented to one service only.
    const needsConsent = input.hasConsent === true && serviceId !== latest.serviceId
    const isCovered = ownersOf(discovery) === ownersOf(latest.discovery) && discovery.maintenance === undefined
    return isCovered && !needsConsent && !wouldPublish(resolved.value.core, latest.core, input.config)
      ? resolved.value
      : undefined
  }

  /** Handles a new leader. The next request for a new version is reported to it; nothing is replayed. */
  leaderChanged(): void {
    this.#requests.reset()
    this.onOutdated()
  }

  /** Stops updating a cached choice, so that it does not ask the leader to start a version any more. */
  forget(choice: Choice): void {
    if (!isFollowed(choice)) return
    clearTimeout(choice.timer)
    for (const { serviceId } of choice.rollout.versions) {
      const all = this.#followedByService.get(serviceId)
      if (all?.delete(choice) && all.size === 0) this.#followedByService.delete(serviceId)
    }
  }

  isHealthy(serviceId: ServiceId): boolean {
    return (this.#options.table.get(serviceId)?.summary?.healthy ?? 0) > 0
  }

  awaitsJob(serviceId: ServiceId): boolean {
    return this.#summaryOf(serviceId)?.awaitsJob === true
  }

  isScaledToZero(serviceId: ServiceId): boolean {
    const summary = this.#summaryOf(serviceId)
    return summary?.requested === 0 && summary.problem === null
  }

  isFailingUnjudged(version: Descriptor): boolean {
    const summary = this.#summaryOf(version.serviceId)
    return Boolean(summary?.problem) && summary?.healthy === 0 && !summary.successions.some(isAbout(version))
  }

  isResting(version: Descriptor): boolean {
    const { serviceId } = version
    const summary = this.#summaryOf(serviceId)
    if (this.#started.has(serviceId) || summary?.problem || summary?.recentFailure) return false
    return splitOf(version) === undefined && this.#isTakeoverRecorded(version)
  }

  #isTakeoverRecorded({ serviceId, tokens }: Descriptor): boolean {
    return tokens.some(({ token }) => this.findRollout(token)?.takeover?.serviceIds.includes(serviceId))
  }

  isWithdrawn(version: Descriptor): boolean {
    if (findWithdrawal(version, this.findRollout) !== undefined) return true
    // Also check the leader's summary, which shows a withdrawal (rollback) a few milliseconds before the store does.
    const successions = this.#summaryOf(version.serviceId)?.successions ?? []
    return successions.some(state => state.kind === 'withdrawn' && isAbout(version)(state))
  }

  isHeldBack(newest: Descriptor, predecessor: Descriptor): boolean {
    if (this.#requests.hasTakenOver(newest)) return false
    const state = this.#summaryOf(newest.serviceId)?.successions.find(
      ({ predecessorId }) => predecessorId === predecessor.serviceId,
    )
    if (state !== undefined) return state.kind === 'pending'
    return !this.#isTakeoverRecorded(newest) && this.#requests.isAwaitingAnswer(newest.serviceId, predecessor.serviceId)
  }

  #summaryOf(serviceId: ServiceId): ServiceRuntime['summary'] {
    return this.#options.table.get(serviceId)?.summary
  }

  /** Repeats every choice that involves a service which the leader has just updated. */
  serviceChanged(serviceId: ServiceId): void {
    const summary = this.#summaryOf(serviceId)
    this.#requests.observe(serviceId, summary)
    if (summary === undefined || summary.requested === 0) this.#started.delete(serviceId)
    else if (summary.healthy > 0) this.#started.set(serviceId, true)
    // The leader reports a withdrawal before the store does. A choice whose fallback period has ended is not followed.
    const isUnrecorded = ({ kind, token, version }: SuccessionState): boolean => {
      const record = kind === 'withdrawn' ? this.findRollout(token) : undefined
      return record?.latest.etags[0] === version && !record.withdrawn.some(one => one.serviceId === serviceId)
    }
    const isJobNews = this.awaitsJob(serviceId) !== this.#awaitingJob.delete(serviceId)
    if (this.awaitsJob(serviceId)) this.#awaitingJob.set(serviceId, true)
    const isDoubtNews = this.#noteDoubt(serviceId, summary?.successions ?? [])
    if (isJobNews || isDoubtNews || summary?.successions.some(isUnrecorded)) this.onOutdated()
    for (const followed of this.#followedByService.get(serviceId) ?? []) this.#arm(followed, this.#update(followed))
  }

  /** Chooses the version again. @returns the delay after which the choice must be repeated even if nothing changes */
  #update(followed: Followed): Millis {
    const { rollout, requester } = followed
    const { clocks } = this.#options
    // Token versions carry wall-clock timestamps.
    const wallMs = clocks.wallMs()
    const before = rollout.choose(this, wallMs)
    // A split has no time limit. If its cached choice kept starting the versions, an idle token would never stop.
    const isIdleSplit = before.partner !== undefined && clocks.nowMs() >= followed.requestedAtMs + REQUESTED_MS
    if (!isIdleSplit) this.#announce(followed, before)
    // Choose again, because a rollout that was just requested from the leader can change which version serves.
    const state = rollout.choose(this, wallMs)
    const { chosen, newest, partner } = state
    const isFallback = chosen !== rollout.versions[0]
    followed.resolution = this.#permit(chosen, isFallback ? rollout.versions[0]!.serviceId : undefined, requester)
    if (isIdleSplit) followed.splitter = { pick: head => this.#pickAfresh(followed, head) }
    else if (chosen !== newest) followed.splitter = undefined
    else if (partner !== undefined) followed.splitter = this.#split(newest, partner, requester)
    else followed.splitter = this.#watch(newest, state.predecessor, requester)
    if (followed.resolution.ok) this.#options.references.note(chosen)
    // The reference to the newest write makes the leader judge the version.
    if (rollout.isPassedOver()) this.#options.references.note(rollout.versions[0]!)
    return Math.min(state.choice.untilMs - wallMs, this.#requests.answerDueAtMs(newest.serviceId) - clocks.nowMs())
  }

  /** Repeats the choice of a traffic split for a request, which starts the versions that do not run. */
  #pickAfresh(followed: Followed, head: HeaderReader): Resolution {
    followed.requestedAtMs = this.#options.clocks.nowMs()
    this.#arm(followed, this.#update(followed))
    return followed.splitter?.pick(head) ?? followed.resolution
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
    // A later leader learns the service's tokens from this reference, if the present one fails before it stores them.
    this.#options.references.note(newest)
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
    this.#requests.send(request, {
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

  /**
   * Picks for a version that has been in doubt. While the leader compares it with its predecessor, that gets half of the new
   * visitors, or its share of the instances if it has shrunk. It is never started for that.
   */
  #watch(version: Descriptor, predecessor: Descriptor | undefined, requester: string | undefined): Choice['splitter'] {
    const doubted = this.#doubted.get(version.serviceId)
    const newest = doubted && this.#permit(version, undefined, requester)
    if (doubted === undefined || !newest?.ok) return undefined
    const { healthy = 0, successions = [] } = this.#summaryOf(version.serviceId) ?? {}
    const mayServe = doubted.wasCompared && predecessor !== undefined && this.isHealthy(predecessor.serviceId)
    const state = successions.find(
      one =>
        mayServe &&
        one.predecessorId === predecessor.serviceId &&
        isAbout(version)(one) &&
        this.#isFallback(predecessor, one.token),
    )
    const other = state && this.#permit(predecessor!, version.serviceId, requester)
    const former = other?.ok ? other : undefined
    const all = healthy + ((former && this.#summaryOf(former.value.serviceId)?.healthy) ?? 0)
    const percent = former && state?.isCompared ? 100 * Math.max(1 / 2, healthy / all) : undefined
    return { pick: head => (head === NO_HEAD ? newest : doubted.pick(head, { newest, former, percent })) }
  }

  /** Returns true if a service has come into doubt for the first time, or the probation of such a service has ended. */
  #noteDoubt(serviceId: ServiceId, successions: readonly SuccessionState[]): boolean {
    if (!successions.some(({ kind }) => kind === 'ready')) return this.#doubted.delete(serviceId)
    if (!successions.some(({ isInDoubt, isCompared }) => isInDoubt || isCompared)) return false
    const known = this.#doubted.get(serviceId)
    const doubted = known ?? new DoubtedVersion(splitCookieName(serviceId))
    doubted.wasCompared ||= successions.some(({ isCompared }) => isCompared)
    this.#doubted.set(serviceId, doubted)
    return known === undefined
  }

  /** The leader has checked only that the token's fallback admits no further users, and no other earlier version. */
  #isFallback({ discovery }: Descriptor, token: string): boolean {
    const key = this.findRollout(token)?.fallback?.key
    return discovery.records.some(one => one.token === token && descriptionKey(one.record) === key)
  }

  #permit(descriptor: Descriptor, fallbackFrom: ServiceId | undefined, requester: string | undefined): Resolution {
    const permitted = authorizeRequest(descriptor, requester, this.#options.entitlements)
    const selected: Selected = { ok: true, value: descriptor, fallbackFrom, answerHeaders: NO_HEADERS }
    return permitted.ok ? selected : permitted
  }
}

const NO_HEADERS: Selected['answerHeaders'] = []

function isFollowed(choice: Choice): choice is Followed {
  return 'rollout' in choice
}

/** Returns a test for the successions of the version's own write, as opposed to earlier writes of its description. */
function isAbout({ tokens }: Descriptor) {
  return (state: SuccessionState): boolean =>
    tokens.some(({ token, version }) => token === state.token && version === state.version)
}

/** A token that has not changed may have been parsed again, so another object proves nothing. */
function isSameWrite(record: TokenRecord, current: TokenRecord | undefined): boolean {
  return record === current || (current !== undefined && tokenEtag(record) === tokenEtag(current))
}
