import { MIB } from '@waiter/base'
import type { InstanceRecord } from '@waiter/schedulers'
import type { Ending as PlatformEnding } from '@waiter/schedulers/driver'
import type { StartFindings } from '@waiter/services'
import type { WrittenPlace } from '@waiter/services/data'
import type { CpuActivity } from './cpu/cpu-activity.ts'
import type { PortGuard } from './port-guard.ts'
import type { Exit } from './spawn/spawn-shell.ts'
import type { StoredInstance } from './state-files.ts'
import type { PendingReading } from './usage-meter.ts'

/** How an instance ends. */
export interface Ending extends Pick<PlatformEnding, 'state' | 'message' | 'endCause' | 'flags'> {
  /** The known causes of a failed or slow start. */
  readonly findings?: StartFindings
}

/** The exit of a workload. `ending` is set if the workload knows more than the exit code says. */
export interface WorkloadExit extends Exit {
  readonly ending?: Ending | undefined
}

export interface WorkloadObserver {
  /** Called when health checks can begin. `isAdopted` is true if an earlier Waiter started the workload. */
  onRunning(isAdopted: boolean): void
  /** Called at most once, when the main process has exited and its output is in the instance's directory. */
  onExit(exit: WorkloadExit): void
}

/** The addresses at which health checks try an instance, in order of preference. */
export interface ProbedHosts {
  readonly service: readonly string[]
  /** The addresses of a health endpoint that has a port of its own. */
  readonly page: readonly string[]
  /** Whether a proxy accepts connections there although the instance may not listen yet. */
  readonly isProxied?: () => boolean
}

/**
 * The processes or the container of one instance. `Instance` has everything that both have in common: health checks,
 * the record and its file, and the reasons for an end.
 */
export interface Workload {
  /** The fields of the state file by which the next Waiter finds the workload. */
  readonly stored: Pick<StoredInstance, 'pid' | 'startTicks' | 'cgroup' | 'container'>
  /** Present if the workload has a fixed port on the host. */
  readonly portGuard?: PortGuard | undefined
  /** Starts the workload unless it runs already, and reports on it from then on. */
  watch(observer: WorkloadObserver): void
  listProbedHosts(record: InstanceRecord): ProbedHosts
  /** Finds out why the workload does not answer on its ports. */
  inspect(record: InstanceRecord): Promise<StartFindings>
  /** Lists the files that a container has written, also after its stop. A process has none but those on the host. */
  listWritten?(): Promise<readonly WrittenPlace[]>
  /** Whether processes still run although the main one has exited. */
  hasSurvivors(): Promise<boolean>
  /** Whether a process listens on the port that has left the session of the main one, or has outlived it. */
  listensApart?(port: number): Promise<boolean>
  /** Returns the memory that the workload uses at present, or null if that cannot be measured. */
  readMemoryBytes(): Promise<number | null>
  /** Returns the CPU time that the workload has used so far, or null if that cannot be measured. */
  readCpuMs(): Promise<number | null>
  /** Returns what the workload asks of the CPU, or null if that cannot be measured. */
  readActivity(): Promise<CpuActivity | null>
  /**
   * Gives the workload this fraction (1 / `divisor`) of its service's CPU weight. Resolves with false if that should be
   * tried again. Absent if the cgroup of the service divides the weight.
   *
   * @param crowd grows with the number of services on the host. It further divides a weight that competes with Waiter's.
   */
  readonly shareCpu?: ((divisor: number, crowd: number) => Promise<boolean>) | undefined
  /** Measures memory, its peak and CPU time at once. This is cheap enough to do for all instances. */
  readUsage(): PendingReading
  /**
   * Sends SIGTERM, and SIGKILL after `graceMs`, which it reports by `onForce`. Resolves with true when nothing runs any
   * more, or with false if the next scheduler must continue.
   */
  stop(graceMs: number, onForce: () => void): Promise<boolean>
  /** Frees the ports, and whatever else the stopped workload has held. */
  release(record: InstanceRecord): Promise<void> | undefined
  /** Stops watching, and leaves the workload running. */
  detach(): void
}

export function describeOveruse(usedBytes: number, limitMb: number): Ending {
  const memory = { usedMb: Math.ceil(usedBytes / MIB), limitMb }
  return {
    state: 'failed',
    message: 'Exceeded allocated memory usage',
    flags: ['memory-limit-exceeded'],
    findings: { memory },
  }
}
