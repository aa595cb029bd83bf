import { freemem, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { MIB } from '@waiter/base'
import { type CgroupFacts, locateCgroup } from './cgroup-place.ts'

/** The memory of this machine, or of the cgroup that Waiter runs in if that has less left. */
export interface HostMemory {
  readonly totalMb: number
  /** The memory that is free, or that Linux can free by dropping its cache. */
  readonly availableMb: number
  /** The share of the last ten seconds in which a process waited for memory. It is 0 if Linux does not report it. */
  readonly stalledShare: number
}

interface MachineBytes {
  readonly total: number
  readonly available: number
}

/** The files of a cgroup's limit and use, and the entry of `memory.stat` with the cache that Linux drops first. */
const V1 = { limit: 'memory.limit_in_bytes', use: 'memory.usage_in_bytes', cache: /^total_inactive_file (\d+)$/m }
const V2 = { limit: 'memory.max', use: 'memory.current', cache: /^inactive_file (\d+)$/m }

export function readHostMemory(
  facts: CgroupFacts,
  machine: MachineBytes = { total: totalmem(), available: freemem() },
): HostMemory {
  let { total, available } = machine
  const v1 = locateCgroup(facts, 'memory')
  const files = v1 === undefined ? V2 : V1
  for (let at = v1 ?? locateCgroup(facts); at !== undefined && at !== dirname(at); at = dirname(at)) {
    const limit = Number(facts.read(join(at, files.limit)))
    if (!(limit < machine.total)) continue
    const cache = Number(files.cache.exec(facts.read(join(at, 'memory.stat')) ?? '')?.[1] ?? 0)
    total = Math.min(total, limit)
    available = Math.min(available, limit - Number(facts.read(join(at, files.use)) ?? 0) + cache)
  }
  const stalledPercent = Number(/^some avg10=([\d.]+)/m.exec(facts.read('/proc/pressure/memory') ?? '')?.[1] ?? 0)
  return { totalMb: total / MIB, availableMb: available / MIB, stalledShare: stalledPercent / 100 }
}
