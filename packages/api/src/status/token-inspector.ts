import { type ServiceId, WaiterError } from '@waiter/base'
import type { LeaderLink } from '@waiter/protocol'
import type { TokenReplica } from '@waiter/router'
import {
  listVersions,
  mayInspect,
  type RolloutReader,
  type TokenRecord,
  type TokenVersion,
  type WithdrawalRecord,
} from '@waiter/services'
import {
  computeStanding,
  deploymentOf,
  diagnose,
  type Explanation,
  explainLevel,
  hasRouteNames,
  listOperatedServices,
  mayInspectRoutes,
  type Occurrence,
  rowOfService,
  rowOfToken,
  type ServiceDetails,
  type ServiceStatus,
  type TokenStanding,
} from '@waiter/status'
import type { ApiOptions } from '../api-options.ts'
import type { SuspensionService } from '../writers/suspension-service.ts'
import type { TokenService } from '../writers/token-service.ts'

/** The maximum number of entries in each history list of an explanation. */
const ENTRIES_MAX = 100

export interface StatusParts {
  readonly options: Pick<
    ApiOptions,
    'services' | 'entitlements' | 'store' | 'log' | 'releases' | 'cluster' | 'listFullDisks' | 'findClockProblem'
  >
  readonly tokens: TokenReplica
  readonly tokenService: TokenService
  readonly rollouts: RolloutReader
  readonly withdrawals: { find(token: string): WithdrawalRecord | undefined }
  readonly suspensions: Pick<SuspensionService, 'find' | 'entries'>
  readonly leader: () => LeaderLink | undefined
}

/**
 * Inspects one token or service. Every call queries the store and the leader, so all routers return the same result.
 */
export class TokenInspector {
  readonly #parts: StatusParts

  constructor(parts: StatusParts) {
    this.#parts = parts
  }

  /** @throws WaiterError WTR_STARTING (503) if the router is not connected to a leader yet */
  get link(): LeaderLink {
    const link = this.#parts.leader()
    if (link !== undefined) return link
    throw new WaiterError('this router is still starting', { code: 'WTR_STARTING', status: 503, retryable: true })
  }

  /** @param requester matters only if the token runs as the user who sends the request */
  versionsOf(token: string, record: TokenRecord, requester: string): readonly TokenVersion[] {
    const { services: config, entitlements } = this.#parts.options
    return listVersions(record, this.#parts.rollouts.find(token, record), { token, requester, config, entitlements })
  }

  /** Lists the services of a token that a user may start, restart and read as its editor. */
  operatedBy(requester: string, { token, record }: Pick<TokenStanding, 'token' | 'record'>): readonly ServiceId[] {
    const { services: config, entitlements } = this.#parts.options
    const rollout = this.#parts.rollouts.find(token, record)
    return listOperatedServices(record, rollout, { token, requester, config, entitlements })
  }

  standingOf(
    token: string,
    record: TokenRecord,
    versions: readonly TokenVersion[],
    services: readonly ServiceStatus[],
  ): TokenStanding {
    const { rollouts, suspensions, options } = this.#parts
    return computeStanding({
      token,
      record,
      versions,
      services,
      // Skip the record if there is one version only, because deriving it for thousands of idle tokens takes seconds.
      rollout: versions.length > 1 ? rollouts.find(token, record) : undefined,
      findSuspension: id => suspensions.find(id),
      config: options.services,
      nowMs: Date.now(),
    })
  }

  async inspect(
    token: string,
    record: TokenRecord,
    requester: string,
  ): Promise<{ readonly details: readonly ServiceDetails[]; readonly standing: TokenStanding }> {
    const versions = this.versionsOf(token, record, requester)
    const serviceIds = [...new Set(versions.flatMap(({ serviceId }) => serviceId ?? []))]
    const details = await this.link.explainServices(serviceIds, token)
    const services = details.map(({ status }) => status)
    return { details, standing: this.standingOf(token, record, versions, services) }
  }

  /** @throws WaiterError WTR_NO_SUCH_SERVICE (404) if no token or service has this name */
  async explain(name: string, requester: string): Promise<Explanation> {
    const record = await this.#parts.tokenService.readLive(name)
    if (record === undefined) {
      const details = await this.link.explainServices([name], undefined)
      const [service] = details
      if (service === undefined)
        throw new WaiterError(`No token or service is named ${name}`, { code: 'WTR_NO_SUCH_SERVICE', status: 404 })
      const shown = this.showServiceTo(requester, service.status)
      return { status: rowOfService(shown), deployment: null, ...this.#render(details, shown, [name], requester) }
    }
    const { standing, details } = await this.inspect(name, record, record.owner)
    const current = [standing.chosen.serviceId, standing.latest.serviceId]
    const shown = this.showTokenTo(requester, standing)
    return {
      status: rowOfToken(shown),
      deployment: deploymentOf(standing),
      ...this.#render(details, shown, current, requester),
    }
  }

  /** Lets the findings about a token name the routes of those services whose logs the requester may read. */
  showTokenTo(requester: string, standing: TokenStanding): TokenStanding {
    const mayRead = (service: ServiceStatus): boolean =>
      mayInspectRoutes(requester, service, this.#parts.options.entitlements) ||
      this.operatedBy(requester, standing).includes(service.id)
    const readable = standing.services.filter(service => hasRouteNames(service) && mayRead(service))
    return { ...standing, showsRoutesOf: readable.map(({ id }) => id) }
  }

  /** Lets the findings about a service name its routes if the requester may inspect it. */
  showServiceTo(requester: string, service: ServiceStatus): ServiceStatus {
    return { ...service, showsRoutes: mayInspectRoutes(requester, service, this.#parts.options.entitlements) }
  }

  /**
   * Returns the advice for the first failed service among `serviceIds`, and its output if the requester may read it.
   */
  failureOf(
    details: readonly ServiceDetails[],
    serviceIds: readonly (ServiceId | undefined)[],
    requester: string,
    standing: TokenStanding | undefined,
  ): Pick<Explanation, 'advice' | 'output'> {
    const failed = details.find(one => one.failure !== undefined && serviceIds.includes(one.status.id))
    if (failed?.failure === undefined) return { advice: null, output: [] }
    const { failure, status } = failed
    const isInsider =
      mayInspect(requester, failure.description, this.#parts.options.entitlements) ||
      (standing !== undefined && this.operatedBy(requester, standing).includes(status.id))
    return { advice: failure.advice, output: isInsider ? failure.output : [] }
  }

  #render(
    details: readonly ServiceDetails[],
    subject: TokenStanding | ServiceStatus,
    current: readonly (ServiceId | undefined)[],
    requester: string,
  ): Omit<Explanation, 'status' | 'deployment'> {
    const { findings } = diagnose(subject)
    const { advice, output } = this.failureOf(details, current, requester, 'record' in subject ? subject : undefined)
    return {
      findings,
      advice: findings[0]?.remedy ?? (findings.length > 0 ? advice : null),
      output,
      instances: merge(details, one => one.instances),
      decisions: merge(details, one => one.decisions).slice(0, ENTRIES_MAX),
      events: merge(details, one => one.events).slice(0, ENTRIES_MAX),
      'cold-starts': merge(details, one => one.coldStarts).slice(0, ENTRIES_MAX),
      'failed-places': merge(details, one => one.failedPlaces ?? []).slice(0, ENTRIES_MAX),
      ...explainLevel(details.find(({ status }) => status.id === current[0])),
      warnings: [],
    }
  }
}

/** Merges the history entries of all services, newest first. */
function merge<Entry extends { readonly atMs: number }>(
  details: readonly ServiceDetails[],
  pick: (one: ServiceDetails) => readonly Entry[],
): readonly (Omit<Entry, 'atMs'> & Occurrence)[] {
  return details
    .flatMap(one => pick(one).map(entry => ({ entry, status: one.status })))
    .sort((a, b) => a.entry.atMs - b.entry.atMs)
    .reverse()
    .map(({ entry: { atMs, ...entry }, status }) => ({
      time: new Date(atMs).toISOString(),
      'service-id': status.id,
      version: status.version,
      ...entry,
    }))
}
