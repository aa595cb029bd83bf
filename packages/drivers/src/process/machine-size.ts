import { availableParallelism, totalmem } from 'node:os'
import { dirname, join } from 'node:path'
import { MIB } from '@waiter/base'
import type { HostCapacity } from '@waiter/schedulers'
import { type CgroupFacts, locateCgroup, readCgroupFacts } from './cgroup-place.ts'

/** The resources that this process may use. In a container they are less than the machine has. */
export function readMachineSize(facts: CgroupFacts = readCgroupFacts()): HostCapacity {
  return {
    cpus: Math.min(availableParallelism(), ...findCpuLimits(facts)),
    memMb: Math.min(totalmem(), ...findMemoryLimits(facts)) / MIB,
  }
}

/**
 * Returns the memory limits of this process's cgroup and its ancestors. Node checks only its own cgroup, but a systemd
 * service with `DelegateSubgroup=` has its limits on the parent.
 */
export function findMemoryLimits(facts: CgroupFacts): number[] {
  const v1 = /^hierarchical_memory_limit (\d+)$/m.exec(facts.read(`${locateCgroup(facts, 'memory')}/memory.stat`) ?? '')
  const v2 = readUpwards(facts, locateCgroup(facts), 'memory.max').map(([text]) => text)
  return [v1?.[1], ...v2].map(Number).filter(Number.isFinite)
}

/** Returns the CPU limits in cores, which may be fractional. */
export function findCpuLimits(facts: CgroupFacts): number[] {
  const v1 = readUpwards(facts, locateCgroup(facts, 'cpu'), 'cpu.cfs_quota_us', 'cpu.cfs_period_us')
  const v2 = readUpwards(facts, locateCgroup(facts), 'cpu.max').map(([text = '']) => text.split(' '))
  return [...v1, ...v2].map(([quota, period]) => Number(quota) / Number(period)).filter(cores => cores > 0)
}

/** Reads these files in a cgroup and all its ancestors. Each has only the files of its enabled controllers. */
function readUpwards(facts: CgroupFacts, folder: string | undefined, ...names: readonly string[]): string[][] {
  if (folder === undefined || folder === dirname(folder)) return []
  const texts = names.flatMap(name => facts.read(join(folder, name))?.trim() ?? [])
  const above = readUpwards(facts, dirname(folder), ...names)
  return texts.length < names.length ? above : [texts, ...above]
}
