import type { Logger } from '@waiter/base'
import type { HostFollower } from './host-follower.ts'

/**
 * Marks the draining hosts, and evacuates them while another host can take their instances.
 *
 * @returns the hosts whose evacuation has begun or ended
 */
export function judgeDraining(
  followers: readonly HostFollower[],
  draining: ReadonlySet<string>,
  log: Logger,
): readonly HostFollower[] {
  for (const follower of followers) follower.drains = draining.has(follower.host.hostId)
  const isTaken = followers.some(({ isReachable, drains }) => isReachable && !drains)
  const changed = followers.filter(({ drains, isEvacuating }) => (drains && isTaken) !== isEvacuating)
  for (const follower of changed) {
    follower.isEvacuating = !follower.isEvacuating
    log.info(
      { hostId: follower.host.hostId, instances: follower.mirror.runningCount },
      follower.isEvacuating
        ? 'draining a host; moving its instances to other hosts'
        : 'stopped moving instances off a host',
    )
  }
  return changed
}
