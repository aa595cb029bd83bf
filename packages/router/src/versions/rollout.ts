import type { ServiceId } from '@waiter/base'
import {
  chooseVersion,
  type Descriptor,
  formerVersions,
  isOfFormerOwner,
  latestUpdateMs,
  mayServeInPlaceOf,
  type ResolveInput,
  type SourceToken,
  type VersionChoice,
} from '@waiter/services'

const MS_PER_SECOND = 1_000

/** The facts about services and rollbacks (withdrawals) that decide which version of a token serves. */
export interface VersionFacts {
  isHealthy(serviceId: ServiceId): boolean
  /** Checks whether a service has no instance only because it has no requests. */
  isScaledToZero(serviceId: ServiceId): boolean
  isWithdrawn(version: Descriptor): boolean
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

/** The current and former versions of a request's tokens, among which one is chosen to serve. */
export class Rollout {
  /** Newest first. */
  readonly versions: readonly Descriptor[]
  /** The token change that created the newest version. */
  readonly newestChange: SourceToken | undefined
  readonly #fallbackUntilMs: number
  /** The versions that the token's previous owners wrote. They serve only while they are still running. */
  readonly #inherited: ReadonlySet<Descriptor>

  private constructor(
    latest: Descriptor,
    former: readonly Descriptor[],
    newestChange: SourceToken | undefined,
    fallbackUntilMs: number,
  ) {
    this.versions = [latest, ...former]
    this.newestChange = newestChange
    this.#fallbackUntilMs = fallbackUntilMs
    this.#inherited = new Set(this.versions.filter(version => isOfFormerOwner(latest.discovery, version.discovery)))
  }

  /** Returns undefined if the newest version serves unconditionally. */
  static of(latest: Descriptor, input: ResolveInput, facts: VersionFacts, nowMs: number): Rollout | undefined {
    const updatedMs = latestUpdateMs(latest)
    if (updatedMs === undefined) return undefined
    const isSplit = splitOf(latest) !== undefined
    const periodSecs = fallbackPeriodSecs(latest, input)
    // While a token splits traffic between two versions, the older one may serve without a time limit.
    const untilMs = isSplit ? Number.POSITIVE_INFINITY : updatedMs + periodSecs * MS_PER_SECOND
    if (nowMs >= untilMs && !facts.isWithdrawn(latest)) return undefined
    const history = [...formerVersions(latest, input)]
    const former = history
      .map(version => version.descriptor)
      .filter(version => mayServeInPlaceOf(latest.discovery, version.discovery))
    return former.length === 0 ? undefined : new Rollout(latest, former, history[0]?.supersededBy, untilMs)
  }

  /** Chooses a version from the current facts. */
  choose(facts: VersionFacts, nowMs: number): RolloutState {
    const withdrawnIds = new Set<ServiceId>()
    const states = this.versions.map(version => {
      // An older version with the same service id as a rolled-back (withdrawn) version counts as rolled back too.
      const isWithdrawn = withdrawnIds.has(version.serviceId) || facts.isWithdrawn(version)
      if (isWithdrawn) withdrawnIds.add(version.serviceId)
      const isHealthy = facts.isHealthy(version.serviceId)
      return { isWithdrawn: isWithdrawn || (!isHealthy && this.#inherited.has(version)), isHealthy }
    })
    const newestIndex = Math.max(
      0,
      states.findIndex(state => !state.isWithdrawn),
    )
    const newest = this.versions[newestIndex]!
    const isOther = (version: Descriptor, index: number): boolean =>
      index > newestIndex && !states[index]!.isWithdrawn && version.serviceId !== newest.serviceId
    const isBefore = nowMs < this.#fallbackUntilMs && newestIndex === 0
    const predecessor = isBefore
      ? (this.versions.find((version, index) => isOther(version, index) && states[index]!.isHealthy) ??
        this.versions.find((version, index) => isOther(version, index) && facts.isScaledToZero(version.serviceId)))
      : undefined
    const isHeldBack = predecessor !== undefined && facts.isHeldBack(newest, predecessor)
    const choice = chooseVersion({ versions: states, fallbackUntilMs: this.#fallbackUntilMs, isHeldBack, nowMs })
    const partner = splitOf(newest) === undefined ? undefined : this.versions.find(isOther)
    return { choice, chosen: this.versions[choice.index]!, newest, predecessor, partner }
  }
}

/** Returns a version's traffic split, if it has one. */
export function splitOf({ discovery }: Descriptor): Descriptor['discovery']['metadata']['traffic-split'] {
  const split = discovery.metadata['traffic-split']
  return split === undefined || split.percent >= 100 ? undefined : split
}

/** Returns the fallback period. A valid `x-waiter-fallback-period-secs` overrides the token's value. */
function fallbackPeriodSecs(latest: Descriptor, { headers }: ResolveInput): number {
  const given = headers.get('fallback-period-secs')
  return given !== undefined && /^\d{1,6}$/.test(given) ? Number(given) : latest.fallbackPeriodSecs
}
