import type { ServiceView } from '@waiter/protocol'
import { type ServiceRuntime, startFacts, visibleDetails } from '@waiter/router'
import type { JsonObject } from '@waiter/services'
import { renderInstance } from '../apps/render-app.ts'
import { visibleDescription } from '../apps/visible-description.ts'
import type { SectionRequest } from './section-request.ts'
import { countsOf, isoOrNull, scaleStateOf } from './state-sections.ts'

/**
 * Renders one service's state on this router and on the leader.
 *
 * @param view the leader's view; undefined if the leader is unreachable or does not know the service
 */
export function renderServiceState(
  runtime: ServiceRuntime | undefined,
  view: ServiceView | undefined,
  request: SectionRequest,
): JsonObject {
  return {
    'autoscaler-state': view === undefined ? null : autoscalerStateOf(view),
    'interstitial-maintainer-state': { available: runtime?.summary !== undefined, interstitial: null },
    'local-usage': { 'last-request-time': isoOrNull(runtime?.lastRequestMs ?? 0) },
    'request-counts': runtime === undefined ? null : { ...runtime.counts, fallback: runtime.fallbacks },
    retries: runtime?.retries.counts(performance.now()) ?? null,
    'responder-state': runtime === undefined ? null : responderStateOf(runtime, view, request),
    'scheduler-broken-services-gc-state': {},
    'scheduler-services-gc-state': {},
    'scheduler-state': view === undefined ? null : schedulerStateOf(view, request),
    'service-maintainer-state': { 'maintainer-chan-available': runtime !== undefined },
    suspended: runtime?.suspension !== undefined,
    'transient-metrics-gc-state': {},
    'work-stealing-state': {},
  }
}

function autoscalerStateOf(view: ServiceView): JsonObject {
  const { summary, scaling } = view
  return {
    ...countsOf(view),
    instances: summary.requested,
    'outstanding-requests': summary.outstanding,
    ...scaleStateOf(scaling),
    'task-count': summary.healthy + summary.unhealthy,
  }
}

function responderStateOf(runtime: ServiceRuntime, view: ServiceView | undefined, request: SectionRequest): JsonObject {
  const states = runtime.machine.instanceStates()
  const isInsider = request.mayLookInside(runtime.definition.effective)
  const records = (view?.instances ?? []).filter(record => record.endedAtMs === null)
  return {
    'deployment-error': runtime.summary?.problem?.key ?? null,
    ...visibleDetails(startFacts(runtime.summary), isInsider),
    'id->instance': Object.fromEntries(
      records.map(record => [record.instanceId, renderInstance(record, { isInsider, baseUrl: request.baseUrl })]),
    ),
    'instability-issue': null,
    'instance-id->consecutive-failures': Object.fromEntries(
      states.filter(s => s.consecutiveFailures > 0).map(s => [s.instanceId, s.consecutiveFailures]),
    ),
    'instance-id->eject-expiry-time': Object.fromEntries(
      states.flatMap(state =>
        state.ejectedUntilMs === null ? [] : [[state.instanceId, isoFromNow(state.ejectedUntilMs)]],
      ),
    ),
    'instance-id->state': Object.fromEntries(
      states.map(state => [
        state.instanceId,
        {
          'slots-assigned': state.slots,
          'slots-used': state.inUse,
          'status-tags': [
            state.isRetired ? 'retired' : 'healthy',
            ...(state.isExpired ? ['expired'] : []),
            ...(state.ejectedUntilMs === null ? [] : ['ejected']),
            ...(state.doubtedUntilMs === null ? [] : ['doubted']),
          ],
        },
      ]),
    ),
    'load-balancing': runtime.definition.effective['load-balancing'],
    'sorted-instance-ids': states.toSorted((a, b) => a.startedAtMs - b.startedAtMs).map(state => state.instanceId),
    'waiting-requests': runtime.machine.waiting,
    'work-stealing-queue': [],
  }
}

/** Renders the scheduler's state without the environment, which holds the service's password and the user's `env`. */
function schedulerStateOf({ definition, summary, instances }: ServiceView, request: SectionRequest): JsonObject {
  const isInsider = request.mayLookInside(definition.effective)
  const running = instances.filter(record => record.endedAtMs === null)
  const count = (state: string): number => running.filter(record => record.state === state).length
  return {
    'id->instance': Object.fromEntries(
      running.map(record => [record.instanceId, renderInstance(record, { isInsider, baseUrl: request.baseUrl })]),
    ),
    service: {
      id: definition.id,
      instances: summary.requested,
      'service-description': visibleDescription(definition.effective, isInsider),
      'task-count': running.length,
      'task-stats': {
        healthy: count('healthy'),
        running: running.length,
        staged: count('starting'),
        unhealthy: count('unhealthy'),
      },
    },
  }
}

/** Converts a monotonic time, as used for ejections, to an ISO wall-clock time. */
function isoFromNow(monotonicMs: number): string {
  return new Date(Date.now() + monotonicMs - performance.now()).toISOString()
}
