import { hash } from 'node:crypto'
import { EngineClient } from './api/engine-client.ts'
import { SeparateNetworks } from './run/separate-networks.ts'

const OWNER_ID_CHARS = 12

/** The container engine of one host, as all parts of a control process share it. */
export interface HostEngine {
  readonly client: EngineClient
  /**
   * Tells this Waiter from others that use the same engine. It is the same in all control processes of the host, and
   * after a restart. Waiter puts it into names and labels, and touches nothing that lacks it.
   */
  readonly ownerId: string
  /** Present if the containers of different owners must not reach each other. */
  readonly separateNetworks?: SeparateNetworks
}

/** Prepares calls to an engine, without connecting. A copy of a data directory gets another `ownerId` by its path. */
export function openHostEngine(
  socket: string,
  host: { hostId: string; directory: string; separatesOwners?: boolean },
): HostEngine {
  const ownerId = hash('sha256', `${host.hostId}\n${host.directory}`).slice(0, OWNER_ID_CHARS)
  const client = new EngineClient(socket)
  return { client, ownerId, ...(host.separatesOwners && { separateNetworks: new SeparateNetworks(client, ownerId) }) }
}
