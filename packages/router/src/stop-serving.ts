import type { LeaderStream } from '@waiter/protocol'
import type { ProxyServer } from '@waiter/proxy'
import { STOPPING } from './services/request-errors.ts'
import type { ServiceTable } from './services/service-table.ts'

/** The time allowed for a just-written response to be flushed. */
const ANSWER_MS = 250

export interface StopServingParts {
  readonly server: Pick<ProxyServer, 'close'>
  readonly table: Pick<ServiceTable, 'refuseWaiting'>
  readonly leader: LeaderStream['leader'] | undefined
}

/**
 * Stops accepting requests, and finishes running ones within `graceMs`. Queued requests may still get an instance until
 * then. Afterwards, or at once if no instance can start, they are refused and the client may retry.
 */
export async function stopServing({ server, table, leader }: StopServingParts, graceMs: number): Promise<void> {
  if (leader?.isConnected !== true) table.refuseWaiting(STOPPING, { isHopelessOnly: true })
  const timer = setTimeout(() => table.refuseWaiting(STOPPING), graceMs)
  await server.close(graceMs + ANSWER_MS)
  clearTimeout(timer)
}
