import type { InstanceId } from '@waiter/base'
import { computeHealthCheckTarget } from '@waiter/services'
import { InstanceProbe } from '../services/instance-probe.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** A probe that is given up stays in the queue of its instance, so the next one must not follow soon. */
const TIMEOUT_MS = 60_000

/**
 * Sends the health check to the instance with the most requests, if the learner asks for it (rule H15). The result
 * counts only as a wait, and never against the instance's health.
 */
export function sendProbe({ options, signal, clock }: LeaderState, service: ManagedService): void {
  if (service.capacity?.isProbing !== true) return
  const { effective } = service.definition
  const { portIndex, proto, url: path, isAuthenticated } = computeHealthCheckTarget(effective)
  // Only a request like those of clients shares their queue.
  if (portIndex !== 0 || proto !== effective['backend-proto'] || isAuthenticated) return
  const fullest = findFullest(service.loads.inUseByInstance())
  const instance = fullest === undefined ? undefined : service.instances.get(fullest)
  service.probe ??= new InstanceProbe(clock)
  const { probe } = service
  if (instance === undefined || !probe.begin()) return
  const { host, port } = instance.reported
  const call = { effective, host, port, method: 'GET', path, purpose: 'health-check', timeoutMs: TIMEOUT_MS } as const
  const onConnected = (): void => probe.noteConnected()
  void options.callInstance({ ...call, onConnected }, signal).then(() => probe.end())
}

function findFullest(inUseByInstance: ReadonlyMap<InstanceId, number>): InstanceId | undefined {
  let fullest: { readonly id?: InstanceId; readonly inUse: number } = { inUse: 0 }
  for (const [id, inUse] of inUseByInstance) if (inUse > fullest.inUse) fullest = { id, inUse }
  return fullest.id
}
