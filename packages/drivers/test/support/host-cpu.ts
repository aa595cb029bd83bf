import type { HostCpu } from '../../src/process/cpu/host-cpu.ts'

/** A host on which this many cores are free, whatever runs on the machine of the test. */
export function freeCores(cores: number): HostCpu {
  return { cores, readIdleMs: () => null }
}
