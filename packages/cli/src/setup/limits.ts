/** The budget for standby of a new installation, and the limits that keep one user from taking the whole server. */
import { statfsSync } from 'node:fs'
import { totalmem } from 'node:os'
import { MIB } from '@waiter/base'

/** `waiter deploy` gives a service up to this many MiB, so a quota on a small machine still allows one. */
const QUOTA_MB_MIN = 1_024
const PIDS = { min: 2_048, max: 16_384 }

export interface ServerSize {
  readonly memBytes: number
  readonly diskBytes: number
}

/** @param path lies on the disk of the data directory */
export function measureServer(path: string): ServerSize {
  const { blocks, bsize } = statfsSync(path)
  return { memBytes: totalmem(), diskBytes: blocks * bsize }
}

/** Renders sections of the server's configuration. Linux allows about eight threads for each MiB, and a user gets one. */
export function renderLimits({ memBytes, diskBytes }: ServerSize): string {
  const memMb = Math.floor(memBytes / MIB)
  return `# These limits follow from the size of this machine at its setup.
scaling:
  standby-mem: ${Math.floor(memMb / 4)} # MiB in which idle instances stay ready; 0 stops them
  quotas:
    "*": { mem: ${Math.max(QUOTA_MB_MIN, Math.floor(memMb / 2))} } # MiB for each user
    waiter: {} # no quota

scheduler-config:
  process:
    user-pids-max: ${Math.min(PIDS.max, Math.max(PIDS.min, memMb))}
    data-directory-bytes-max: ${Math.max(MIB, Math.floor(diskBytes / 2))}
`
}
