import type { WaiterError } from '@waiter/base'
import { type InstanceRecord, ObstacleError, type StartError } from '@waiter/schedulers'
import { CONFIG_TOKEN_VARIABLE, type ServiceDefinition } from '@waiter/services'
import type { PortPool, PortRefusal } from './port-pool.ts'

/** The `fixed-port` of a service, and the token in whose name it is held. */
export interface FixedPort {
  readonly port: number
  readonly holder: string
}

/** A taken port fails requests only after this time. Until then it may become free, or the leader tries another host. */
const PATIENCE_MS = 5_000
/** An update and its rollback stop first. A neighbour that waits for the port must not get it in between. */
const KEPT_MS = 15_000

const OTHER_PORT = 'or make the application listen on $PORT and remove fixed-port.'
const REFUSALS: Readonly<Record<PortRefusal, readonly [fact: string, remedy: string]>> = {
  foreign: ['is in use by another program on this host', 'Stop that program,'],
  used: ['is in use by an instance of another service on this host', 'Stop that service,'],
  resting: ['has just been lost by another service, whose requests may still arrive there', 'Wait two minutes,'],
  kept: ['is kept for a moment for another service, which may start again', 'Wait a few seconds,'],
  forbidden: ['needs a privilege that Waiter lacks on this host', 'Choose a port above 1023,'],
}

export function fixedPortOf({ id, core, effective }: ServiceDefinition): FixedPort | undefined {
  const port = effective['fixed-port']
  return port === undefined ? undefined : { port, holder: core.env?.[CONFIG_TOKEN_VARIABLE] ?? id }
}

/**
 * Reserves the ports of one process, `$PORT0` first.
 *
 * @throws WaiterError `WTR_NO_FREE_PORT` or `WTR_PORT_TAKEN`; no port stays reserved then
 */
export async function reservePorts(pool: PortPool, definition: ServiceDefinition): Promise<readonly number[]> {
  const fixed = fixedPortOf(definition)
  if (fixed === undefined) return await pool.reserve(definition.effective.ports)
  const refused = await pool.claim(fixed.port, fixed.holder)
  if (refused !== undefined)
    throw describeRefusal(fixed.port, refused.reason, refused.reason !== 'kept' && refused.forMs >= PATIENCE_MS)
  try {
    return [fixed.port, ...(await pool.reserve(definition.effective.ports - 1))]
  } catch (error) {
    pool.releaseUnused([fixed.port])
    throw error
  }
}

function describeRefusal(port: number, reason: PortRefusal, isLasting: boolean): WaiterError {
  const [fact, remedy] = REFUSALS[reason]
  const texts = { message: `The fixed port ${port} ${fact}.`, advice: `${remedy} ${OTHER_PORT}` }
  const problem: StartError = { code: 'port-taken', ...texts }
  const options = { code: 'WTR_PORT_TAKEN', status: 503, retryable: true, details: isLasting ? { problem } : {} }
  return new ObstacleError({ cause: problem.code, ...texts }, options)
}

/** Releases the ports of a process that has ended. They rest from `sinceMs` on if requests may still arrive there. */
export function releasePorts(
  pool: PortPool,
  { port, extraPorts, healthyAtMs, state, endCause }: InstanceRecord,
  fixed: FixedPort | undefined,
  sinceMs?: number,
): void {
  // An instance that was never healthy got no requests.
  const isUnused = healthyAtMs === null
  // Routers give an instance up before it is stopped on request. So the next token need not wait long for a fixed port.
  const isGivenUp = state === 'killed' && endCause === undefined
  if (fixed !== undefined && (isUnused || isGivenUp)) pool.keepFor(port, fixed.holder, KEPT_MS, sinceMs)
  else if (isUnused) pool.releaseUnused([port])
  else pool.release([port], sinceMs, fixed?.holder)
  if (isUnused) pool.releaseUnused(extraPorts)
  else pool.release(extraPorts, sinceMs)
}
