/** The releases of Waiter, oldest first. The last one is the release in development. */
export const WAITER_RELEASES = ['0.1.0', '0.2.0', '0.3.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0'] as const
export type WaiterRelease = (typeof WAITER_RELEASES)[number]

/** The oldest release whose nodes can be in one cluster with this one. The stored data of all releases can be read. */
export const OLDEST_PEER_RELEASE: WaiterRelease = '0.6.0'

/** A control node, with the release that it reports. */
export interface MemberRelease {
  readonly nodeId: string
  readonly release: string
}

/**
 * Returns true if a node that reports this release is known to lack what `since` introduced. A release that is not
 * listed is a later one, or has not been reported yet.
 */
export function lacks(reported: string, since: WaiterRelease): boolean {
  const releases: readonly string[] = WAITER_RELEASES
  // Release 0.2.0 reports itself as 0.1.0, so a node that says 0.1.0 may have all that 0.2.0 has.
  const index = releases.indexOf(reported === '0.1.0' ? '0.2.0' : reported)
  return index >= 0 && index < releases.indexOf(since)
}

export function findMemberLacking(members: readonly MemberRelease[], since: WaiterRelease): MemberRelease | undefined {
  return members.find(({ release }) => lacks(release, since))
}
