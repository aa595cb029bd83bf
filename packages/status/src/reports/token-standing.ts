import { type Millis, MS_PER_SECOND, type ServiceId } from '@waiter/base'
import {
  chooseVersion,
  computeTokenMetadata,
  explainChangedData,
  extendFallback,
  findMissingRequired,
  mayGoBack,
  mayStandIn,
  previousOf,
  type RolloutRecord,
  type ServicesConfig,
  type SuspensionRecord,
  stopsBeforeStart,
  type TokenRecord,
  type TokenVersion,
} from '@waiter/services'
import type { TokenContext } from '../diagnosis/facts.ts'
import { commandOn, type Finding } from '../diagnosis/trouble.ts'
import type { ServiceStatus } from './service-status.ts'

const RECENT_MS = 60_000
const TIMEOUTS = ['queue-timeout-ms', 'socket-timeout-ms', 'streaming-timeout-ms'] as const

export interface StandingInput {
  readonly token: string
  readonly record: TokenRecord
  /** The token's versions, newest first. Never empty. */
  readonly versions: readonly TokenVersion[]
  readonly services: readonly ServiceStatus[]
  /** May be absent if `versions` has only the latest write, and it is not withdrawn. */
  readonly rollout: RolloutRecord | undefined
  readonly findSuspension: (serviceId: ServiceId) => SuspensionRecord | undefined
  readonly config: ServicesConfig
  readonly nowMs: Millis
}

export interface VersionStanding extends TokenVersion {
  readonly service: ServiceStatus | undefined
  readonly isHealthy: boolean
  readonly succession: ServiceStatus['successions'][number] | undefined
  /** Why the version was withdrawn. */
  readonly withdrawal: string | undefined
}

/** A token's versions, joined with the status of their services. */
export interface TokenStanding {
  readonly token: string
  readonly record: TokenRecord
  readonly versions: readonly VersionStanding[]
  /** The services of the versions, and then the superseded ones that have left the token's history. */
  readonly services: readonly ServiceStatus[]
  /** The pinned services. They have no part in the token's state, so that a broken old version does not make it fail. */
  readonly pinned: readonly ServiceStatus[]
  /** The services whose routes may be named. Set only on a copy, for an answer to a user who may read their logs. */
  readonly showsRoutesOf?: readonly ServiceId[] | undefined
  /** When the last ordinary service became idle. One that still runs after a rollback counts until that write. */
  readonly lastServedMs: Millis
  readonly latest: VersionStanding
  /** The version that gets the requests. */
  readonly chosen: VersionStanding
  /**
   * The earlier version that the latest one replaces or splits traffic with. A healthy version is preferred to an idle
   * one.
   */
  readonly predecessor: VersionStanding | undefined
  /** The percentage of requests that the latest version should get. */
  readonly percent: number
  /** True if the latest version would be withdrawn if it were bad. */
  readonly withdrawsBadVersions: boolean
  /** Why it would not be withdrawn, if the reason lies in the token's data. */
  readonly changedData?: string | undefined
  /** True if the latest version was withdrawn because it did not start, before it had taken over. */
  readonly isWithdrawnAtStart: boolean
  /** When the latest version was withdrawn, if it is. */
  readonly withdrawnAtMs: Millis | undefined
  /** The reason why requests cannot reach any service of the token, if there is one. */
  readonly obstacle: Finding | undefined
  /** The required parameters that the chosen version lacks. Undefined if that version is valid. */
  readonly missingParameters: readonly string[] | undefined
  readonly timeouts: TokenContext['timeouts']
  readonly justRaised: readonly string[]
  /** The time at which the chosen version changes if nothing else happens. */
  readonly untilMs: Millis
}

/** Determines which version serves, using the same rules as the routers. */
export function computeStanding(input: StandingInput): TokenStanding {
  const { token, record, rollout, config, nowMs } = input
  const metadata = computeTokenMetadata(record, config)
  const percent = record['traffic-split']?.percent ?? 100
  const periodSecs = stopsBeforeStart(record, config)
    ? 0
    : extendFallback(metadata['fallback-period-secs'], record, rollout)
  const versions = joinVersions(input)
  const latest = versions[0]!
  const fallbackMs =
    percent < 100 || (latest.service?.awaitsJob && !latest.isHealthy)
      ? Number.POSITIVE_INFINITY
      : periodSecs * MS_PER_SECOND
  const fallbackUntilMs = record['last-update-time'] + fallbackMs
  // If the latest version is invalid, requests fail. Earlier invalid ones are skipped.
  const mayServe = (one: VersionStanding): boolean =>
    one === latest || (one.serviceId !== undefined && mayStandIn(one.record, one.isHealthy, rollout))
  const candidates = latest.serviceId === undefined ? [latest] : versions.filter(mayServe)
  const { index, untilMs } = chooseVersion({
    versions: candidates.map(({ isHealthy, withdrawal }) => ({ isHealthy, isWithdrawn: withdrawal !== undefined })),
    fallbackUntilMs,
    isHeldBack: latest.succession?.kind === 'pending',
    nowMs,
  })
  const chosen = candidates[index]!
  const others = candidates.filter(one => one.withdrawal === undefined && one.serviceId !== latest.serviceId)
  const predecessor =
    others.find(({ isHealthy }) => isHealthy) ??
    others.find(({ service }) => service?.state === 'idle' && !service.needsAttention)
  const superseded = input.services.filter(({ isSuperseded, state }) => isSuperseded && state !== 'idle')
  const withdrawn = rollout?.withdrawn.find(({ serviceId }) => serviceId === latest.serviceId)
  const ends = input.services.map(({ pinned, state, sinceMs }) =>
    pinned ? 0 : state === 'idle' ? (sinceMs ?? 0) : record['last-update-time'],
  )
  return {
    token,
    record,
    versions,
    services: [...new Set([...versions.flatMap(({ service }) => service ?? []), ...superseded])],
    pinned: input.services.filter(({ pinned }) => pinned !== undefined),
    lastServedMs: Math.max(0, ...ends),
    latest,
    chosen,
    predecessor: nowMs < fallbackUntilMs ? predecessor : undefined,
    percent,
    withdrawsBadVersions: rollout !== undefined && mayGoBack(rollout, config, nowMs),
    changedData: rollout && explainChangedData(rollout),
    isWithdrawnAtStart: rollout?.takeover === undefined && withdrawn?.code === 'crash-loop',
    withdrawnAtMs: withdrawn?.atMs,
    obstacle: findObstacle(input, chosen),
    missingParameters: chosen.problem === undefined ? undefined : findMissingRequired(chosen.record, config),
    timeouts: metadata,
    justRaised: findJustRaised(input, metadata),
    untilMs,
  }
}

/** A request that began before the last write keeps the earlier time-out, and its error then counts for a minute. */
function findJustRaised({ record, config, nowMs }: StandingInput, present: TokenContext['timeouts']): string[] {
  const previous = previousOf(record)
  const ageMs = nowMs - record['last-update-time']
  if (previous === undefined || ageMs >= Math.max(...TIMEOUTS.map(name => present[name])) + RECENT_MS) return []
  const earlier = computeTokenMetadata(previous, config)
  return TIMEOUTS.filter(name => earlier[name] < present[name] && ageMs < earlier[name] + RECENT_MS)
}

function joinVersions({ versions, services, rollout }: StandingInput): readonly VersionStanding[] {
  const joined: VersionStanding[] = []
  for (const version of versions) {
    const { serviceId, etag } = version
    const service = services.find(({ id }) => id === serviceId)
    const succession = service?.successions.findLast(one => one.version === etag)
    const withdrawal =
      rollout?.withdrawn.find(one => one.serviceId === serviceId)?.reason ??
      // Also use the leader's rollout state, because it shows a withdrawal slightly before the store does.
      (succession?.kind === 'withdrawn' ? succession.reason : undefined) ??
      // If a newer write of the token was withdrawn and describes the same service, this write counts as withdrawn too.
      joined.findLast(newer => newer.serviceId === serviceId)?.withdrawal
    joined.push({ ...version, service, isHealthy: (service?.healthy ?? 0) > 0, succession, withdrawal })
  }
  return joined
}

function findObstacle(
  { token, record, findSuspension }: StandingInput,
  { problem, serviceId }: TokenVersion,
): Finding | undefined {
  const isObject = record['kubernetes-object'] !== undefined
  if (record.maintenance !== undefined)
    return {
      cause: 'maintenance',
      reason: `It is in maintenance: ${record.maintenance.message}`,
      remedy: 'Requests get 503 until maintenance is removed from the token.',
      command: isObject ? null : commandOn('maintenance stop', token),
    }
  if (problem !== undefined)
    return {
      cause: 'invalid-token',
      reason: `It cannot run: ${problem}`,
      remedy: 'Set these parameters in the token, unless requests send them as headers.',
      command: commandOn('show', token),
    }
  const suspension = serviceId === undefined ? undefined : findSuspension(serviceId)
  if (!suspension?.suspended) return undefined
  return {
    cause: 'suspended',
    reason: `${suspension['last-updated-by']} has suspended it.`,
    remedy: `Requests get 503 until somebody resumes the service: POST /apps/${serviceId}/resume`,
    command: null,
  }
}
