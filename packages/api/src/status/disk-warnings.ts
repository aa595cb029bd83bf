import { formatBytes } from '@waiter/base'
import { type DiskReport, nameDiskUser, sumDiskUsers } from '@waiter/services/data'
import type { ApiOptions } from '../api-options.ts'

const USERS_NAMED_MAX = 3

/**
 * Returns a warning for each full disk of the cluster.
 *
 * @param maySeeNames says whether the caller may see tokens and paths. It is asked only if a disk is full.
 */
export async function warnOfDisks(
  { options }: { readonly options: Pick<ApiOptions, 'listFullDisks'> },
  maySeeNames: () => Promise<boolean> = async () => true,
): Promise<readonly string[]> {
  const disks = (await options.listFullDisks?.()) ?? []
  const showsNames = disks.length > 0 && (await maySeeNames())
  return disks.map(disk => describeFullDisk(disk, showsNames))
}

function describeFullDisk(disk: DiskReport, showsNames: boolean): string {
  const users = showsNames ? disk.users : sumDiskUsers(disk.users.map(({ kind, bytes }) => ({ kind, bytes })))
  const largest = users.slice(0, USERS_NAMED_MAX).map(user => `${nameDiskUser(user)} (${formatBytes(user.bytes)})`)
  const left =
    disk.lacks === 'inodes'
      ? 'it has almost no inodes left'
      : `${formatBytes(disk['free-bytes'])} of ${formatBytes(disk['size-bytes'])} are free`
  return [
    `The disk of ${showsNames ? disk.path : "Waiter's data directory"} on ${disk.node} is full: ${left}.`,
    ...(largest.length > 0 ? [`Largest: ${largest.join(', ')}.`] : []),
    'An administrator can see and free space with `waiter disk`.',
  ].join(' ')
}
