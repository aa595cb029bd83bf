import { type ServiceId, WaiterError } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import * as proto from '../generated/waiter/v1/coordinator.ts'
import type { InstancesChange, ServiceView } from './leader-api.ts'
import type {
  AssignmentChange,
  InstanceLease,
  ReferenceRow,
  ServiceLeases,
  ServiceLoadRow,
  ServiceSlotsRow,
  ServiceSummary,
  ServiceUseRow,
  SourceToken,
  SuccessionRequest,
  SuccessionState,
} from './leader-link.ts'

/** Converts between wire messages and internal types. Embedded JSON is trusted, because it comes from cluster nodes. */

/** Decodes an assignment. @param known the definitions received earlier on this stream; each is sent only once */
export function toAssignmentChange(
  message: proto.Assignment,
  known: Map<ServiceId, ServiceDefinition>,
): AssignmentChange {
  for (const serviceId of message.removals) known.delete(serviceId)
  return {
    isFull: message.full,
    upserts: message.upserts.map(service => toServiceLeases(service, known)),
    removals: message.removals,
    ...(message.deferredServiceIds.length > 0 && { deferred: message.deferredServiceIds }),
    ...(message.unreachable.length > 0 && { unreachable: message.unreachable }),
    peers: {
      isFull: message.full,
      peers: message.peers,
      dead: message.deadRouterIds,
      ...(message.namesAllRouters ? { awaited: message.awaitedRouterIds } : {}),
    },
  }
}

function toServiceLeases(message: proto.ServiceAssignment, known: Map<ServiceId, ServiceDefinition>): ServiceLeases {
  const {
    serviceId,
    definitionJson,
    instances,
    soleInstance,
    summary,
    waitingElsewhere,
    routeOrders,
    closingInstanceIds,
    lenderIds,
    sessionInstances,
    ...routing
  } = message
  const definition = definitionJson === '' ? known.get(serviceId) : parseDefinition(definitionJson)
  if (definition === undefined)
    throw new WaiterError(`an assignment of ${serviceId} without its definition`, { code: 'WTR_PROTOCOL' })
  // The message's id is an equal string, which the map would keep as a second copy.
  known.set(definition.id, definition)
  return {
    definition,
    leases: instances.map(toLease),
    ...(soleInstance && { soleInstance: toLease(soleInstance) }),
    summary: toSummary(summary),
    waitingElsewhere,
    ...(Object.values(routing).some(Boolean) && { routing }),
    ...(routeOrders && { routeOrders }),
    closingInstanceIds,
    lenderIds,
    ...(sessionInstances.length > 0 && { sessionInstances }),
  }
}

/** Caches the JSON of definitions and references, which are immutable and are sent to many routers. */
let rendered = new WeakMap<object, string>()
let lookups = 0
/**
 * The cache of rendered JSON is cleared after this many lookups to free memory, because most service definitions are
 * not sent again once their service is running.
 */
const LOOKUPS_MAX = 1_000

function renderOnce(value: object): string {
  if (++lookups % LOOKUPS_MAX === 0) rendered = new WeakMap()
  return rendered.getOrInsertComputed(value, JSON.stringify)
}

/**
 * Encodes a service's assignment. @param isKnown true if the router already has the definition, which is then omitted
 */
export function fromServiceLeases(service: ServiceLeases, isKnown: boolean): proto.ServiceAssignment {
  return {
    serviceId: service.definition.id,
    definitionJson: isKnown ? '' : renderOnce(service.definition),
    instances: service.leases.map(fromLease),
    soleInstance: service.soleInstance && fromLease(service.soleInstance),
    summary: fromSummary(service.summary),
    waitingElsewhere: service.waitingElsewhere ?? 0,
    isNewestFirst: false,
    isSpread: false,
    ...service.routing,
    routeOrders: service.routeOrders && {
      ...service.routeOrders,
      limitedRoutes: [...service.routeOrders.limitedRoutes],
      slowStart: service.routeOrders.slowStart ?? 0,
    },
    closingInstanceIds: [...(service.closingInstanceIds ?? [])],
    lenderIds: [...(service.lenderIds ?? [])],
    sessionInstances: (service.sessionInstances ?? []).map(one => ({ ...one, lenderIds: [...one.lenderIds] })),
  }
}

function fromLease(lease: InstanceLease): proto.AssignedInstance {
  return {
    instanceId: lease.instanceId,
    host: lease.host,
    port: lease.port,
    slots: lease.slots,
    expired: lease.expired,
    // Round the start time, because schedulers report microseconds and the wire format has whole milliseconds.
    startedAtMs: Math.round(lease.startedAtMs),
    extraPorts: [...lease.extraPorts],
    logDirectory: lease.logDirectory ?? '',
    isSessionsOnly: lease.isSessionsOnly === true,
    isTested: lease.isTested || undefined,
  }
}

function toLease(message: proto.AssignedInstance): InstanceLease {
  return { ...message, logDirectory: message.logDirectory === '' ? null : message.logDirectory }
}

export function toServiceView(message: proto.ServiceView): ServiceView {
  return {
    definition: parseDefinition(message.definitionJson),
    summary: toSummary(message.summary),
    instances: JSON.parse(message.instancesJson) as InstanceRecord[],
    scaling: JSON.parse(message.scalingJson) as Record<string, unknown>,
    ...(message.otherReferencesJson !== '' && {
      otherReferences: JSON.parse(message.otherReferencesJson) as SourceToken[][],
    }),
    ...(message.externalMetrics.length > 0 && { externalMetrics: message.externalMetrics }),
  }
}

export function fromServiceView(view: ServiceView): proto.ServiceView {
  return {
    definitionJson: JSON.stringify(view.definition),
    summary: fromSummary(view.summary),
    instancesJson: JSON.stringify(view.instances),
    scalingJson: JSON.stringify(view.scaling),
    otherReferencesJson: view.otherReferences === undefined ? '' : JSON.stringify(view.otherReferences),
    externalMetrics: (view.externalMetrics ?? []).map(row => ({ reportJson: '', ...row })),
  }
}

export function toInstancesChange(message: proto.WatchInstancesResponse): InstancesChange {
  return {
    isFull: message.full,
    services: message.services.map(({ serviceId, definitionJson, instancesJson }) => ({
      serviceId,
      definition: definitionJson === '' ? undefined : parseDefinition(definitionJson),
      instances: JSON.parse(instancesJson) as InstanceRecord[],
    })),
  }
}

export function fromInstancesChange(change: InstancesChange): Omit<proto.WatchInstancesResponse, 'moreFollows'> {
  return {
    full: change.isFull,
    services: change.services.map(({ serviceId, definition, instances }) => ({
      serviceId,
      definitionJson: definition === undefined ? '' : JSON.stringify(definition),
      instancesJson: JSON.stringify(instances),
    })),
  }
}

export function fromLoadRow(row: ServiceLoadRow): proto.ServiceLoad {
  return {
    ...row,
    instances: row.instances.map(({ unansweredMs, ...instance }) =>
      unansweredMs === undefined ? instance : { ...instance, unansweredMs: Math.round(unansweredMs) },
    ),
    latencyCounts: [...row.latencyCounts],
    delayCounts: [...(row.delayCounts ?? [])],
    slowestSuccessMs: row.slowestSuccessMs ?? 0,
    refused: row.refused ?? 0,
    clientErrors: row.clientErrors ?? 0,
    isFirst: row.isFirst ?? false,
    failureCounts: [...(row.failureCounts ?? [])],
    sessionWaiting: row.sessionWaiting ?? 0,
    runningCall: row.runningCall ?? '',
    outstandingMs: row.outstandingMs ?? 0,
    work: row.work,
    outcomes: [...(row.outcomes ?? [])],
    // Leaders of 0.6.0 read this.
    knowsRoutes: true,
    routes: [...(row.routes ?? [])],
    timings: row.timings,
  }
}

export function fromNeed(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): proto.ServiceNeeded {
  return {
    serviceId: definition.id,
    definitionJson: renderOnce(definition),
    sourceTokensJson: JSON.stringify(sourceTokens),
  }
}

export function fromReference({ serviceId, sourceTokens }: ReferenceRow): proto.ServiceReference {
  return { serviceId, sourceTokensJson: JSON.stringify(sourceTokens) }
}

export function toReference({ serviceId, sourceTokensJson }: proto.ServiceReference): ReferenceRow {
  return { serviceId, sourceTokens: parseSourceTokens(sourceTokensJson) }
}

export function fromSuccession(request: SuccessionRequest): proto.SuccessionWanted {
  const { definition, sourceTokens, version, ...plain } = request
  return {
    ...plain,
    definitionJson: JSON.stringify(definition),
    sourceTokensJson: JSON.stringify(sourceTokens),
    tokenVersion: version,
  }
}

export function toSuccession(message: proto.SuccessionWanted): SuccessionRequest {
  const { definitionJson, sourceTokensJson, tokenVersion, ...plain } = message
  return {
    ...plain,
    definition: parseDefinition(definitionJson),
    sourceTokens: parseSourceTokens(sourceTokensJson),
    version: tokenVersion,
  }
}

export function toUse(row: ServiceUseRow): proto.ServiceUse {
  return { ...row, instances: row.instances.map(instance => ({ ...instance })) }
}

export function fromSlotsRow(row: ServiceSlotsRow): proto.ServiceBelief {
  return { ...row, instances: row.instances.map(instance => ({ ...instance })) }
}

/** Parses a definition. Its two descriptions share their equal values, so that `cmd` and `env` are in memory once. */
export function parseDefinition(json: string): ServiceDefinition {
  const definition = JSON.parse(json) as ServiceDefinition
  const effective = definition.effective as unknown as Record<string, unknown>
  for (const [name, value] of Object.entries(definition.core)) {
    const other = effective[name]
    const isEqual = typeof value === 'object' ? JSON.stringify(value) === JSON.stringify(other) : value === other
    if (isEqual) effective[name] = value
  }
  return definition
}

export function parseSourceTokens(json: string): SourceToken[] {
  return JSON.parse(json) as SourceToken[]
}

const NO_SUMMARY = { ...proto.ServiceSummary.decode(new Uint8Array()), status: 'Inactive', scalingState: 'stable' }

function toSummary(message: proto.ServiceSummary = NO_SUMMARY): ServiceSummary {
  const { deploymentError: error, sourceTokensJson, successionsJson, onTheFly, stale, ...plain } = message
  return {
    ...plain,
    status: plain.status as ServiceSummary['status'],
    scalingState: plain.scalingState as ServiceSummary['scalingState'],
    problem: error ? { key: error.key, message: error.message, details: JSON.parse(error.detailsJson) } : null,
    startTrouble: plain.startTrouble || null,
    startProgress: plain.startProgress || null,
    startOutput: plain.startOutput || null,
    recentFailure: plain.recentFailure || null,
    sourceTokens: JSON.parse(sourceTokensJson || '[]') as SourceToken[][],
    isOnTheFly: onTheFly,
    isStale: stale,
    successions: JSON.parse(successionsJson || '[]') as SuccessionState[],
  }
}

function fromSummary(summary: ServiceSummary): proto.ServiceSummary {
  const { problem, sourceTokens, successions, isOnTheFly, isStale, ...plain } = summary
  return {
    ...plain,
    deploymentError: problem
      ? { key: problem.key, message: problem.message, detailsJson: JSON.stringify(problem.details) }
      : undefined,
    startTrouble: plain.startTrouble ?? '',
    startProgress: plain.startProgress ?? '',
    awaitsJob: plain.awaitsJob ?? false,
    startOutput: plain.startOutput ?? '',
    recentFailure: plain.recentFailure ?? '',
    startingSinceMs: Math.round(plain.startingSinceMs ?? 0),
    sourceTokensJson: renderOnce(sourceTokens),
    onTheFly: isOnTheFly,
    stale: isStale,
    successionsJson: successions.length === 0 ? '' : JSON.stringify(successions),
  }
}
