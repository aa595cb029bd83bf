import type { CountedCalls } from '@waiter/services'
import { countWaiting } from '../metrics/call-counts.ts'
import type { Questions } from '../questions/questions.ts'
import { ProxiedRequest } from '../request/proxied-request.ts'
import type { ServiceTable } from '../services/service-table.ts'

/** Limits how many waiting requests of a service are examined. */
const WAITING_MAX = 100

/** Lists this router's recent and waiting calls from and to these tokens. */
export function listCalls(
  table: Pick<ServiceTable, 'calls' | 'runtimes'>,
  { tokens, serviceIds }: Questions['calls']['argument'],
  nowMs: number,
): readonly CountedCalls[] {
  const waiting = [...table.runtimes()]
    .filter(({ machine }) => machine.waiting > 0)
    .flatMap(({ machine }) => machine.queuedRequests().slice(0, WAITING_MAX))
    .filter(request => request instanceof ProxiedRequest)
    .flatMap(({ parts: { from, descriptor, exchange }, waitCause = 'full' }) =>
      from === undefined ? [] : countWaiting(from, descriptor, waitCause, nowMs - exchange.arrivedAtMs),
    )
  const names = new Set<string | undefined>([...tokens, ...serviceIds])
  return [...table.calls.list(nowMs), ...waiting].filter(
    ({ caller, callerId, callee }) => names.has(caller) || names.has(callerId) || names.has(callee),
  )
}
