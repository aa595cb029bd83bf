import { MIB } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { ServiceDefinition, StartFindings } from '@waiter/services'
import { type Cgroup, readCgroupMemory } from './cgroup.ts'
import { removeWhenEmpty } from './cgroups.ts'
import { type CpuActivity, readCpuActivity } from './cpu/cpu-activity.ts'
import { Niceness } from './cpu/niceness.ts'
import { type FixedPort, fixedPortOf, releasePorts } from './fixed-port.ts'
import { inspectStart } from './inspect-start.ts'
import type { InstanceContext } from './instance.ts'
import { findListeningPorts } from './listening-ports.ts'
import { MemoryUse, sumOwnBytes } from './memory-use.ts'
import { PortGuard } from './port-guard.ts'
import { hasProcess, type ProcessEntry, type ProcessStat } from './process-table.ts'
import { type ProcessTree, processKey } from './process-tree.ts'
import type { Child, Exit } from './spawn/spawn-shell.ts'
import { stopTree } from './stop-tree.ts'
import { type PendingReading, readLiveProcesses, UsageMeter } from './usage-meter.ts'
import { describeOveruse, type ProbedHosts, type Workload, type WorkloadObserver } from './workload.ts'

const MS_PER_TICK = 10
const LOOPBACK = ['127.0.0.1', '::1']

/** The main process of an instance, and where its other processes are found. */
export interface ProcessSetup {
  readonly pid: number
  readonly startTicks: number
  readonly sandbox: string
  /** Null if an earlier Waiter started the process. */
  readonly child: Child | null
  readonly cgroup: Cgroup | null
  /** Gives the memory limit and the fixed port of the instance. */
  readonly definition: ServiceDefinition
}

/** The processes of one instance. */
export class ProcessWorkload implements Workload {
  readonly tree: ProcessTree
  readonly memory: MemoryUse
  readonly stored: Workload['stored'] & { readonly pid: number }
  readonly shareCpu: Workload['shareCpu']
  readonly portGuard: PortGuard | undefined
  readonly #fixed: FixedPort | undefined
  readonly #context: InstanceContext
  readonly #memMb: number
  readonly #meter: UsageMeter
  readonly #exited = Promise.withResolvers<void>()
  /**
   * Null if Waiter gets no exit event for the process, because an earlier Waiter started it, or because the helper
   * process that spawned it (the fork server) has exited.
   */
  #child: Child | null
  #observer: WorkloadObserver | undefined
  #hasExited = false

  constructor(context: InstanceContext, { pid, startTicks, sandbox, child, cgroup, definition }: ProcessSetup) {
    const fixed = fixedPortOf(definition)
    this.#context = context
    this.#child = child
    this.#memMb = definition.effective.mem
    this.tree = { pid, startTicks, sandbox, cgroup, known: new Set() }
    this.#fixed = fixed
    const listPids = async () => (await context.members.of(this.tree)).map(member => member.pid)
    this.portGuard = fixed && new PortGuard({ port: fixed.port, clock: context.clock, listPids })
    this.memory = new MemoryUse(cgroup)
    this.#meter = new UsageMeter(() => cgroup && readCgroupMemory(cgroup.path, cgroup.version))
    this.stored = { pid, startTicks, ...(cgroup === null ? {} : { cgroup: cgroup.path }) }
    if (cgroup !== null && context.cgroups?.services) return
    const niceness = new Niceness()
    this.shareCpu = async (divisor, crowd) => niceness.set(await this.#listProcesses(), divisor, crowd)
  }

  watch(observer: WorkloadObserver): void {
    this.#observer = observer
    void this.#child?.exited.then(exit => {
      if (exit === null) this.#child = null
      else this.#onExit(exit)
    })
    observer.onRunning(this.#child === null)
  }

  /** An address that only this machine can reach would be useless to routers on other hosts. */
  listProbedHosts({ host, healthyAtMs }: InstanceRecord): ProbedHosts {
    const { advertise } = this.#context
    // A health endpoint on a separate port only needs to be reachable from this machine.
    const page = [...new Set([advertise ?? host, ...LOOPBACK])]
    if (advertise !== undefined) return { service: [advertise], page }
    return { service: healthyAtMs === null ? page : [host], page }
  }

  async inspect({ port, extraPorts }: InstanceRecord): Promise<StartFindings> {
    const listened = findListeningPorts((await this.#context.members.of(this.tree)).map(({ pid }) => pid))
    return inspectStart({ listened, sandbox: this.tree.sandbox, ports: [port, ...extraPorts] })
  }

  async hasSurvivors(): Promise<boolean> {
    return (await this.#context.members.of(this.tree).catch(() => [])).length > 0
  }

  async listensApart(port: number): Promise<boolean> {
    const members = await this.#context.members.of(this.tree).catch(() => [])
    const main = members.find(({ pid }) => pid === this.stored.pid)
    const apart = members.filter(({ session }) => session !== main?.session)
    return findListeningPorts(apart.map(({ pid }) => pid)).includes(port)
  }

  async readMemoryBytes(): Promise<number> {
    return await sumOwnBytes(await this.#context.members.of(this.tree))
  }

  async readCpuMs(): Promise<number> {
    return (await this.#context.members.of(this.tree)).reduce((sum, { cpuTicks }) => sum + cpuTicks * MS_PER_TICK, 0)
  }

  async readActivity(): Promise<CpuActivity> {
    return readCpuActivity(await this.#listProcesses())
  }

  /** The main process is not in its cgroup during its first moments. */
  async #listProcesses(): Promise<readonly ProcessStat[]> {
    const pids = this.tree.cgroup?.listPids() ?? []
    return pids.length > 0 ? readLiveProcesses(pids) : await this.#context.members.of(this.tree)
  }

  /** Finds the processes in the cheapest way: the last check of `mem` knows them, or else the cgroup, or else a scan. */
  readUsage(): PendingReading {
    const { cgroup, known } = this.tree
    const knownPids = Array.from(known, key => Number.parseInt(key, 10))
    const found = readLiveProcesses(knownPids).filter(stat => known.has(processKey(stat)))
    const processes = found.length > 0 ? found : readLiveProcesses(cgroup?.listPids() ?? [])
    if (processes.length > 0 || this.#hasExited) return this.#meter.read(processes)
    return this.#context.members.of(this.tree).then(entries => this.#meter.read(entries))
  }

  /** Detects the exit of an adopted process, which has no exit event, by checking whether its pid still exists. */
  checkGone(): void {
    if (this.needsPolling && !hasProcess(this.stored.pid)) this.#onExit({ code: null, signal: null })
  }

  /** Whether the process is thought to run, and its exit would cause no event. */
  get needsPolling(): boolean {
    return this.#child === null && !this.#hasExited
  }

  /** Detects an exit that left a zombie, or whose pid was reused. `entry` is the process that has the pid at present. */
  checkAlive(entry: ProcessEntry | undefined): void {
    if (!this.needsPolling) return
    const isAlive = entry !== undefined && entry.startTicks === this.stored.startTicks && !entry.isZombie
    if (!isAlive) this.#onExit({ code: null, signal: null })
  }

  async stop(graceMs: number, onForce: () => void): Promise<boolean> {
    const { members, clock, log } = this.#context
    const exited = this.#exited.promise
    const isClosed = (): boolean => this.#context.isClosed()
    const dependencies = { findMembers: members.of, clock, log, exited, isClosed, onForce }
    const isStopped = await stopTree(this.tree, graceMs, dependencies)
    // The process is dead, but a child's exit code only arrives with its exit event.
    if (isStopped && this.#child !== null) await exited
    return isStopped
  }

  release(record: InstanceRecord): Promise<void> | undefined {
    const { ports, portFilter, log } = this.#context
    portFilter?.release([record.port, ...record.extraPorts])
    releasePorts(ports, record, this.#fixed)
    return this.tree.cgroup == null ? undefined : removeWhenEmpty(this.tree.cgroup, log)
  }

  detach(): void {
    this.#child?.detach()
  }

  #onExit(exit: Exit): void {
    if (this.#hasExited || this.#context.isClosed()) return
    this.#hasExited = true
    this.#exited.resolve()
    const overuseBytes = this.memory.findKill(this.#memMb * MIB)
    const ending = overuseBytes === null ? undefined : describeOveruse(overuseBytes, this.#memMb)
    this.#observer?.onExit({ ...exit, ending })
  }
}
