import { formatBytes } from './format-bytes.ts'

/**
 * Archives, unpacked releases and builds leave this much of the disk free, or a twentieth of a small disk. The Raft log
 * is on the same disk, and so are the files of all instances.
 */
export const DISK_RESERVE_BYTES: number = 256 * 1024 * 1024
const DISK_RESERVE_SHARE = 0.05
const INODES_SHARE_MIN = 0.01

/** The size of a disk, as `statfs` reports it. */
export interface DiskSize {
  readonly bsize: number
  readonly blocks: number
  readonly bavail: number
}

export type MeasureDisk = (path: string) => Promise<DiskSize>

/** Returns undefined if the disk keeps its reserve after `bytes` more. Otherwise says what is free and what is needed. */
export function findDiskShortage(disk: DiskSize, bytes: number): string | undefined {
  const free = disk.bavail * disk.bsize
  const needed = bytes + free - computeSpareBytes(disk)
  if (free >= needed) return undefined
  return `${formatBytes(free)} are free, and Waiter needs ${formatBytes(needed)} with its reserve`
}

/** Returns how much may still be written before the disk counts as full. It is negative from then on. */
export function computeSpareBytes({ bsize, blocks, bavail }: DiskSize): number {
  return bavail * bsize - Math.min(DISK_RESERVE_BYTES, Math.ceil(blocks * bsize * DISK_RESERVE_SHARE))
}

/** Says what a full disk lacks, or returns null. A file system without a fixed number of inodes reports none. */
export function findLack(
  disk: DiskSize & { readonly files: number; readonly ffree: number },
): 'space' | 'inodes' | null {
  if (computeSpareBytes(disk) < 0) return 'space'
  return disk.ffree < disk.files * INODES_SHARE_MIN ? 'inodes' : null
}
