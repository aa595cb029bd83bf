import type { LeaderLink } from '@waiter/protocol'
import type { ProxyServer } from '@waiter/proxy'
import { STOPPING } from './services/request-errors.ts'
import type { ServiceTable } from './services/service-table.ts'

/** An answer that has just been written gets this long to leave. */
const ANSWER_MS = 250

export interface StopServingParts {
  readonly server: Pick<ProxyServer, 'close'>
  readonly table: Pick<ServiceTable, 'refuseWaiting'>
  readonly leader: LeaderLink['leader'] | undefined
}

/**
 * Takes no more requests and finishes what runs within `graceMs`. Requests that wait may still get an instance until
 * then; afterwards, or at once when none can be started, they are refused and may retry.
 */
export async function stopServing({ server, table, leader }: StopServingParts, graceMs: number): Promise<void> {
  if (leader?.isConnected !== true) table.refuseWaiting(STOPPING, { isHopelessOnly: true })
  const timer = setTimeout(() => table.refuseWaiting(STOPPING), graceMs)
  await server.close(graceMs + ANSWER_MS)
  clearTimeout(timer)
}
