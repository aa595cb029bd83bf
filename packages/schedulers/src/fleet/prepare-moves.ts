import type { ServiceId } from '@waiter/base'
import { isSingleInstance, type ServiceDefinition } from '@waiter/services'
import { waitAtMost } from '../clock.ts'
import type { FleetLimitOptions } from './fleet-limit.ts'
import type { HostFollower } from './host-follower.ts'

/** A move begins after this time even without the code, because a host that stops waits only for `move-timeout-ms`. */
const PREFETCH_MS_MAX = 10_000

export interface MoveParts extends Pick<FleetLimitOptions, 'followers' | 'placement' | 'view' | 'clock' | 'log'> {
  /** Called when the instances of a service may begin to move. */
  readonly onReady: (from: HostFollower, id: ServiceId) => void
}

/**
 * Follows the beginning or end of a host's evacuation. At its limit, a service's instance stops before the replacement
 * starts, and requests wait meanwhile. So such an instance keeps serving until the next host has the service's code.
 */
export function prepareMoves(from: HostFollower, parts: MoveParts): void {
  from.preparedMoves.clear()
  for (const id of from.mirror.serviceIds) {
    const service = from.mustMove(id) && from.mirror.running(id).length > 0 ? parts.view.describe(id) : undefined
    if (service === undefined) continue
    const { definition, requested } = service
    const isAtLimit = isSingleInstance(definition.effective) || requested >= definition.effective['max-instances']
    if (isAtLimit && definition.effective.release !== undefined) void prepareMove(from, definition, parts)
  }
}

async function prepareMove(from: HostFollower, definition: ServiceDefinition, parts: MoveParts): Promise<void> {
  const { followers, placement, clock, log } = parts
  const to = followers.get(placement.rankHosts(definition)[0] ?? '')
  if (to === undefined || to === from || to.host.scheduler.prefetch === undefined) return
  const move = { to, isReady: false }
  from.preparedMoves.set(definition.id, move)
  const prefetch = to.host.scheduler.prefetch(definition).catch(error => {
    const fields = { err: error, serviceId: definition.id, hostId: to.host.hostId }
    log.warn(fields, 'cannot bring the code of a service to its next host; moving the service anyway')
  })
  await waitAtMost(clock, PREFETCH_MS_MAX, prefetch)
  move.isReady = true
  if (from.preparedMoves.get(definition.id) === move) parts.onReady(from, definition.id)
}
