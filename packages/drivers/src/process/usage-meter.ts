import { KIB } from '@waiter/base'
import type { CgroupMemory } from './cgroup.ts'
import { readCpuWaitMs } from './cpu/cpu-activity.ts'
import { readKernelFile } from './kernel-file.ts'
import { sumOwnBytes } from './memory-use.ts'
import { type ProcessStat, readStat } from './process-table.ts'

const MS_PER_TICK = 10
/** The share that processes have in common is measured again when their memory has changed by this fraction. */
const SHARED_AGAIN_PART = 0.1
/** The lines of `/proc/PID/status` that count towards `mem`. Mapped files are cache, so they do not count. */
const OWN_KIB = /^(?:RssAnon|RssShmem|VmSwap):\s+(\d+) kB$/gm
const RESIDENT_KIB = /^VmHWM:\s+(\d+) kB\nVmRSS:\s+(\d+) kB$/m

/** The use of one instance at one moment. */
export interface UsageReading {
  readonly memBytes: number
  /** The most memory since the instance started. */
  readonly peakBytes: number
  /** The CPU time since the instance started. */
  readonly cpuMs: number
  /** The time that its threads have waited for a core since then. Absent if that cannot be measured. */
  readonly cpuWaitMs?: number
}

/** A reading, a promise if it takes time, or null if the workload cannot be measured. */
export type PendingReading = UsageReading | null | Promise<UsageReading | null>

/**
 * Measures the memory and CPU time of one instance's processes. Memory is the figure that `mem` limits: the charge of
 * the cgroup without its cache of files, or else the processes' share of anonymous and shared pages. The kernel's
 * high-water marks give the peaks between two readings.
 */
export class UsageMeter {
  readonly #readCgroup: () => CgroupMemory | null
  #last: UsageReading | null = null
  #ticks = 0
  #processes = 0
  /** The sum of the waits for a core over the threads of the last reading, and over all threads so far. */
  #waitMs = { living: 0, total: 0 }
  #kernelPeakBytes = 0
  /** The bytes that several processes had in common, and the sum of their own figures at that time. */
  #shared = { bytes: 0, ofBytes: 0 }

  constructor(readCgroup: () => CgroupMemory | null) {
    this.#readCgroup = readCgroup
  }

  read(processes: readonly ProcessStat[]): PendingReading {
    let ticks = 0
    for (const { cpuTicks, childTicks } of processes) ticks += cpuTicks + childTicks
    // An instance that has not run cannot have grown.
    if (this.#last !== null && ticks === this.#ticks && processes.length === this.#processes) return this.#last
    // The sum falls when an orphan exits and takes its time with it.
    const cpuMs = (this.#last?.cpuMs ?? 0) + Math.max(0, ticks - this.#ticks) * MS_PER_TICK
    this.#ticks = ticks
    this.#processes = processes.length
    const living = readCpuWaitMs(processes)
    this.#waitMs = { living, total: this.#waitMs.total + Math.max(0, living - this.#waitMs.living) }
    const { ownBytes, fallBytes } = readStatuses(processes)
    const cgroup = this.#readCgroup()
    if (cgroup !== null) {
      const peakBytes = this.#takeKernelPeak(cgroup)
      // The cgroup outlasts the processes, so it still tells the peak of an instance that has exited.
      const memBytes = processes.length > 0 ? cgroup.usedBytes - cgroup.cacheBytes : (this.#last?.memBytes ?? peakBytes)
      if (memBytes <= 0) return this.#last
      const byProcesses = Math.min(memBytes + fallBytes, cgroup.peakBytes ?? Number.POSITIVE_INFINITY)
      return this.#note(memBytes, Math.max(peakBytes, byProcesses), cpuMs)
    }
    if (processes.length === 0) return this.#last
    const note = (memBytes: number): UsageReading => this.#note(memBytes, memBytes + fallBytes, cpuMs)
    if (processes.length === 1) return note(ownBytes)
    const { bytes, ofBytes } = this.#shared
    if (Math.abs(ownBytes - ofBytes) <= ofBytes * SHARED_AGAIN_PART) return note(Math.max(0, ownBytes - bytes))
    return sumOwnBytes(processes).then(exactBytes => {
      this.#shared = { bytes: ownBytes - exactBytes, ofBytes: ownBytes }
      return note(exactBytes)
    })
  }

  /** The kernel's peak includes the cache, whose size is known only for the present. So each peak is used once. */
  #takeKernelPeak({ peakBytes = 0, cacheBytes }: CgroupMemory): number {
    if (peakBytes <= this.#kernelPeakBytes) return 0
    this.#kernelPeakBytes = peakBytes
    return peakBytes - cacheBytes
  }

  #note(memBytes: number, peakBytes: number, cpuMs: number): UsageReading {
    this.#last = {
      memBytes,
      peakBytes: Math.max(memBytes, peakBytes, this.#last?.peakBytes ?? 0),
      cpuMs: Math.max(cpuMs, this.#last?.cpuMs ?? 0),
      cpuWaitMs: this.#waitMs.total,
    }
    return this.#last
  }
}

/** Reads the processes that still run. */
export function readLiveProcesses(pids: Iterable<number>): readonly ProcessStat[] {
  return Array.from(pids, readStat).filter((stat): stat is ProcessStat => stat !== null && !stat.isZombie)
}

/** Returns the sum of the processes' own memory, and the most by which one of them has fallen from its peak. */
function readStatuses(processes: readonly ProcessStat[]): { readonly ownBytes: number; readonly fallBytes: number } {
  let ownKib = 0
  let fallKib = 0
  for (const { pid } of processes) {
    const status = readKernelFile(`/proc/${pid}/status`)
    for (const [, kib] of status.matchAll(OWN_KIB)) ownKib += Number(kib)
    const [, peakKib = 0, residentKib = 0] = RESIDENT_KIB.exec(status) ?? []
    fallKib = Math.max(fallKib, Number(peakKib) - Number(residentKib))
  }
  return { ownBytes: ownKib * KIB, fallBytes: fallKib * KIB }
}
