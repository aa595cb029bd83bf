import { hash } from 'node:crypto'
import { EngineClient } from './api/engine-client.ts'

const OWNER_ID_CHARS = 12

/** The container engine of one host, as all parts of a control process share it. */
export interface HostEngine {
  readonly client: EngineClient
  /**
   * Tells this Waiter from others that use the same engine. It is the same in all control processes of the host, and
   * after a restart. Waiter puts it into names and labels, and touches nothing that lacks it.
   */
  readonly ownerId: string
}

/** Prepares calls to an engine, without connecting. A copy of a data directory gets another `ownerId` by its path. */
export function openHostEngine(socket: string, host: { hostId: string; directory: string }): HostEngine {
  const ownerId = hash('sha256', `${host.hostId}\n${host.directory}`).slice(0, OWNER_ID_CHARS)
  return { client: new EngineClient(socket), ownerId }
}
