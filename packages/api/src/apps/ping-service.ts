import type { RequestError } from '@waiter/auth'
import {
  askPageAt,
  fieldsOfLines,
  instanceHeaders,
  outcomeHeaders,
  type Page,
  queueFullError,
  queueTimeoutError,
  responseTimeoutError,
  type ServiceRuntime,
  SlotWaiter,
  serviceFailureError,
  suspendedError,
  WITHOUT_CLIENT,
} from '@waiter/router'
import {
  computeHealthCheckTarget,
  computeRequestTimeouts,
  type Descriptor,
  healthCheckHost,
  REQUEST_MESSAGES,
} from '@waiter/services'
import type { QueueFailure, ReleaseStatus, Slot } from '@waiter/slots'
import { type ApiCall, type ApiParts, addHeaders } from '../api-context.ts'
import { pingHeaders } from './ping-headers.ts'

const PING_TIMEOUT_MS = 300_000
const PING_TIMEOUT_MS_MAX = 3_600_000
/** The queue priority of a ping, which is high enough to put it ahead of every ordinary request. */
const PING_PRIORITY = 1_000_000
/** The statuses with which servers refuse an unknown host name. */
const UNKNOWN_HOST_STATUSES: ReadonlySet<number> = new Set([400, 403, 421])

/** The instance's health check response, or Waiter's error if there was none. */
export type PingResult = {
  readonly result: 'received-response' | 'timed-out' | 'waiter-response' | 'descriptor-error'
  readonly instance?: { readonly id: string; readonly host: string; readonly port: number }
} & (Page | { readonly error: RequestError })

/** Takes a slot ahead of all other requests, and fetches the instance's health check page. */
export async function pingService(
  parts: ApiParts,
  call: ApiCall,
  runtime: ServiceRuntime,
  descriptor: Descriptor,
): Promise<PingResult> {
  if (runtime.suspension !== undefined)
    return { result: 'waiter-response', error: suspendedError(runtime, runtime.suspension) }
  const timeoutMs = pingTimeoutOf(call)
  const deadlineMs = performance.now() + timeoutMs
  const waiter = new SlotWaiter()
  const { exchange, context, waiterHeaders } = call.env
  runtime.accept()
  exchange.onClientGone = () => {
    if (runtime.machine.cancel(waiter)) waiter.failed({ kind: 'queue-timeout' })
  }
  try {
    const headers = headersFor(parts, call, runtime, descriptor)
    if (exchange.isFinished) return failureResult(runtime, { kind: 'queue-timeout' }, timeoutMs)
    const slot = runtime.machine.reserve(performance.now())
    if (slot !== undefined) waiter.granted(slot)
    else {
      const refusal = runtime.machine.enqueue(waiter, deadlineMs, PING_PRIORITY, performance.now())
      if (refusal !== undefined) waiter.failed(refusal)
      runtime.armTimer()
      if (waiter.isWaiting && runtime.leases.size === 0) parts.table.need(runtime, descriptor.reference)
      else runtime.sourceTokens = descriptor.reference
    }
    const outcome = await waiter.outcome
    if (!('slot' in outcome)) return failureResult(runtime, outcome.failure, timeoutMs)
    const grantedAtMs = performance.now()
    const result = await askInstance(parts, runtime, outcome.slot, {
      deadlineMs,
      timeoutMs,
      headers,
      host: exchange.head.authority,
    })
    if (context.debugHeaders !== undefined) {
      const usual = computeRequestTimeouts({ headers: waiterHeaders, timeouts: descriptor.timeouts })
      const timeouts = { ...usual, queueTimeoutMs: timeoutMs, socketTimeoutMs: timeoutMs }
      const apiUrl = parts.apiUrlOf(exchange)
      const waitedMs = grantedAtMs - exchange.arrivedAtMs
      addHeaders(call, instanceHeaders({ runtime, slot: outcome.slot, timeouts, waitedMs, apiUrl }))
      addHeaders(call, outcomeHeaders(performance.now() - grantedAtMs, 0))
    }
    return result
  } finally {
    runtime.finish()
  }
}

function headersFor(
  parts: ApiParts,
  call: ApiCall,
  runtime: ServiceRuntime,
  descriptor: Descriptor,
): Record<string, string> {
  const { exchange, identity, context } = call.env
  const { backendFields, authentication } = parts
  // Do not forward the caller's `authorization` header. A ping is an API call, so that header is meant for Waiter or
  // for a proxy in front of it.
  const authorization = WITHOUT_CLIENT[backendFields.modeOf(descriptor)]
  const lines = backendFields.linesOf({ exchange, runtime, identity, authorization })
  // Drop the caller's JWT, because it is valid for Waiter's API. A service that saw it could act as the caller.
  const { 'x-waiter-jwt': _, ...added } = fieldsOfLines(lines)
  return pingHeaders({ head: exchange.head, cid: context.cid, added, privateHeaders: authentication.privateHeaders })
}

function pingTimeoutOf(call: ApiCall): number {
  const given = call.env.waiterHeaders.get('timeout') ?? ''
  if (!/^\d{1,9}$/.test(given)) return PING_TIMEOUT_MS
  return Math.min(Number(given) || PING_TIMEOUT_MS_MAX, PING_TIMEOUT_MS_MAX)
}

function failureResult(runtime: ServiceRuntime, failure: QueueFailure, timeoutMs: number): PingResult {
  switch (failure.kind) {
    case 'queue-timeout':
      return { result: 'timed-out', error: queueTimeoutError(runtime, timeoutMs) }
    case 'service-failure':
      return { result: 'received-response', error: serviceFailureError(runtime, failure.failure) }
    default:
      return { result: 'waiter-response', error: queueFullError(runtime, failure.maxQueueLength) }
  }
}

interface PingDetails {
  readonly deadlineMs: number
  readonly timeoutMs: number
  readonly headers: Readonly<Record<string, string>>
  /** The `Host` header as the caller sent it. */
  readonly host: string
}

async function askInstance(
  parts: ApiParts,
  runtime: ServiceRuntime,
  slot: Slot,
  { deadlineMs, timeoutMs, headers, host }: PingDetails,
): Promise<PingResult> {
  const { effective } = runtime.definition
  const target = computeHealthCheckTarget(effective)
  const lease = runtime.leaseOf(slot)
  const port = target.portIndex === 0 ? slot.port : (lease?.extraPorts[target.portIndex - 1] ?? slot.port)
  const instance = { id: slot.instanceId, host: slot.host, port }
  let status: ReleaseStatus = 'instance-error'
  const ask = (authority: string): Promise<Page> =>
    askPageAt(port === slot.port ? [slot.host] : pageHosts(slot.host), {
      proto: target.proto,
      port,
      path: target.url,
      authority,
      headers,
      timeoutMs: Math.max(1, deadlineMs - performance.now()),
    })
  const checkedHost = healthCheckHost(effective, port)
  const firstHost = effective['health-check-host'] ?? (host || checkedHost)
  try {
    let page = await ask(firstHost)
    // If the instance rejects the caller's `Host` header, retry with the one that health checks send. The caller's is
    // often Waiter's own name, which a healthy application may refuse.
    if (UNKNOWN_HOST_STATUSES.has(page.status) && firstHost !== checkedHost) page = await ask(checkedHost)
    status = page.status === 503 ? 'instance-busy' : 'success'
    return { result: 'received-response', ...page, instance }
  } catch (error) {
    parts.options.log.info({ err: error, instanceId: slot.instanceId }, 'a ping got no response')
    const isTimeout = performance.now() >= deadlineMs
    return isTimeout
      ? { result: 'timed-out', error: responseTimeoutError(timeoutMs, runtime.id), instance }
      : {
          result: 'received-response',
          error: { status: 502, message: REQUEST_MESSAGES['backend-request-failed'] },
          instance,
        }
  } finally {
    runtime.release(slot, status)
  }
}

/**
 * Lists the addresses at which to try an instance's health check. For a loopback address, it adds 127.0.0.1 and ::1,
 * because a separate health check port may be bound to another loopback address than the service's port.
 */
function pageHosts(host: string): readonly string[] {
  return host.startsWith('127.') || host === '::1' ? [...new Set([host, '127.0.0.1', '::1'])] : [host]
}
