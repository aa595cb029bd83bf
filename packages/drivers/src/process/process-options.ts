import { randomInt } from 'node:crypto'
import {
  type Clock,
  createPrng,
  type InstanceId,
  type Logger,
  type Prng,
  type ServiceId,
  silentLogger,
} from '@waiter/base'
import { type Fence, schedulerClock } from '@waiter/schedulers'
import { computeInstanceEnvironment, type ServiceDefinition } from '@waiter/services'
import { type CgroupPlace, findCgroupPlace, readCgroupFacts } from './cgroup-place.ts'
import type { ContainerRuntime } from './container-runtime.ts'
import { findHostCpu, type HostCpu } from './cpu/host-cpu.ts'
import { type HostMemory, readHostMemory } from './host-memory.ts'
import type { InstanceContext } from './instance.ts'
import type { InstanceObserver } from './instance-observer.ts'
import { findShell } from './machine-needs.ts'
import type { OutputSettings } from './output/output-collector.ts'
import type { PortFilterSettings } from './port-filter.ts'
import type { PortRange } from './port-pool.ts'
import type { FindIdentity } from './run-as-user.ts'
import type { StartStep } from './start-steps.ts'
import { selectStarterEnvironment } from './starter-environment.ts'
import { findOpenFilesLimit } from './starter-limits.ts'

/** The values assigned to an instance, from which its environment is computed. */
export interface InstanceAllocation {
  readonly instanceId: InstanceId
  /** The address that clients connect to. */
  readonly host: string
  readonly ports: readonly number[]
  /** The instance's private working directory. */
  readonly directory: string
  /** The password of the user `waiter`, which Waiter sends to the instance (`WAITER_PASSWORD`). */
  readonly password: string
}

/** How other hosts reach the instances on this host. */
export interface InstanceNetwork {
  /** The address that other hosts connect to. Instances must accept connections there. */
  readonly advertise: string
  /** The address that an instance should listen on (`$HOST`). It differs behind NAT, or if a name is advertised. */
  readonly listen: string
}

/** Creates the part of a scheduler that runs containers. It calls `onOutageChange` when the engine goes or returns. */
export type OpenContainers = (
  context: InstanceContext,
  options: ResolvedProcessOptions,
  onOutageChange: () => void,
) => ContainerRuntime

/** The options of the process scheduler. All but `dataDir` have defaults. */
export interface ProcessSchedulerOptions {
  /** The directory for working directories and state files. Only one scheduler may use it at a time. */
  readonly dataDir: string
  /** Name of this scheduler in records and messages. Default `process`. */
  readonly name?: string
  /** The leader's term. A directory that a higher term has used is rejected (`WTR_FENCED`). Default: none. */
  readonly fence?: Fence
  /** How other hosts reach instances. By default they cannot, and instances listen on the loopback interface. */
  readonly network?: InstanceNetwork
  readonly clock?: Clock
  /** The source of randomness for ports, addresses and ids. Default: seeded from the operating system. */
  readonly prng?: Prng
  readonly log?: Logger
  /**
   * Returns an instance's environment. Defaults to `computeInstanceEnvironment` with the cluster name `waiter` and the
   * working directory as HOME. The scheduler adds `PORT0`…, `WAITER_SANDBOX`, `MESOS_SANDBOX` and `MESOS_DIRECTORY`. It
   * also adds HOST (the listen address) and `starterEnvironment`, unless this function sets them.
   */
  readonly environmentFor?: (
    definition: ServiceDefinition,
    allocation: InstanceAllocation,
  ) => Readonly<Record<string, string>>
  /** The variables that instances inherit. Default: the PATH, locale and time zone of the shell that started Waiter. */
  readonly starterEnvironment?: Readonly<Record<string, string>>
  /**
   * The soft limit on open files for instances, or null to inherit this process's. Default: that of the shell that
   * started Waiter.
   */
  readonly openFiles?: number | null
  /**
   * The parent of the instances' cgroups, or null for no cgroups. Default: a place where this process may create them.
   */
  readonly cgroupPlace?: CgroupPlace | null
  /** The limit on the processes and threads of one `run-as-user`. Default: none. */
  readonly userPidsMax?: number | null
  /** Returns the password that the user `waiter` sends to a service. Default: empty. */
  readonly passwordFor?: (id: ServiceId) => string
  /**
   * Maps a service's user to an identity. Null means the identity of this process, which is the default for all users.
   */
  readonly findIdentity?: FindIdentity
  /** Work to do before instances are spawned. Default: none. */
  readonly startSteps?: readonly StartStep[]
  /** Learns of the instances that run, and of their ends. */
  readonly observer?: InstanceObserver | null
  /** Runs services with an `image`. Default: they are refused. */
  readonly openContainers?: OpenContainers | null
  /** Whether services without an `image` may run. Default: they may. */
  readonly allowsCommands?: boolean
  /** The ports that instances may get. Default 10000–10999. */
  readonly portRange?: PortRange
  /** Closes the ports of instances to the network and to other accounts. It needs root. Default: they stay open. */
  readonly portFilter?: PortFilterSettings | null
  /** How long a released port stays unused. Default 120 s. */
  readonly portQuarantineMs?: number
  /** The interval between memory checks. Default 1 s. */
  readonly memoryCheckIntervalMs?: number
  /** Measures the host's memory, which limits standby. Default: that of the machine, or of Waiter's cgroup. */
  readonly readHostMemory?: () => HostMemory
  /** The processors, which limit the unfinished starts. Default: those that this process may use. */
  readonly hostCpu?: HostCpu
  /** Size at which stdout and stderr are rotated. Default 16 MiB. */
  readonly outputBytesMax?: number
  /** How output is archived. Default: it stays in the working directories only. */
  readonly output?: OutputSettings | null
  /** The limit on instances that are being spawned at once. Default 64. */
  readonly startsMax?: number
  /** How long unreferenced working directories, such as those of deleted services, are kept. Default 1 h. */
  readonly deletedDirectoryKeepMs?: number
  /** Default: `/bin/bash`, or the first `bash` of the PATH. */
  readonly shell?: string
}

/** Options with all defaults filled in. */
export type ResolvedProcessOptions = Required<Omit<ProcessSchedulerOptions, 'fence' | 'network'>> &
  Pick<ProcessSchedulerOptions, 'fence' | 'network'>

/** Fills in the defaults. */
export function resolveProcessOptions(options: ProcessSchedulerOptions): ResolvedProcessOptions {
  const cgroupFacts = readCgroupFacts()
  return {
    name: 'process',
    clock: schedulerClock,
    prng: createPrng(randomInt(2 ** 32)),
    log: silentLogger,
    environmentFor: computePlainEnvironment,
    starterEnvironment: selectStarterEnvironment(process.env),
    openFiles: options.openFiles === undefined ? findOpenFilesLimit() : options.openFiles,
    cgroupPlace: findCgroupPlace(cgroupFacts),
    userPidsMax: null,
    readHostMemory: () => readHostMemory(cgroupFacts),
    hostCpu: findHostCpu(cgroupFacts),
    passwordFor: () => '',
    findIdentity: async () => null,
    startSteps: [],
    observer: null,
    openContainers: null,
    allowsCommands: true,
    portRange: { first: 10_000, last: 10_999 },
    portFilter: null,
    portQuarantineMs: 120_000,
    memoryCheckIntervalMs: 1000,
    outputBytesMax: 16 * 1024 * 1024,
    output: null,
    startsMax: 64,
    deletedDirectoryKeepMs: 3_600_000,
    shell: findShell() ?? '/bin/bash',
    ...options,
  }
}

/** Computes the default environment of an instance, using `waiter` as the cluster name. */
function computePlainEnvironment(
  definition: ServiceDefinition,
  allocation: InstanceAllocation,
): Readonly<Record<string, string>> {
  const { ports, directory: home, password } = allocation
  return computeInstanceEnvironment({ definition, clusterName: 'waiter', password, home, ports })
}

/**
 * Computes an instance's environment. The service's variables override inherited ones. Then come those that start
 * steps have `added`, and assigned values override all others.
 */
export function computeEnvironment(
  options: ResolvedProcessOptions,
  definition: ServiceDefinition,
  allocation: InstanceAllocation,
  added: Readonly<Record<string, string>> = {},
): Record<string, string> {
  const ports = Object.fromEntries(allocation.ports.map((port, index) => [`PORT${index}`, String(port)]))
  return {
    ...options.starterEnvironment,
    HOST: options.network?.listen ?? allocation.host,
    ...options.environmentFor(definition, allocation),
    ...added,
    ...ports,
    WAITER_SANDBOX: allocation.directory,
    MESOS_SANDBOX: allocation.directory,
    MESOS_DIRECTORY: allocation.directory,
  }
}
