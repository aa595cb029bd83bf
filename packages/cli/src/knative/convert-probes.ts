import type { JsonObject } from '@waiter/services'
import type { Fields } from './fields.ts'

/** Knative's default progress deadline for a new revision. */
const DEADLINE_SECS = 600
const GRACE_SECS_MAX = 3_600
const INTERVAL_SECS = { min: 5, max: 600 }
const FAILURES_MAX = 36
/** The Kubernetes defaults for a probe's period and failure threshold. */
const PERIOD_SECS = 10
const FAILURES = 3
const OTHER_KINDS = ['exec', 'grpc']
const BY_HTTP = 'Waiter asks by HTTP, or only whether the port is open'

/** Converts startup and liveness probes. Waiter uses one health check path for both. */
export function convertProbes(container: Fields, annotations: Fields): JsonObject {
  const readiness = container.map('readinessProbe')
  const liveness = container.map('livenessProbe')
  const startup = container.map('startupProbe')
  const deadlineSecs = annotations.seconds('serving.knative.dev/progress-deadline') ?? DEADLINE_SECS
  const [path, ...others] = [readiness, liveness, startup].flatMap(probe => {
    const asked = pathOf(probe)
    return asked === undefined ? [] : [{ probe, asked }]
  })
  for (const { probe, asked } of others)
    if (asked !== path?.asked) probe.note(['httpGet', 'path'], `Waiter asks one path, and that is ${path?.asked}`)
  return {
    ...(path === undefined ? {} : { 'health-check-url': path.asked }),
    ...frequencyOf(liveness),
    'grace-period-secs': Math.min(GRACE_SECS_MAX, Math.ceil(budgetOf(startup) ?? deadlineSecs)),
  }
}

function pathOf(probe: Fields): string | undefined {
  for (const kind of OTHER_KINDS) if (probe.has(kind)) probe.note([kind], BY_HTTP)
  const http = probe.map('httpGet')
  if (http.isEmpty) return undefined
  const path = http.text('path') ?? '/'
  if (!['', '0', undefined].includes(http.scalar('port'))) http.note(['port'], 'Waiter asks the port of the service')
  if (http.text('scheme') === 'HTTPS') http.note(['scheme'], 'set `health-check-proto` to https')
  http.end()
  return path.startsWith('/') ? path : `/${path}`
}

function frequencyOf(liveness: Fields): JsonObject {
  if (liveness.isEmpty) return {}
  const interval = liveness.number('periodSeconds') ?? PERIOD_SECS
  const failures = liveness.number('failureThreshold') ?? FAILURES
  return {
    'health-check-interval-secs': Math.min(INTERVAL_SECS.max, Math.max(INTERVAL_SECS.min, interval)),
    'health-check-max-consecutive-failures': Math.min(FAILURES_MAX, Math.max(1, failures)),
  }
}

/** Returns the total time that a startup probe gives a container to start. */
function budgetOf(startup: Fields): number | undefined {
  if (startup.isEmpty) return undefined
  const delay = startup.number('initialDelaySeconds') ?? 0
  const period = startup.number('periodSeconds') ?? PERIOD_SECS
  return delay + period * (startup.number('failureThreshold') ?? FAILURES)
}
