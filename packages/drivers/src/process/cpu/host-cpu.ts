import type { CgroupFacts } from '../cgroup-place.ts'
import { readMachineSize } from '../machine-size.ts'

const MS_PER_TICK = 10

/** The processors on which this host's instances run. */
export interface HostCpu {
  /** The number of cores that CPU affinity and the quota of a cgroup allow. */
  readonly cores: number
  /** Returns the time that the allowed cores together have been idle, or null if Linux does not say. */
  readIdleMs(): number | null
}

export function findHostCpu(facts: CgroupFacts): HostCpu {
  const allowed = /^Cpus_allowed_list:\s*(\S+)$/m.exec(facts.read('/proc/self/status') ?? '')?.[1] ?? ''
  const ranges = allowed.split(',').map(range => range.split('-').map(Number))
  const isAllowed = (cpu: number): boolean => ranges.some(([first = 0, last = first]) => cpu >= first && cpu <= last)
  return {
    cores: readMachineSize(facts).cpus,
    readIdleMs: () => {
      let ticks = 0
      const lines = (facts.read('/proc/stat') ?? '').matchAll(/^cpu(\d+) \d+ \d+ \d+ (\d+) (\d+)/gm)
      for (const [, cpu, idle, ioWait] of lines) if (isAllowed(Number(cpu))) ticks += Number(idle) + Number(ioWait)
      return ticks > 0 ? ticks * MS_PER_TICK : null
    },
  }
}
