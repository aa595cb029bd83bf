import { type DiskSize, findDiskShortage, type Millis, type ServiceId } from '@waiter/base'

/** How many ended instances of a service keep their files. */
const INSTANCES_MAX = 2
/** The limits on these files for one owner. */
export const OWNER_BYTES_MAX: number = 1024 ** 3
const OWNER_DISK_SHARE_MAX = 0.05

/** The files that an ended instance has left, apart from its output. */
export interface Leftover {
  readonly serviceId: ServiceId
  readonly owner: string
  readonly endedAtMs: Millis
  readonly bytes: number
}

/** Chooses the leftovers to remove. The newest stay, as far as they fit, and none while the disk is short of space. */
export function chooseRemoved<One extends Leftover>(leftovers: readonly One[], disk: DiskSize): readonly One[] {
  if (findDiskShortage(disk, 0) !== undefined) return leftovers
  const bytesMax = Math.min(OWNER_BYTES_MAX, disk.blocks * disk.bsize * OWNER_DISK_SHARE_MAX)
  const [counts, sums] = [new Map<ServiceId, number>(), new Map<string, number>()]
  const removed: One[] = []
  for (const one of leftovers.toSorted((a, b) => b.endedAtMs - a.endedAtMs)) {
    const count = (counts.get(one.serviceId) ?? 0) + 1
    const sum = (sums.get(one.owner) ?? 0) + one.bytes
    counts.set(one.serviceId, count)
    if (count > INSTANCES_MAX || sum > bytesMax) removed.push(one)
    else sums.set(one.owner, sum)
  }
  return removed
}
