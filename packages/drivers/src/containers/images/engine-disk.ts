import { statfs } from 'node:fs/promises'
import { findDiskShortage, type MeasureDisk } from '@waiter/base'
import { DiskGuard } from '../../process/disk-guard.ts'

/** The engine does not report containerd's directory. This is its default. */
const CONTAINERD_ROOT = '/var/lib/containerd'

/** The fields of `GET /info` that say where images are. */
export interface StorageInfo {
  readonly DockerRootDir?: string
  readonly DriverStatus?: readonly (readonly string[])[] | null
}

/** Guards the disks that pulls and builds fill. A new Docker 29 keeps its images with containerd, not in its own root. */
export function guardEngineDisk(
  { DockerRootDir = '', DriverStatus }: StorageInfo,
  measure: MeasureDisk = statfs,
): DiskGuard {
  if (!DriverStatus?.some(([, value]) => value?.startsWith('io.containerd.snapshotter')))
    return new DiskGuard(DockerRootDir, measure)
  return new DiskGuard(DockerRootDir, async root => {
    const store = await measure(CONTAINERD_ROOT).catch(() => undefined)
    return store !== undefined && findDiskShortage(store, 0) !== undefined ? store : await measure(root)
  })
}
