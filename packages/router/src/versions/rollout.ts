import { MS_PER_SECOND, type ServiceId } from '@waiter/base'
import {
  authorizeRequest,
  chooseVersion,
  type Descriptor,
  extendFallback,
  type FindRollout,
  formerVersions,
  isOfFormerOwner,
  latestUpdateMs,
  mayGoBack,
  mayServeInPlaceOf,
  mayStandIn,
  type ResolveInput,
  resolveDescriptor,
  type SourceToken,
  stopsBeforeStart,
  type TokenRecord,
  type VersionChoice,
  wouldPublish,
} from '@waiter/services'

/** The facts about services and rollbacks (withdrawals) that decide which version of a token serves. */
export interface VersionFacts {
  readonly findRollout: FindRollout
  isHealthy(serviceId: ServiceId): boolean
  /** Checks whether a service has no instance only because it has no requests. */
  isScaledToZero(serviceId: ServiceId): boolean
  /** Checks whether a version has taken over, and lacks a healthy instance only because it was idle or stopped. */
  isResting(version: Descriptor): boolean
  /** Checks whether a version cannot start, and the leader is not judging this write of it. */
  isFailingUnjudged(version: Descriptor): boolean
  isWithdrawn(version: Descriptor): boolean
  /** Checks whether a service cannot start until the single instance of an earlier version has ended its job. */
  awaitsJob(serviceId: ServiceId): boolean
  /** Checks whether the newest version is still scaling up to take over from its predecessor. */
  isHeldBack(newest: Descriptor, predecessor: Descriptor): boolean
}

/** The chosen version, and the roles of the other versions. */
export interface RolloutState {
  readonly choice: VersionChoice
  readonly chosen: Descriptor
  /** The newest version that is not withdrawn (rolled back). */
  readonly newest: Descriptor
  /** The version that `newest` may still replace: a healthy one, or else one that was scaled to zero. */
  readonly predecessor: Descriptor | undefined
  /** In a traffic split, the older version that gets the requests that do not go to the newest one. */
  readonly partner: Descriptor | undefined
}

/** A `fallback` may be started for requests. A `running` version gets requests only while it is healthy. */
type Role = 'fallback' | 'running'

/** The current and former versions of a request's tokens, among which one is chosen to serve. */
export class Rollout {
  /** Newest first. */
  readonly versions: readonly Descriptor[]
  /** The token change that created the newest version. */
  readonly newestChange: SourceToken | undefined
  /**
   * Checks whether a write has returned to a version that is still failing to start. It is passed over until the leader judges
   * it again, because its requests would fail at once.
   */
  readonly isPassedOver: () => boolean
  readonly #fallbackUntilMs: number
  readonly #roles: ReadonlyMap<Descriptor, Role>

  private constructor(
    latest: Descriptor,
    former: ReadonlyMap<Descriptor, Role>,
    newestChange: SourceToken | undefined,
    { fallbackUntilMs, isPassedOver }: { fallbackUntilMs: number; isPassedOver: () => boolean },
  ) {
    this.isPassedOver = isPassedOver
    this.versions = [latest, ...former.keys()]
    this.newestChange = newestChange
    this.#fallbackUntilMs = fallbackUntilMs
    this.#roles = former
  }

  /** Returns undefined if the newest version serves unconditionally. */
  static of(latest: Descriptor, input: ResolveInput, facts: VersionFacts, nowMs: number): Rollout | undefined {
    const updatedMs = latestUpdateMs(latest)
    if (updatedMs === undefined) return undefined
    const isUnlimited = splitOf(latest) !== undefined || facts.awaitsJob(latest.serviceId)
    const periodSecs = fallbackPeriodSecs(latest, input, facts)
    // During a traffic split or an awaited job, the older version may serve without a time limit.
    const untilMs = isUnlimited ? Number.POSITIVE_INFINITY : updatedMs + periodSecs * MS_PER_SECOND
    const hasWayBack = ({ token }: SourceToken): boolean => {
      const record = facts.findRollout(token)
      return record !== undefined && mayGoBack(record, input.config, nowMs)
    }
    const isPassedOver = (): boolean =>
      facts.isFailingUnjudged(latest) && !facts.isWithdrawn(latest) && latest.tokens.some(hasWayBack)
    if (nowMs >= untilMs && !facts.isWithdrawn(latest) && !isPassedOver()) return undefined
    const history = [...formerVersions(latest, input)]
    const former = new Map<Descriptor, Role>()
    for (const { descriptor } of history) {
      const role = roleOf(descriptor, latest, facts.findRollout, input.config)
      if (role !== undefined) former.set(descriptor, role)
    }
    let newestChange: SourceToken | undefined = history[0]?.supersededBy
    for (const { descriptor, source } of recordedFallbacks(latest, input, facts.findRollout)) {
      if (![...former.keys()].some(({ serviceId }) => serviceId === descriptor.serviceId))
        former.set(descriptor, 'fallback')
      newestChange ??= source
    }
    // A caller whom only the latest version admits waits for it. After its withdrawal, the earlier one refuses them.
    const { requester, entitlements } = input
    if (entitlements !== undefined && !facts.isWithdrawn(latest))
      for (const version of former.keys())
        if (!authorizeRequest(version, requester, entitlements).ok) former.delete(version)
    return former.size === 0
      ? undefined
      : new Rollout(latest, former, newestChange, { fallbackUntilMs: untilMs, isPassedOver })
  }

  /** Chooses a version from the current facts. */
  choose(facts: VersionFacts, nowMs: number): RolloutState {
    const withdrawnIds = new Set<ServiceId>(this.isPassedOver() ? [this.versions[0]!.serviceId] : [])
    const states = this.versions.map(version => {
      // An older version with the same service id as a rolled-back (withdrawn) version counts as rolled back too.
      const isWithdrawn = withdrawnIds.has(version.serviceId) || facts.isWithdrawn(version)
      if (isWithdrawn) withdrawnIds.add(version.serviceId)
      const isHealthy = facts.isHealthy(version.serviceId)
      return { isWithdrawn: isWithdrawn || (!isHealthy && this.#roles.get(version) === 'running'), isHealthy }
    })
    const newestIndex = Math.max(
      0,
      states.findIndex(state => !state.isWithdrawn),
    )
    const newest = this.versions[newestIndex]!
    const isOther = (version: Descriptor, index: number): boolean =>
      index > newestIndex && !states[index]!.isWithdrawn && version.serviceId !== newest.serviceId
    const fallbackUntilMs = facts.isResting(newest) ? 0 : this.#fallbackUntilMs
    const isBefore = nowMs < fallbackUntilMs && newestIndex === 0
    const predecessor = isBefore
      ? (this.versions.find((version, index) => isOther(version, index) && states[index]!.isHealthy) ??
        this.versions.find((version, index) => isOther(version, index) && facts.isScaledToZero(version.serviceId)))
      : undefined
    const isHeldBack = predecessor !== undefined && facts.isHeldBack(newest, predecessor)
    const choice = chooseVersion({ versions: states, fallbackUntilMs, isHeldBack, nowMs })
    const partner = splitOf(newest) === undefined ? undefined : this.versions.find(isOther)
    return { choice, chosen: this.versions[choice.index]!, newest, predecessor, partner }
  }
}

/** Lists the current version and the earlier ones that may keep their sessions beside it, newest first. */
export function listServingVersions(latest: Descriptor, input: ResolveInput, findRollout: FindRollout): Descriptor[] {
  if (latest.discovery.records.some(({ record }) => stopsBeforeStart(record, input.config))) return [latest]
  const former = [...formerVersions(latest, input)].filter(one =>
    mayServeInPlaceOf(latest.discovery, one.descriptor.discovery, input.config),
  )
  return [latest, ...[...former, ...recordedFallbacks(latest, input, findRollout)].map(({ descriptor }) => descriptor)]
}

/** Returns undefined if the earlier version must not get requests. */
function roleOf(
  { discovery }: Descriptor,
  latest: Descriptor,
  findRollout: FindRollout,
  config: ResolveInput['config'],
): Role | undefined {
  if (!mayServeInPlaceOf(latest.discovery, discovery, config)) return undefined
  const mayServe = (isHealthy: boolean): boolean =>
    discovery.records.every(({ token, record }) => mayStandIn(record, isHealthy, findRollout(token)))
  if (mayServe(false) && !isOfFormerOwner(latest.discovery, discovery)) return 'fallback'
  return mayServe(true) ? 'running' : undefined
}

/** Resolves the request with the fallback of each of its tokens, which may be older than the token's history. */
function recordedFallbacks(latest: Descriptor, input: ResolveInput, findRollout: FindRollout) {
  return latest.tokens.flatMap(source => {
    const write = findRollout(source.token)?.fallback?.token
    if (write === undefined || wouldPublish(write, latest.core, input.config)) return []
    const findToken = (name: string) => (name === source.token ? (write as TokenRecord) : input.findToken(name))
    const resolved = resolveDescriptor({ ...input, findToken })
    return resolved.ok ? [{ descriptor: resolved.value, source }] : []
  })
}

/** Returns a version's traffic split, if it has one. */
export function splitOf({ discovery }: Descriptor): Descriptor['discovery']['metadata']['traffic-split'] {
  const split = discovery.metadata['traffic-split']
  return split === undefined || split.percent >= 100 ? undefined : split
}

/** Returns the fallback period. A valid `x-waiter-fallback-period-secs` overrides the token's value. */
function fallbackPeriodSecs(latest: Descriptor, { headers, config }: ResolveInput, facts: VersionFacts): number {
  // The old version is being stopped, so requests wait for the new one.
  if (latest.discovery.records.some(({ record }) => stopsBeforeStart(record, config))) return 0
  const given = headers.get('fallback-period-secs')
  if (given !== undefined && /^\d{1,6}$/.test(given)) return Number(given)
  // A token with a release step is never combined with another one.
  const { token, record } = latest.discovery.records[0]!
  return extendFallback(latest.fallbackPeriodSecs, record, facts.findRollout(token))
}
