import type { JsonObject } from '@waiter/services'
import type { ConvertedContainer } from './convert-container.ts'
import type { Fields } from './fields.ts'

/** Knative's default progress deadline for a new revision. */
const DEADLINE_SECS = 600
const GRACE_SECS_MAX = 3_600
const INTERVAL_SECS = { min: 5, max: 600 }
const FAILURES_MAX = 36
/** The Kubernetes defaults for a probe's period and failure threshold. */
const PERIOD_SECS = 10
const FAILURES = 3
/** How long Waiter waits for the answer to a health check. */
const CHECK_TIMEOUT_SECS = 5
const DEADLINE = 'serving.knative.dev/progress-deadline'
const OTHER_KINDS = {
  exec: 'Waiter asks by HTTP',
  grpc: 'with `backend-proto: h2c`, Waiter asks the port of the service about the whole server',
}

/** Converts the probes of the serving container. Waiter uses one health check for all three. */
export function convertProbes({ fields: container, portNames }: ConvertedContainer, annotations: Fields): JsonObject {
  const readiness = container.map('readinessProbe')
  const liveness = container.map('livenessProbe')
  const startup = container.map('startupProbe')
  const deadlineSecs = annotations.seconds(DEADLINE) ?? DEADLINE_SECS
  const budgetSecs = budgetOf(startup)
  const graceSecs =
    budgetSecs === undefined
      ? annotations.clamp(DEADLINE, Math.ceil(deadlineSecs), 0, GRACE_SECS_MAX)
      : container.clamp('startupProbe', Math.ceil(budgetSecs), 0, GRACE_SECS_MAX)
  for (const probe of [readiness, liveness, startup]) noteTiming(probe)
  if ((readiness.number('initialDelaySeconds') ?? 0) > 0)
    readiness.note(['initialDelaySeconds'], 'an instance gets requests as soon as a check passes')
  if ((liveness.number('initialDelaySeconds') ?? 0) > graceSecs)
    liveness.note(['initialDelaySeconds'], `failed checks count after \`grace-period-secs\`, which is ${graceSecs}`)
  const [path, ...others] = [readiness, liveness, startup].flatMap(probe => {
    const asked = pathOf(probe, portNames)
    return asked === undefined ? [] : [{ probe, asked }]
  })
  for (const { probe, asked } of others)
    if (asked !== path?.asked) probe.note(['httpGet', 'path'], `Waiter asks one path, and that is ${path?.asked}`)
  return {
    ...(path === undefined ? {} : { 'health-check-url': path.asked }),
    ...frequencyOf(liveness),
    'grace-period-secs': graceSecs,
  }
}

function noteTiming(probe: Fields): void {
  if ((probe.number('timeoutSeconds') ?? 0) > CHECK_TIMEOUT_SECS)
    probe.note(['timeoutSeconds'], `Waiter waits ${CHECK_TIMEOUT_SECS} s for a check`)
  if ((probe.number('successThreshold') ?? 1) > 1) probe.note(['successThreshold'], 'one passed check is enough')
  if (probe.has('terminationGracePeriodSeconds'))
    probe.note(['terminationGracePeriodSeconds'], '`termination-grace-period-secs` holds for every stop')
}

function pathOf(probe: Fields, portNames: readonly string[]): string | undefined {
  for (const [kind, note] of Object.entries(OTHER_KINDS)) if (probe.has(kind)) probe.note([kind], note)
  const http = probe.map('httpGet')
  for (const action of [http, probe.map('tcpSocket')]) {
    const port = action.scalar('port') ?? ''
    if (!['', '0', ...portNames].includes(port)) action.note(['port'], 'Waiter asks the port of the service')
  }
  if (http.isEmpty) return undefined
  const path = http.text('path') ?? '/'
  if (http.text('scheme') === 'HTTPS') http.note(['scheme'], 'Waiter checks health in the protocol of `backend-proto`')
  http.end()
  return path.startsWith('/') ? path : `/${path}`
}

function frequencyOf(liveness: Fields): JsonObject {
  if (liveness.isEmpty) return {}
  const interval = liveness.number('periodSeconds') ?? PERIOD_SECS
  const failures = liveness.number('failureThreshold') ?? FAILURES
  return {
    'health-check-interval-secs': liveness.clamp('periodSeconds', interval, INTERVAL_SECS.min, INTERVAL_SECS.max),
    'health-check-max-consecutive-failures': liveness.clamp('failureThreshold', failures, 1, FAILURES_MAX),
  }
}

/** Returns the total time that a startup probe gives a container to start. */
function budgetOf(startup: Fields): number | undefined {
  if (startup.isEmpty) return undefined
  const delay = startup.number('initialDelaySeconds') ?? 0
  const period = startup.number('periodSeconds') ?? PERIOD_SECS
  return delay + period * (startup.number('failureThreshold') ?? FAILURES)
}
