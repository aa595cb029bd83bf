import type { Measures, RouterOptions } from '@waiter/router'
import { sumDiskUsers } from '@waiter/services/data'
import { Page } from './prometheus-page.ts'

/** Measures the disks to which this node writes. All workers of a node share them, so only one of them reports. */
export async function measureDisks(read: RouterOptions['readDisks']): Promise<Measures> {
  const page = new Page({})
  for (const [directory, { bsize, blocks, bavail, files, ffree }] of (await read?.()) ?? []) {
    page.add('waiter_disk_size_bytes', blocks * bsize, { directory })
    page.add('waiter_disk_free_bytes', bavail * bsize, { directory })
    // A file system without a fixed number of inodes, such as Btrfs, reports none.
    if (files > 0) page.add('waiter_disk_free_inodes_ratio', ffree / files, { directory })
  }
  return page.families()
}

/** Names the largest users of this node's disk, if it is full. */
export async function measureDiskUsers(
  { listFullDisks, nodeId }: Pick<RouterOptions, 'listFullDisks' | 'nodeId'>,
  showsNames: boolean,
): Promise<Measures> {
  const page = new Page({})
  const users = (await listFullDisks?.())?.find(({ node }) => node === nodeId)?.users ?? []
  for (const { kind, name = '', bytes } of sumDiskUsers(showsNames ? users : users.map(({ name: _, ...rest }) => rest)))
    page.add('waiter_disk_used_bytes', bytes, { directory: 'data', kind, token: name })
  return page.families()
}
