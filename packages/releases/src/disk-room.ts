import { formatBytes } from './limits.ts'

/**
 * Archives, unpacked releases and builds leave this much of the disk free, or a twentieth of a small disk. The Raft log
 * is on the same disk, and a control process ends if it cannot write its log.
 */
export const DISK_RESERVE_BYTES: number = 256 * 1024 * 1024
const DISK_RESERVE_SHARE = 0.05

/** The size of a disk, as `statfs` reports it. */
export interface DiskSize {
  readonly bsize: number
  readonly blocks: number
  readonly bavail: number
}

export type MeasureDisk = (path: string) => Promise<DiskSize>

/** Returns undefined if the disk keeps its reserve after `bytes` more. Otherwise says what is free and what is needed. */
export function findDiskShortage({ bsize, blocks, bavail }: DiskSize, bytes: number): string | undefined {
  const needed = bytes + Math.min(DISK_RESERVE_BYTES, Math.ceil(blocks * bsize * DISK_RESERVE_SHARE))
  const free = bavail * bsize
  if (free >= needed) return undefined
  return `${formatBytes(free)} are free, and Waiter needs ${formatBytes(needed)} with its reserve`
}
