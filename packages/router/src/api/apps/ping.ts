import { computeHealthCheckTarget, type Descriptor, healthCheckHost } from '@waiter/services'
import { QueuedRequest, type QueueFailure, type ReleaseStatus, type Slot } from '@waiter/slots'
import type { RequestError } from '../../errors/error-response.ts'
import { visibleDetails } from '../../errors/visible-details.ts'
import { askRouters } from '../../questions/questions.ts'
import type { Resolution } from '../../versions/descriptor-cache.ts'
import {
  queueTimeoutError,
  requestErrorOf,
  serviceFailureError,
  suspendedError,
} from '../../services/request-errors.ts'
import type { ServiceRuntime } from '../../services/service-runtime.ts'
import { type ApiCall, type ApiParts, mayLookInside, takenOver } from '../api-context.ts'
import { askPageAt } from '../../http/ask-page.ts'
import type { Endpoints } from '../contract/endpoint.ts'
import { flag, include, text } from '../contract/query.ts'
import { pingSchema } from '../schemas/ping.ts'
import { visibleDescription } from './visible-description.ts'

const PING_TIMEOUT_MS = 300_000
const PING_TIMEOUT_MS_MAX = 3_600_000
/** Before every ordinary request. */
const PING_PRIORITY = 1_000_000
/** After an answer, all routers get so long to agree about the service. */
const AGREE_TIMEOUT_MS = 5_000
/** A question needs a moment to get there and back. */
const ROUND_TRIP_MS = 1_000

interface PingResult {
  readonly result: 'received-response' | 'timed-out' | 'waiter-response' | 'ping-internal-error'
  readonly status: number
  readonly body: string
  readonly headers: Readonly<Record<string, string>>
  readonly instance?: { readonly id: string; readonly host: string; readonly port: number }
  /** What is known when Waiter itself answers. */
  readonly details?: Readonly<Record<string, unknown>>
}

/** `/waiter-ping`, `/service-id` and `/app-name`: what would serve this request, and does it? */
export function addPingRoutes(endpoints: Endpoints, parts: ApiParts): void {
  const resolve = (call: ApiCall, isLatest: boolean): Promise<Resolution> => {
    const { exchange, identity, waiterHeaders } = call.env
    return parts.pipeline().resolveAfresh(exchange, waiterHeaders, { principal: identity?.principal }, { isLatest })
  }

  for (const path of ['/service-id', '/app-name'])
    endpoints.add(
      {
        method: 'get',
        path,
        summary: "The id of the service that the request's headers or host mean",
        tag: 'services',
        access: 'use',
        query: { latest: flag('Never an older version.') },
        answers: { 200: { description: 'The id.', media: ['text/plain'] } },
      },
      async ({ call, query }) => {
        const resolution = await resolve(call, query.latest === true)
        if (resolution.ok) {
          // From now on the id alone names the service (`x-waiter-token: ^SERVICE-ID#…`).
          parts.descriptions.remember(resolution.value.serviceId, resolution.value.core)
          return call.text(resolution.value.serviceId)
        }
        const { exchange, context, waiterHeaders } = call.env
        const about = { token: waiterHeaders.get('token') }
        parts.pipeline().answerError(exchange, context, requestErrorOf(resolution.error), about)
        return takenOver()
      },
    )

  for (const method of ['get', 'post'] as const)
    endpoints.add(
      {
        method,
        path: '/waiter-ping',
        summary: 'Does the service that the headers or host mean answer its health check? Starts it if needed',
        description: 'Always 200. `x-waiter-timeout` (ms, 300000 when absent) limits the whole.',
        tag: 'services',
        access: 'use',
        query: {
          exclude: text('`service-state`: do not ask all routers.'),
          include: include('include', ['fallback']),
        },
        answers: { 200: { description: 'What became of it.', json: pingSchema } },
      },
      async ({ call, query }) => {
        const resolution = await resolve(call, !query.include.has('fallback'))
        if (!resolution.ok) {
          const { status, message } = resolution.error
          return call.json({
            'ping-response': { result: 'descriptor-error', status, body: message, headers: {} },
            'service-description': null,
            'service-state': { 'exists?': false, 'healthy?': false, 'service-id': null, status: 'Inactive' },
          })
        }
        const descriptor = resolution.value
        const runtime = parts.table.open(descriptor.definition)
        const result = await pingService(parts, call, runtime, descriptor)
        const isExcluded = query.exclude === 'service-state'
        const state = isExcluded
          ? { result: 'excluded', 'service-id': runtime.id }
          : await agree(parts, runtime, result)
        const isInsider = mayLookInside(call, parts, descriptor.effective)
        const body = {
          'ping-response': result.details ? { ...result, details: visibleDetails(result.details, isInsider) } : result,
          'service-description': visibleDescription(descriptor.core, isInsider),
          'service-state': state,
        }
        const isDebug = call.env.waiterHeaders.has('debug')
        return call.json(body, 200, isDebug ? { 'x-waiter-service-id': runtime.id } : {})
      },
    )
}

/** What all routers say of the service; after an answer they get a moment to catch up. */
async function agree(parts: ApiParts, runtime: ServiceRuntime, ping: PingResult): Promise<Record<string, unknown>> {
  const isSettled = ping.result === 'timed-out' || ping.result === 'waiter-response'
  const timeoutMs = isSettled ? 0 : AGREE_TIMEOUT_MS
  const goal = ping.instance === undefined ? 'exist' : 'healthy'
  const link = parts.leader()
  const asked = await (link === undefined
    ? undefined
    : askRouters(link, 'await', { serviceId: runtime.id, goal, timeoutMs }, timeoutMs + ROUND_TRIP_MS).catch(
        () => undefined,
      ))
  // Without a leader, this router speaks for itself.
  const { exists, isHealthy } = parts.table.statusOf(runtime.id)
  const answers = asked === undefined ? [{ exists, isHealthy }] : [...asked.answers.values()]
  const allHealthy = answers.every(answer => answer.isHealthy)
  const status = runtime.summary?.status ?? 'Starting'
  return {
    'exists?': answers.every(answer => answer.exists),
    'healthy?': allHealthy,
    'service-id': runtime.id,
    status: ping.result === 'timed-out' && !allHealthy ? 'Starting' : status,
  }
}

/** Takes a slot like any request, but before all others, and asks the instance how it is. */
async function pingService(
  parts: ApiParts,
  call: ApiCall,
  runtime: ServiceRuntime,
  descriptor: Descriptor,
): Promise<PingResult> {
  if (runtime.suspension !== undefined) return toResult('waiter-response', suspendedError(runtime, runtime.suspension))
  const timeoutMs = pingTimeoutOf(call)
  const deadlineMs = performance.now() + timeoutMs
  const waiter = new PingWaiter()
  const { exchange } = call.env
  runtime.accept()
  exchange.onClientGone = () => {
    if (runtime.machine.cancel(waiter)) waiter.failed({ kind: 'queue-timeout' })
  }
  try {
    const slot = runtime.machine.reserve(performance.now())
    if (slot !== undefined) waiter.granted(slot)
    else {
      const refusal = runtime.machine.enqueue(waiter, deadlineMs, PING_PRIORITY, performance.now())
      if (refusal !== undefined) waiter.failed(refusal)
      runtime.armTimer()
      if (waiter.isWaiting && runtime.leases.size === 0) parts.table.need(runtime, descriptor.reference)
    }
    const outcome = await waiter.outcome
    if (!('slot' in outcome)) return failureResult(runtime, outcome.failure, timeoutMs)
    const { backendFields } = parts.pipeline()
    const credentials = backendFields.credentialsFor(runtime, backendFields.forwards(descriptor))
    return await askInstance(parts, runtime, outcome.slot, { deadlineMs, cid: call.env.context.cid, credentials })
  } finally {
    runtime.finish()
  }
}

function pingTimeoutOf(call: ApiCall): number {
  const given = call.env.waiterHeaders.get('timeout') ?? ''
  const valueMs = /^\d{1,9}$/.test(given) ? Number(given) : 0
  return valueMs > 0 ? Math.min(valueMs, PING_TIMEOUT_MS_MAX) : PING_TIMEOUT_MS
}

function failureResult(runtime: ServiceRuntime, failure: QueueFailure, timeoutMs: number): PingResult {
  switch (failure.kind) {
    case 'queue-timeout':
      return toResult('timed-out', queueTimeoutError(runtime, timeoutMs))
    case 'service-failure':
      return toResult('received-response', serviceFailureError(runtime, failure.failure))
    default:
      return toResult('waiter-response', { status: 503, message: 'Max queue length exceeded' })
  }
}

function toResult(
  result: PingResult['result'],
  { status, message, details }: Pick<RequestError, 'status' | 'message' | 'details'>,
): PingResult {
  return { result, status, body: message, headers: {}, ...(details && { details }) }
}

interface PingDetails {
  readonly deadlineMs: number
  readonly cid: string
  readonly credentials: readonly [name: string, value: string]
}

async function askInstance(
  parts: ApiParts,
  runtime: ServiceRuntime,
  slot: Slot,
  { deadlineMs, cid, credentials: [credentialsField, credentials] }: PingDetails,
): Promise<PingResult> {
  const target = computeHealthCheckTarget(runtime.definition.effective)
  const lease = runtime.leaseOf(slot)
  const port = target.portIndex === 0 ? slot.port : (lease?.extraPorts[target.portIndex - 1] ?? slot.port)
  const instance = { id: slot.instanceId, host: slot.host, port }
  let status: ReleaseStatus = 'instance-error'
  try {
    const page = await askPageAt(port === slot.port ? [slot.host] : pageHosts(slot.host), {
      proto: target.proto,
      port,
      path: target.url,
      authority: healthCheckHost(runtime.definition.effective, port),
      headers: {
        [credentialsField]: credentials,
        'user-agent': 'waiter-ping',
        'x-cid': cid,
        'x-waiter-request-type': 'ping',
      },
      timeoutMs: Math.max(1, deadlineMs - performance.now()),
    })
    status = page.status === 503 ? 'instance-busy' : 'success'
    return { result: 'received-response', ...page, instance }
  } catch (error) {
    parts.options.log.info({ err: error, instanceId: slot.instanceId }, 'a ping got no answer')
    const isTimeout = performance.now() >= deadlineMs
    return isTimeout
      ? { ...toResult('timed-out', { status: 504, message: 'Request to service backend timed out' }), instance }
      : { ...toResult('received-response', { status: 502, message: 'Request to service backend failed' }), instance }
  } finally {
    runtime.release(slot, status)
  }
}

/** A page with a port of its own may listen at any address of the machine, also where clients are not sent to. */
function pageHosts(host: string): readonly string[] {
  return host.startsWith('127.') || host === '::1' ? [...new Set([host, '127.0.0.1', '::1'])] : [host]
}

/** A ping in the queue. */
class PingWaiter extends QueuedRequest {
  readonly outcome: Promise<{ slot: Slot } | { failure: QueueFailure }>
  #resolve: (outcome: { slot: Slot } | { failure: QueueFailure }) => void = () => undefined

  constructor() {
    super()
    this.outcome = new Promise(resolve => {
      this.#resolve = resolve
    })
  }

  granted(slot: Slot): void {
    this.#resolve({ slot })
  }

  failed(failure: QueueFailure): void {
    this.#resolve({ failure })
  }
}
