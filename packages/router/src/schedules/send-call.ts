import {
  type CallEntry,
  type CallRecord,
  type Descriptor,
  healthCheckHost,
  methodOf,
  timeoutMsOf,
} from '@waiter/services'
import type { QueueFailure, Slot } from '@waiter/slots'
import { askPage } from '../http/ask-page.ts'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import type { ServiceTable } from '../services/service-table.ts'
import { SlotWaiter } from '../services/slot-waiter.ts'

/** How often a call that waits for a start checks whether its token still leads to that service. */
const RECHECK_MS = 250
export const TOKEN_CHANGED = 'The token was changed while the call waited for an instance.'
const OUTDATED: QueueFailure = {
  kind: 'service-failure',
  failure: { code: 'token-changed', message: TOKEN_CHANGED, details: {} },
}

export type CallResult = Omit<CallRecord, 'due' | 'deadline'>
/** `mayRepeat` is true if the call has reached no instance, and another attempt may. */
type Attempt = CallResult & { readonly mayRepeat?: boolean }

export interface OutgoingCall {
  readonly entry: CallEntry
  readonly descriptor: Descriptor
  readonly runtime: ServiceRuntime
  readonly headers: Readonly<Record<string, string>>
  /** When the call's timeout ends, on the monotonic clock. */
  readonly deadlineMs: number
  /** Returns false if the token no longer asks for the call. It is asked after the wait for an instance. */
  readonly isWanted: () => boolean
  /** Returns true if another service has become the one to call. */
  readonly isReplaced: () => boolean
}

/** Sends a scheduled call as a request of its service: it wakes the service, waits for a slot, and is counted. */
export async function sendCall(table: ServiceTable, call: OutgoingCall): Promise<Attempt> {
  const { runtime, entry } = call
  const startedAtMs = performance.now()
  const timeoutMs = timeoutMsOf(entry)
  runtime.accept()
  runtime.metrics.onRequest(startedAtMs)
  // An instance that does one thing at a time fails its health checks during the call.
  runtime.allowedSilences.add(timeoutMs)
  try {
    const outcome = await waitForSlot(table, call)
    const attempt = 'slot' in outcome ? await sendOn(outcome.slot, call) : withoutSlot(outcome.failure)
    runtime.counts[attempt.state === 'answered' ? 'successful' : 'generic-error'] += 1
    return attempt
  } finally {
    runtime.allowedSilences.remove(timeoutMs)
    runtime.metrics.onEnd(performance.now() - startedAtMs)
    runtime.finish()
  }
}

export function failed(reason: string): CallResult {
  return { state: 'failed', reason }
}

function waitForSlot(table: ServiceTable, call: OutgoingCall) {
  const { runtime, descriptor, deadlineMs } = call
  const waiter = new SlotWaiter()
  waiter.join(runtime, deadlineMs)
  if (waiter.isWaiting && runtime.leases.size === 0) table.need(runtime, descriptor.reference)
  else if (waiter.isWaiting) runtime.sourceTokens = descriptor.reference
  // A service that is replaced or stopped may never get an instance, for example with `single-instance`.
  const timer = setInterval(() => {
    if (runtime.isAwake || (call.isWanted() && !call.isReplaced())) return
    if (runtime.machine.cancel(waiter)) waiter.failed(OUTDATED)
    runtime.armTimer()
  }, RECHECK_MS).unref()
  return waiter.outcome.finally(() => clearInterval(timer))
}

/** Sends the call and releases the slot. */
async function sendOn(slot: Slot, call: OutgoingCall): Promise<Attempt> {
  const { runtime, entry, headers, deadlineMs } = call
  if (!call.isWanted()) {
    runtime.release(slot, 'unused')
    return failed(TOKEN_CHANGED)
  }
  const { effective } = runtime.definition
  const sentAtMs = performance.now()
  const name = `${methodOf(entry)} ${entry.call.split('?', 1)[0]}`
  runtime.countCall(name, 1)
  try {
    const { status } = await askPage({
      proto: effective['backend-proto'],
      host: slot.host,
      port: slot.port,
      method: methodOf(entry),
      path: entry.call,
      authority: healthCheckHost(effective, slot.port),
      headers,
      timeoutMs: Math.max(1, deadlineMs - sentAtMs),
    })
    runtime.metrics.onStatus(status)
    runtime.record(status >= 500, performance.now() - sentAtMs)
    runtime.release(slot, status === 503 ? 'instance-busy' : 'success')
    return { state: 'answered', status }
  } catch (error) {
    const isRefused = (error as NodeJS.ErrnoException).code === 'ECONNREFUSED'
    runtime.release(slot, isRefused ? 'connect-failed' : 'instance-error')
    if (isRefused) return { ...failed('The instance refused the connection.'), mayRepeat: true }
    runtime.record(true, performance.now() - sentAtMs)
    const isLate = (error as Error).name === 'AbortError' || performance.now() >= deadlineMs
    return failed(isLate ? 'The response did not end within timeout-secs.' : 'The connection to the instance failed.')
  } finally {
    runtime.countCall(name, -1)
  }
}

function withoutSlot(failure: QueueFailure): Attempt {
  // The token may have gone back to its last good version, which the next attempt then gets.
  if (failure.kind === 'service-failure') return { ...failed(failure.failure.message), mayRepeat: true }
  return failed(failure.kind === 'queue-full' ? 'The queue was full.' : 'No instance was free within timeout-secs.')
}
