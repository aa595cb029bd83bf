import type { ClusterView, ServiceView } from '@waiter/protocol'
import { askRouters, renderGossip, type TokenWatchers, type UsageRow } from '@waiter/router'
import type { JsonObject } from '@waiter/services'
import type { BorrowedUse } from '@waiter/slots'
import type { ApiParts } from '../api-context.ts'
import { renderInstance } from '../apps/render-app.ts'
import { renderMembers } from '../cluster/cluster-routes.ts'
import { usageOf } from '../operations/answers.ts'
import type { InstanceWatch } from '../operations/instance-watch.ts'
import type { SectionRequest } from './section-request.ts'
import { renderExternalMetrics, renderTokenIndex, renderTrackedInstances } from './tracker-states.ts'

/** How long to wait for the routers' usage counters. Healthy routers respond within milliseconds. */
const USAGE_TIMEOUT_MS = 2_000
/** Limits the colliding host names that are listed. `collision-count` still includes all of them. */
const COLLISIONS_MAX = 1_000

export interface Section {
  /** The `include` values that the section supports. */
  readonly include: readonly string[]
  /** If true, the section omits `supported-include-params`, as in the original Waiter. */
  readonly hidesIncludes?: boolean
  readonly read: (request: SectionRequest) => JsonObject | Promise<JsonObject>
}

/** The watch streams that are open on this router. */
export interface Watches {
  readonly instances: Pick<InstanceWatch, 'count'>
  readonly tokens: Pick<TokenWatchers, 'size'>
}

/** Builds the sections of the original Waiter's `/state` that have a counterpart here. */
export function createSections(parts: ApiParts, watches: Watches): ReadonlyMap<string, Section> {
  const { options, table, tokens } = parts
  const plain = (read: Section['read']): Section => ({ include: [], read })
  return new Map<string, Section>([
    [
      'async-requests',
      plain(() => ({
        count: parts.asyncRequests.count,
        'service-id->count': Object.fromEntries(
          [...table.values()].filter(({ counts }) => counts.async > 0).map(({ id, counts }) => [id, counts.async]),
        ),
      })),
    ],
    ['autoscaler', plain(() => readAutoscaler(parts))],
    ['cluster', plain(() => readCluster(parts))],
    [
      'ejection-expiry',
      {
        include: ['service-details'],
        read: ({ include }) => ({
          'failure-threshold': options.ejection.suspectAfterFailures,
          ...(include.has('service-details') ? { 'service-id->instance-ids': suspectsOf(parts) } : {}),
        }),
      },
    ],
    ['entitlement-manager', plain(() => ({ name: 'SimpleEntitlementManager' }))],
    ['fallback', plain(() => ({ state: availabilityOf(parts) }))],
    [
      'gossip',
      {
        include: ['loads'],
        read: ({ include }) => renderGossip(parts.gossip, { hasLoads: include.has('loads'), nowMs: performance.now() }),
      },
    ],
    ['host-names', plain(() => readHostNames(parts))],
    [
      'instance-tracker',
      {
        include: ['id->failed-instance', 'id->healthy-instance', 'instance-failure-handler'],
        read: async request => ({
          ...(request.include.size > 0 && renderTrackedInstances((await viewOf(parts)).services, request)),
          // Report the current time as the last update, because every call reads the instances afresh from the leader.
          'last-update-time': new Date().toISOString(),
          'watch-count': watches.instances.count,
        }),
      },
    ],
    ['tls', plain(() => ({ ...(options.tlsState?.() ?? { disabled: true }) }))],
    ['request-log', plain(() => ({ ...(options.accessLog?.stats() ?? { disabled: true }) }))],
    [
      'kv-store',
      {
        include: ['tokens'],
        read: ({ include }) => ({
          cache: { count: tokens.size },
          'synced?': tokens.isSynced,
          variant: 'replica',
          ...(include.has('tokens') ? { tokens: [...tokens.entries()].map(([name]) => name) } : {}),
        }),
      },
    ],
    ['interstitial', plain(() => readInterstitials(parts))],
    ['jwt-auth-server', plain(() => parts.authentication.identityProvider?.keys.state() ?? { disabled: true })],
    ['launch-metrics', plain(() => readLaunchMetrics(parts))],
    ['leader', plain(() => readLeader(parts))],
    [
      'local-usage',
      plain(() =>
        Object.fromEntries(
          [...table.values()].map(({ id, lastRequestMs }) => [id, { 'last-request-time': isoOrNull(lastRequestMs) }]),
        ),
      ),
    ],
    ['maintainer', plain(request => readMaintainer(parts, request))],
    ['router-metrics', plain(request => readRouterMetrics(parts, request))],
    ['scheduler', plain(async () => readScheduler(await viewOf(parts)))],
    ['service-description-builder', plain(() => ({}))],
    ['service-maintainer', plain(() => ({ 'service-ids': table.ids() }))],
    ['statsd', plain(() => ({}))],
    [
      'token-watch-maintainer',
      {
        include: ['token->index'],
        hidesIncludes: true,
        read: ({ include }) => ({
          'last-update-time': isoOrNull(tokens.updatedAtMs),
          ...(include.has('token->index') && { 'token->index': renderTokenIndex(tokens) }),
          'synced?': tokens.isSynced,
          'token-count': tokens.size,
          'watch-count': watches.tokens.size,
        }),
      },
    ],
    ['versions', plain(() => ({ withdrawals: Object.fromEntries(parts.withdrawals.entries()) }))],
    ['work-stealing', plain(() => readBorrowing(parts))],
  ])
}

/** Returns the leader's view, or an empty one without a leader. */
export async function viewOf(parts: ApiParts, serviceId = ''): Promise<ClusterView> {
  const view = await parts
    .leader()
    ?.viewServices(serviceId)
    .catch(() => undefined)
  return view ?? { term: 0, leaderId: '', services: [], routers: [] }
}

/** Reads the state of the control nodes. The result is empty if none responds. */
async function readCluster({ options }: ApiParts): Promise<JsonObject> {
  const view = await options.cluster?.members().catch(() => undefined)
  return view === undefined ? { members: [] } : renderMembers(view)
}

function readLeader(parts: ApiParts): JsonObject {
  const leader = parts.leader()?.leader
  return {
    'leader-id': leader?.leaderId ?? null,
    'leader?': leader?.leaderId === parts.options.nodeId,
    'connected?': leader?.isConnected ?? false,
    term: leader?.term ?? 0,
  }
}

function availabilityOf(parts: ApiParts): JsonObject {
  const known = availableIds(parts)
  return {
    'available-service-ids': known,
    'healthy-service-ids': known.filter(id => parts.table.statusOf(id).isHealthy),
  }
}

/** Lists the host names that match tokens of several owners. */
function readHostNames({ tokens }: ApiParts): JsonObject {
  const collisions = [...tokens.nameCollisions()]
  return {
    'collision-count': collisions.length,
    collisions: collisions.slice(0, COLLISIONS_MAX).map(([host, meant]) => ({ host, tokens: meant })),
  }
}

/** Reports which services show an interstitial page while they start. */
function readInterstitials(parts: ApiParts): JsonObject {
  const { isInitialized, byService } = parts.interstitials.state()
  return {
    interstitial: { 'initialized?': isInitialized, 'service-id->interstitial-promise': byService },
    maintainer: { 'available-service-ids': availableIds(parts) },
  }
}

function suspectsOf({ table }: ApiParts): JsonObject {
  const rows = [...table.values()].map(runtime => [runtime.id, runtime.machine.suspectInstances()] as const)
  return Object.fromEntries(rows.filter(([, ids]) => ids.length > 0))
}

/** Reads the leader's latest scaling decision for every service. */
async function readAutoscaler(parts: ApiParts): Promise<JsonObject> {
  const { services } = await viewOf(parts)
  const by = (read: (service: ServiceView) => unknown): JsonObject =>
    Object.fromEntries(services.map(service => [service.definition.id, read(service)]))
  return {
    'global-state': by(({ summary }) => ({
      'last-request-time': summary.lastRequestMs === 0 ? '' : new Date(summary.lastRequestMs).toISOString(),
      outstanding: summary.outstanding,
      total: summary.total,
    })),
    'service-id->router-state': by(service => countsOf(service)),
    'service-id->scale-state': by(({ scaling }) => scaleStateOf(scaling)),
    'service-id->scheduler-state': by(({ summary }) => ({
      instances: summary.requested,
      'task-count': summary.healthy + summary.unhealthy,
    })),
  }
}

/** Returns a service's instance counts as the autoscaler sees them. */
export function countsOf({ instances }: ServiceView): JsonObject {
  const expired = instances.filter(record => record.flags.includes('expired') && record.endedAtMs === null)
  const healthy = instances.filter(record => record.state === 'healthy')
  const expiredHealthy = expired.filter(record => record.state === 'healthy').length
  return {
    'expired-healthy-instances': expiredHealthy,
    'expired-unhealthy-instances': expired.length - expiredHealthy,
    'healthy-instances': healthy.length,
  }
}

/**
 * Reports the request slots that this router has lent to or borrowed from other routers. `global-offers` is always
 * zero, because only the original Waiter offers slots that no router has asked for.
 */
function readBorrowing({ table, options }: ApiParts): JsonObject {
  const counts = table.exchangeCounts()
  const render = (uses: readonly BorrowedUse[] = []): JsonObject[] =>
    uses.map(use => ({
      'router-id': use.routerId,
      'service-id': use.serviceId,
      'instance-id': use.instanceId,
    }))
  return {
    'global-offers': { allowed: 0, available: 0 },
    'router-id': options.routerId,
    lent: render(counts?.lentNow),
    borrowed: render(counts?.borrowedNow),
    totals: {
      lent: counts?.lent ?? 0,
      borrowed: counts?.borrowed ?? 0,
      'borrowed-in-vain': counts?.borrowedUnused ?? 0,
      'requests-served': counts?.served ?? 0,
    },
  }
}

/** Renders the latest scaling decision with the original Waiter's field names. */
export function scaleStateOf(scaling: ServiceView['scaling']): JsonObject {
  return {
    'scale-amount': scaling['amount'] ?? 0,
    'scale-to-instances': scaling['scaleTo'] ?? 0,
    'target-instances': scaling['target'] ?? 0,
    ...(scaling['reason'] === undefined ? {} : { reason: scaling['reason'] }),
  }
}

async function readLaunchMetrics(parts: ApiParts): Promise<JsonObject> {
  const { services } = await viewOf(parts)
  return {
    'known-service-ids': services.map(({ definition }) => definition.id),
    'service-id->launch-tracker': Object.fromEntries(
      services.map(({ definition, summary, instances }) => [
        definition.id,
        {
          'instance-counts': instanceCountsOf(summary),
          'known-instance-ids': instances
            .filter(({ endedAtMs }) => endedAtMs === null)
            .map(record => record.instanceId),
          'metric-group': definition.effective['metric-group'],
          'starting-instance-id->start-timestamp': Object.fromEntries(
            instances
              .filter(({ state }) => state === 'starting')
              .map(record => [record.instanceId, new Date(record.startedAtMs).toISOString()]),
          ),
        },
      ]),
    ),
  }
}

function instanceCountsOf({ healthy, unhealthy, requested }: ServiceView['summary']): JsonObject {
  return { healthy, requested, scheduled: healthy + unhealthy }
}

/** Reports this router's view of the whole cluster. */
async function readMaintainer(parts: ApiParts, { baseUrl, mayLookInside }: SectionRequest): Promise<JsonObject> {
  const { table, options } = parts
  const { services, routers } = await viewOf(parts)
  const instancesBy = (select: (record: ServiceView['instances'][number]) => boolean): JsonObject =>
    Object.fromEntries(
      services.map(({ definition, instances }) => {
        const isInsider = mayLookInside(definition.effective)
        return [definition.id, instances.filter(select).map(record => renderInstance(record, { isInsider, baseUrl }))]
      }),
    )
  const problems = services.filter(({ summary }) => summary.problem !== null)
  return {
    'all-available-service-ids': [...new Set([...services.map(s => s.definition.id), ...availableIds(parts)])],
    'router-details': Object.fromEntries(
      routers.map(({ routerId, httpUrl }) => [routerId, routerDetailsOf(routerId, httpUrl)]),
    ),
    'router-id': options.routerId,
    routers: Object.fromEntries(routers.map(({ routerId, httpUrl }) => [routerId, httpUrl])),
    'service-id->deployment-error': Object.fromEntries(
      problems.map(({ definition, summary }) => [definition.id, summary.problem?.key]),
    ),
    'service-id->expired-instances': instancesBy(
      ({ flags, endedAtMs }) => endedAtMs === null && flags.includes('expired'),
    ),
    'service-id->failed-instances': instancesBy(({ state }) => state === 'failed'),
    'service-id->healthy-instances': instancesBy(({ state }) => state === 'healthy'),
    'service-id->instability-issue': {},
    'service-id->instance-counts': Object.fromEntries(
      services.map(({ definition, summary }) => [definition.id, instanceCountsOf(summary)]),
    ),
    'service-id->killed-instances': instancesBy(({ state }) => state === 'killed'),
    'service-id->my-instance->slots': Object.fromEntries(
      [...table.values()].map(({ id, leases }) => [
        id,
        Object.fromEntries([...leases.values()].map(lease => [lease.instanceId, lease.slots])),
      ]),
    ),
    'service-id->starting-instances': instancesBy(({ state }) => state === 'starting'),
    'service-id->unhealthy-instances': instancesBy(({ state }) => state === 'starting' || state === 'unhealthy'),
    time: new Date().toISOString(),
  }
}

function availableIds({ table }: ApiParts): string[] {
  return table.ids().filter(id => table.statusOf(id).exists)
}

function routerDetailsOf(routerId: string, httpUrl: string): JsonObject {
  const url = new URL(httpUrl)
  return {
    address: url.hostname,
    'custom-details': { 'router-fqdn': null, 'router-ssl-port': null },
    id: routerId,
    name: 'waiter',
    port: Number(url.port),
  }
}

/** Queries every router for its per-service counters. They are fetched on demand, not replicated. */
async function readRouterMetrics(parts: ApiParts, request: SectionRequest): Promise<JsonObject> {
  const { routerId } = parts.options
  const own: [string, Record<string, UsageRow>] = [routerId, usageOf(parts.table)]
  const link = parts.leader()
  const asked = link && (await askRouters(link, 'usage', null, USAGE_TIMEOUT_MS).catch(() => undefined))
  const now = new Date().toISOString()
  const routers = new Map<string, unknown>([own, ...(asked?.answers ?? [])])
  return {
    'external-metrics': renderExternalMetrics((await viewOf(parts)).services, request),
    'last-update-times': Object.fromEntries([...routers.keys()].map(id => [id, now])),
    metrics: { routers: Object.fromEntries(routers) },
    'router-id': routerId,
    'silent-router-ids': asked?.silentRouterIds ?? [],
  }
}

function readScheduler({ services }: ClusterView): JsonObject {
  return {
    'supported-include-params': [],
    type: 'ProcessScheduler',
    'service-id->requested': Object.fromEntries(
      services.map(({ definition, summary }) => [definition.id, summary.requested]),
    ),
  }
}

export function isoOrNull(ms: number): string | null {
  return ms === 0 ? null : new Date(ms).toISOString()
}
