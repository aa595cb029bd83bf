import { readFileSync } from 'node:fs'
import { type Clock, type Millis, NS_PER_MS } from '@waiter/base'
import { listCgroupPids, readCgroupMemory } from '../../process/cgroup.ts'
import { type CgroupPlace, locateCgroup, readCgroupFacts } from '../../process/cgroup-place.ts'
import { type CpuActivity, readCpuActivity } from '../../process/cpu/cpu-activity.ts'
import { type PendingReading, readLiveProcesses, UsageMeter, type UsageReading } from '../../process/usage-meter.ts'

/** The engine is asked about a container at most this often, because that costs a hundred times more than its cgroup. */
const ASK_AGAIN_MS = 5_000

/** The parts of the engine's `stats` that Waiter reads. */
export interface ContainerStats {
  readonly cpu_stats?: { readonly cpu_usage?: { readonly total_usage?: number } }
  readonly memory_stats?: { readonly usage?: number; readonly stats?: Readonly<Record<string, number>> }
}

export interface ContainerUsageOptions {
  readonly clock: Clock
  /** Returns the container's id and the pid of its first process, or undefined if the engine does not tell them. */
  identify(): Promise<{ readonly id: string; readonly pid: number } | undefined>
  readStats(): Promise<ContainerStats | undefined>
}

/**
 * Measures a container through its cgroup, like the processes of any instance. If Waiter cannot see the cgroup, as when
 * it runs in a container itself, it asks the engine, and then the peak is only the highest reading.
 */
export class ContainerUsage {
  readonly #options: ContainerUsageOptions
  #read: (() => PendingReading) | undefined
  #place: CgroupPlace | null = null
  #askedAtMs: Millis = Number.NEGATIVE_INFINITY
  #peakBytes = 0

  constructor(options: ContainerUsageOptions) {
    this.#options = options
  }

  read(): PendingReading {
    return this.#read === undefined ? this.#readFirst() : this.#read()
  }

  /** The engine does not say whether a container waits for a core. */
  async readActivity(): Promise<CpuActivity | null> {
    if (this.#read === undefined) await this.#locate()
    if (this.#place !== null) return readCpuActivity(readLiveProcesses(listCgroupPids(this.#place.folder)))
    const cpuMs = cpuMsOf(await this.#options.readStats())
    return cpuMs === null ? null : { cpuMs, isRunnable: false }
  }

  async #readFirst(): Promise<UsageReading | null> {
    await this.#locate()
    return (await this.#read?.()) ?? null
  }

  async #locate(): Promise<void> {
    const container = await this.#options.identify()
    if (container === undefined || container.pid === 0) return
    const place = findContainerCgroup(container.pid, container.id)
    this.#place = place
    if (place === null) this.#read ??= () => this.#askEngine()
    else {
      const meter = new UsageMeter(() => readCgroupMemory(place.folder, place.version))
      this.#read ??= () => meter.read(readLiveProcesses(listCgroupPids(place.folder)))
    }
  }

  async #askEngine(): Promise<UsageReading | null> {
    const nowMs = this.#options.clock.nowMs()
    if (nowMs < this.#askedAtMs + ASK_AGAIN_MS) return null
    this.#askedAtMs = nowMs
    const answer = await this.#options.readStats()
    const { usage = 0, stats = {} } = answer?.memory_stats ?? {}
    const cpuMs = cpuMsOf(answer)
    if (usage === 0 || cpuMs === null) return null
    const cached = (kind: string): number => stats[`total_${kind}`] ?? stats[kind] ?? 0
    const memBytes = Math.max(0, usage - cached('inactive_file') - cached('active_file'))
    this.#peakBytes = Math.max(this.#peakBytes, memBytes)
    return { memBytes, peakBytes: this.#peakBytes, cpuMs }
  }
}

export function cpuMsOf(stats: ContainerStats | undefined): number | null {
  const usedNs = stats?.cpu_stats?.cpu_usage?.total_usage
  return usedNs ? usedNs / NS_PER_MS : null
}

/** The engine may count pids in another namespace, so only a cgroup that has the container's id in its path counts. */
function findContainerCgroup(pid: number, containerId: string): CgroupPlace | null {
  try {
    const facts = { ...readCgroupFacts(), membership: readFileSync(`/proc/${pid}/cgroup`, 'utf8') }
    const v1 = locateCgroup(facts, 'memory')
    const folder = v1 ?? locateCgroup(facts)
    const version = v1 === undefined ? 2 : 1
    return folder?.includes(containerId) && readCgroupMemory(folder, version) !== null ? { folder, version } : null
  } catch {
    return null
  }
}
