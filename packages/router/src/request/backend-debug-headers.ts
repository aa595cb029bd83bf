import type { HeaderPair } from '@waiter/auth'
import { NS_PER_MS } from '@waiter/base'
import type { RequestTimeouts } from '@waiter/services'
import type { Slot } from '@waiter/slots'
import { toDebugHeaders } from '../client/debug-headers.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'

interface Grant {
  readonly runtime: ServiceRuntime
  readonly slot: Slot
  readonly timeouts: RequestTimeouts
  readonly waitedMs: number
  /** The URL at which the client reaches Waiter's API. */
  readonly apiUrl: string
}

/** The debug headers that are known once a request has an instance. */
export function instanceHeaders({ runtime, slot, timeouts, waitedMs, apiUrl }: Grant): HeaderPair[] {
  const directory = runtime.leaseOf(slot)?.logDirectory
  const query = new URLSearchParams({ 'instance-id': slot.instanceId, host: slot.host })
  return toDebugHeaders({
    'backend-id': slot.instanceId,
    'backend-host': slot.host,
    'backend-port': slot.port,
    'backend-proto': runtime.definition.effective['backend-proto'],
    'backend-directory': directory,
    'backend-log-url': directory ? `${apiUrl}/apps/${runtime.id}/logs?${query}` : null,
    'get-available-instance-ns': Math.round(waitedMs * NS_PER_MS),
    'queue-timeout-ms': timeouts.queueTimeoutMs,
    'socket-timeout-ms': timeouts.socketTimeoutMs,
    'streaming-timeout-ms': timeouts.streamingTimeoutMs,
    'total-timeout-ms': Number.isFinite(timeouts.totalTimeoutMs) ? timeouts.totalTimeoutMs : null,
    'timeout-warnings': timeouts.warnings.length === 0 ? null : timeouts.warnings.join(' '),
  })
}

/** The debug headers that are known once the instance has responded or failed. */
export function outcomeHeaders(backendResponseMs: number, retries: number): HeaderPair[] {
  return toDebugHeaders({ 'backend-response-ns': Math.round(backendResponseMs * NS_PER_MS), retries })
}
