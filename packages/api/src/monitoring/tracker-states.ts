import type { ExternalMetricsRow, ServiceView } from '@waiter/protocol'
import type { TokenReplica } from '@waiter/router'
import type { InstanceRecord } from '@waiter/schedulers'
import { formatIsoTime, type JsonObject } from '@waiter/services'
import { renderInstance } from '../apps/render-app.ts'
import type { SectionRequest } from './section-request.ts'

/** Renders the parts of `/state/instance-tracker` that `include` selects. */
export function renderTrackedInstances(services: readonly ServiceView[], request: SectionRequest): JsonObject {
  const { include, baseUrl } = request
  const byId = (state: InstanceRecord['state']): JsonObject =>
    Object.fromEntries(
      services.flatMap(({ definition, instances }) => {
        const isInsider = request.mayLookInside(definition.effective)
        return instances
          .filter(record => record.state === state)
          .map(record => [record.instanceId, renderInstance(record, { isInsider, baseUrl })])
      }),
    )
  return {
    ...(include.has('id->failed-instance') && { 'id->failed-instance': byId('failed') }),
    ...(include.has('id->healthy-instance') && { 'id->healthy-instance': byId('healthy') }),
    ...(include.has('instance-failure-handler') && { 'instance-failure-handler': renderFailures(services, include) }),
  }
}

function renderFailures(services: readonly ServiceView[], include: ReadonlySet<string>): JsonObject {
  const dates = services
    .flatMap(({ instances }) => instances.filter(({ state }) => state === 'failed'))
    .map(({ instanceId, endedAtMs, startedAtMs }) => [instanceId, formatIsoTime(endedAtMs ?? startedAtMs)] as const)
  return {
    ...(include.has('id->failed-date') && { 'id->failed-date': Object.fromEntries(dates) }),
    'last-error-time':
      dates
        .map(([, date]) => date)
        .sort()
        .at(-1) ?? null,
    'supported-include-params': ['id->failed-date'],
    type: 'DefaultInstanceFailureHandler',
  }
}

/** Renders `token->index` of `/state/token-watch-maintainer`. Every user can read the same data in `/tokens`. */
export function renderTokenIndex(tokens: TokenReplica): JsonObject {
  return Object.fromEntries(
    [...tokens.entries()].map(([token, { record, etag }]) => [
      token,
      {
        deleted: record.deleted === true,
        etag: record.deleted === true ? null : etag,
        'last-update-time': record['last-update-time'],
        maintenance: record.maintenance !== undefined,
        owner: record.owner,
        'reference-type->reference-name': {},
        token,
      },
    ]),
  )
}

/** Renders `external-metrics` of `/state/router-metrics`: the newest report for each service and instance. */
export function renderExternalMetrics(services: readonly ServiceView[], { mayLookInside }: SectionRequest): JsonObject {
  return Object.fromEntries(
    services.flatMap(({ definition, externalMetrics = [] }) => {
      const reports = externalMetrics.map(row => [
        row.instanceId,
        renderReport(row, mayLookInside(definition.effective)),
      ])
      return reports.length === 0 ? [] : [[definition.id, Object.fromEntries(reports)]]
    }),
  )
}

/**
 * Renders an instance's report. It may contain anything, so users who may not inspect the service see only its figures.
 */
function renderReport(row: ExternalMetricsRow, isInsider: boolean): unknown {
  if (isInsider && row.reportJson) return JSON.parse(row.reportJson)
  return {
    metrics: {
      'active-request-count': row.activeRequests,
      ...(row.lastRequestMs > 0 && { 'last-request-time': formatIsoTime(row.lastRequestMs) }),
    },
    'updated-at': formatIsoTime(row.updatedAtMs),
  }
}
