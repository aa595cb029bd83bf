import type { ServiceView } from '@waiter/protocol'
import { deploymentMessage, type Messages, startFacts, visibleDetails } from '@waiter/router'
import type { InstanceRecord } from '@waiter/schedulers'
import type { JsonObject, ServiceDescription, Withdrawal } from '@waiter/services'
import { renderReferences, renderVersionFields, tokenSetsOf } from './render-versions.ts'
import { visibleDescription } from './visible-description.ts'

/** The inputs for rendering a service, besides the leader's view of it. */
export interface RenderAppContext {
  /** The base URL for links, such as `http://host:port`. */
  readonly baseUrl: string
  readonly include: ReadonlySet<string>
  readonly hasEffectiveParameters: boolean
  /** Returns true if this is the token's current version. */
  readonly isCurrentVersion: (token: string, version: string) => boolean
  /** Returns true if the requester may inspect this service. */
  readonly mayLookInside: (description: ServiceDescription) => boolean
  readonly routerId: string
  readonly messages: Messages
  /** Returns the withdrawn token versions that resolve to this service. */
  readonly findWithdrawals: (serviceId: string) => readonly Withdrawal[]
  /** Returns the id of the service that serves in place of an unhealthy one. */
  readonly findFallback: (service: ServiceView) => string | undefined
}

/** Renders one element of `GET /apps`. */
export function renderApp(service: ServiceView, context: RenderAppContext): JsonObject {
  const { definition, summary } = service
  return {
    ...commonFields(service, context),
    'instance-counts': { 'healthy-instances': summary.healthy, 'unhealthy-instances': summary.unhealthy },
    url: `${context.baseUrl}/apps/${definition.id}`,
    'service-id': definition.id,
    ...(context.include.has('healthy-instances')
      ? {
          instances: {
            'healthy-instances': runningOf(service)
              .filter(record => record.state === 'healthy')
              .map(record => ({
                host: record.host,
                id: record.instanceId,
                port: record.port,
                'started-at': isoTime(record.startedAtMs),
              })),
          },
        }
      : {}),
  }
}

/** Renders the response of `GET /apps/:service-id`, except for metrics, overrides and the suspension state. */
export function renderAppDetails(service: ServiceView, context: RenderAppContext, routers: number): JsonObject {
  const running = runningOf(service)
  const isInsider = context.mayLookInside(service.definition.effective)
  const render = (record: InstanceRecord): JsonObject => renderInstance(record, { isInsider, baseUrl: context.baseUrl })
  const ended = (state: InstanceRecord['state']): JsonObject[] =>
    service.instances
      .filter(record => record.state === state)
      .sort((a, b) => (b.endedAtMs ?? 0) - (a.endedAtMs ?? 0))
      .map(render)
  return {
    ...commonFields(service, context),
    instances: {
      'active-instances': running.map(render),
      'failed-instances': ended('failed'),
      'killed-instances': ended('killed'),
    },
    'num-active-instances': running.length,
    'num-routers': routers,
    'router-id': context.routerId,
    scaling: service.scaling,
  }
}

function commonFields(service: ServiceView, context: RenderAppContext): JsonObject {
  const { definition, summary, instances } = service
  const fallback = context.include.has('token-fallback') ? context.findFallback(service) : undefined
  const running = instances.filter(record => !isEnded(record)).length
  const sourceTokens = tokenSetsOf(service).filter(set => set.length > 0)
  const current = currentTokens(sourceTokens, context)
  const isInsider = context.mayLookInside(definition.effective)
  return {
    ...(current.length === 0 ? {} : { 'current-for-tokens': current }),
    ...(summary.problem === null
      ? {}
      : {
          'deployment-error-message': deploymentMessage(summary.problem, context.messages),
          'deployment-error-details': visibleDetails(summary.problem.details, isInsider),
        }),
    ...visibleDetails(startFacts(summary), isInsider),
    ...(context.hasEffectiveParameters
      ? {
          'effective-parameters': {
            ...visibleDescription(definition.effective, isInsider),
            ...scalingInForce(service),
          },
        }
      : {}),
    'last-request-time': isoTime(summary.lastRequestMs),
    ...(context.include.has('references') ? { references: renderReferences(service) } : {}),
    'request-metrics': { outstanding: summary.outstanding, total: summary.total },
    'resource-usage': { cpus: running * definition.effective.cpus, mem: running * definition.effective.mem },
    'scaling-state': summary.scalingState,
    'service-description': visibleDescription(definition.core, isInsider),
    ...(sourceTokens.length === 0 ? {} : { 'source-tokens': sourceTokens }),
    status: summary.status,
    ...(fallback === undefined ? {} : { 'token-fallback': { 'service-id': fallback } }),
    ...renderVersionFields(service, context.findWithdrawals(definition.id)),
  }
}

/**
 * Returns the `min-instances` and `scaling-policy` that the leader applies, because their defaults depend on the
 * service's tokens. A leader of an earlier release may not report them.
 */
function scalingInForce({ definition, scaling: { policy, scalesToZero } }: ServiceView): JsonObject {
  return {
    ...(scalesToZero !== undefined && {
      'min-instances': scalesToZero ? 0 : Math.max(1, definition.effective['min-instances']),
    }),
    ...(policy !== undefined && { 'scaling-policy': policy }),
  }
}

function currentTokens(sources: ServiceView['summary']['sourceTokens'], context: RenderAppContext): string[] {
  const current = sources.filter(source =>
    source.every(({ token, version }) => context.isCurrentVersion(token, version)),
  )
  return [...new Set(current.flat().map(({ token }) => token))].sort()
}

/** Renders an instance for `/apps/:id`. Its output is shown only to users who may inspect the service. */
export function renderInstance(
  record: InstanceRecord,
  { isInsider, baseUrl }: { readonly isInsider: boolean; readonly baseUrl: string },
): JsonObject {
  return {
    id: record.instanceId,
    'service-id': record.serviceId,
    'started-at': isoTime(record.startedAtMs),
    // Like `spawned-at-ms`, this is a number instead of an ISO time, because the analysis of cold starts needs
    // fractions of a millisecond.
    'healthy-at-ms': record.healthyAtMs,
    'healthy?': record.state === 'healthy',
    'health-check-status': record.healthCheckStatus,
    flags: record.flags,
    'exit-code': record.exitCode,
    host: record.host,
    port: record.port,
    'extra-ports': record.extraPorts,
    'log-directory': record.logDirectory,
    ...(isInsider ? { 'log-url': logUrlOf(baseUrl, record) } : {}),
    message: record.message,
    status: record.state,
    ...(isInsider && record.stderrTail !== '' ? { stderr: record.stderrTail } : {}),
    ...(isInsider && record.findings?.stdoutTail ? { stdout: record.findings.stdoutTail } : {}),
    ...record.extra,
  }
}

/** Returns the URL that lists an instance's files. */
export function logUrlOf(
  baseUrl: string,
  { serviceId, instanceId, host }: Pick<InstanceRecord, 'serviceId' | 'instanceId' | 'host'>,
): string {
  const query = new URLSearchParams({ 'instance-id': instanceId, host })
  return `${baseUrl}/apps/${encodeURIComponent(serviceId)}/logs?${query}`
}

function runningOf(service: ServiceView): InstanceRecord[] {
  return service.instances.filter(record => !isEnded(record))
}

function isEnded(record: InstanceRecord): boolean {
  return record.state === 'failed' || record.state === 'killed'
}

/** Formats a time as ISO 8601. Returns an empty string for 0, which means "never". */
function isoTime(ms: number): string {
  return ms === 0 ? '' : new Date(ms).toISOString()
}
