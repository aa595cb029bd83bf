import { chownSync, existsSync, mkdirSync } from 'node:fs'
import { withReserve } from '@waiter/base/node'
import { type InstanceRecord, schedulerError } from '@waiter/schedulers'
import { createRecord } from '@waiter/schedulers/driver'
import { isBypassService, type ServiceDefinition } from '@waiter/services'
import { openRelay } from '../links/host-relay.ts'
import type { UserIdentity } from './accounts.ts'
import type { Cgroup } from './cgroup.ts'
import { endLaunch } from './end-orphans.ts'
import { reservePorts } from './fixed-port.ts'
import { Instance, type InstanceContext } from './instance.ts'
import type { ShellStart } from './instance-shell.ts'
import { computeEnvironment, type InstanceAllocation, type ResolvedProcessOptions } from './process-options.ts'
import { ProcessWorkload } from './process-workload.ts'
import type { Child } from './spawn/spawn-shell.ts'
import type { StartAdditions } from './start-steps.ts'

/**
 * The number of loopback addresses over which instances are spread. Each address looks like a separate host, so that
 * rules which require failures on several hosts also work on a single machine.
 */
const LOOPBACK_HOSTS = 10
/** The range of the random suffix of an instance id. The suffix keeps ids created in the same millisecond unique. */
const ID_CHANCE = 36 ** 6

/** The inputs of a launch. */
export interface Launch {
  readonly context: InstanceContext
  readonly options: ResolvedProcessOptions
  readonly definition: ServiceDefinition
  readonly streak: number
  readonly additions: StartAdditions
  /**
   * Whether the instance is still needed. It is checked before and after the spawn, because the service may be scaled
   * down, or another scheduler may take over, at any time.
   */
  isStillWanted(): boolean
}

/**
 * Starts one process. It reserves ports, creates the directory, saves the intent, spawns, and saves the pid, in this
 * order, so that a crash never leaves an untraceable process. Returns null if the instance is no longer wanted.
 *
 * @throws WaiterError `WTR_NO_FREE_PORT`, `WTR_PORT_TAKEN`, `WTR_NO_ACCOUNT` or `WTR_START_FAILED`; no process is left running
 */
export async function launchInstance(launch: Launch): Promise<Instance | null> {
  const { context, options, definition } = launch
  const identity = await options.findIdentity(definition.effective['run-as-user'])
  const ports = await reservePorts(context.ports, definition)
  let instance: Instance | null = null
  try {
    if (context.portFilter !== null && !isBypassService(definition.effective))
      await context.portFilter.close(ports, identity?.uid ?? 0)
    // Spawning blocks this thread for milliseconds. In a burst of starts, probes and signals run between the spawns, so
    // that the earliest requests are answered first.
    await context.launchTurns.next()
    if (launch.isStillWanted()) instance = await launchAt(launch, allocate(launch, ports), identity)
    return instance
  } finally {
    if (instance === null) {
      context.portFilter?.release(ports)
      context.ports.releaseUnused(ports)
    }
  }
}

async function launchAt(
  launch: Launch,
  allocation: InstanceAllocation,
  identity: UserIdentity | null,
): Promise<Instance | null> {
  const { context, options, definition } = launch
  let instance: Instance | null = null
  try {
    instance = await spawnInstance(launch, allocation, identity)
    return instance
  } catch (cause) {
    throw schedulerError(
      'WTR_START_FAILED',
      `Could not start an instance of ${definition.id}: ${(cause as NodeJS.ErrnoException).code ?? 'unexpected error'}. ` +
        (existsSync(options.shell)
          ? 'Look at free space, rights and process limits of this machine.'
          : `Install Bash: ${options.shell} is missing.`),
      cause,
    )
  } finally {
    if (instance === null) context.files.removeInstance(definition.id, allocation.instanceId)
  }
}

/** Chooses the id and the directory of an instance. */
export function allocate(launch: Launch, ports: readonly number[]): InstanceAllocation {
  const { context, options, definition } = launch
  const { prng, clock } = options
  const unique = `${Math.floor(clock.nowMs()).toString(36)}-${prng.below(ID_CHANCE).toString(36).padStart(6, '0')}`
  const instanceId = `${definition.id}.${unique}`
  const directory = context.files.sandboxes.find(definition.id, instanceId)
  if (existsSync(directory)) return allocate(launch, ports) // an instance of another service, by chance
  return {
    instanceId,
    host: options.network?.advertise ?? `127.0.0.${1 + prng.below(LOOPBACK_HOSTS)}`,
    ports,
    directory,
    password: options.passwordFor(definition.id),
  }
}

async function spawnInstance(
  launch: Launch,
  allocation: InstanceAllocation,
  identity: UserIdentity | null,
): Promise<Instance | null> {
  const { context, definition, streak } = launch
  withReserve('half', () => mkdirSync(allocation.directory, { mode: 0o700 })) // fails if it exists: an id is never used twice
  if (identity !== null) chownSync(allocation.directory, identity.uid, identity.gid)
  const before = createLaunchRecord(launch, allocation)
  const serviceCgroups = provideServiceCgroups(launch, identity)
  const cgroup = createCgroup(launch, allocation, identity, serviceCgroups[0])
  const place = cgroup === null ? {} : { cgroup: cgroup.path }
  const stored = { bootId: context.bootId, definition, hasEnded: false, ...place }
  context.files.writeInstance({ ...stored, pid: null, startTicks: null, record: before })
  const spawnedAtMs = launch.options.clock.wallMs()
  const child = await startShell(launch, allocation, { identity, cgroup, serviceCgroups })
  if (child === null) return null
  const { pid, startTicks } = child
  const record: InstanceRecord = {
    ...before,
    extra: { ...before.extra, 'shell-scheduler/pid': pid, 'spawned-at-ms': spawnedAtMs },
  }
  const sandbox = allocation.directory
  const workload = new ProcessWorkload(context, { pid, startTicks, sandbox, child, cgroup, definition })
  const { findChangedData } = launch.additions
  const instance = new Instance(context, { definition, record, sandbox, workload, streak, findChangedData })
  try {
    context.files.writeInstance({ ...stored, pid, startTicks, record })
  } catch (cause) {
    // Continue anyway. The launch intent is on disk, so after a restart Waiter finds the process by its environment.
    context.log.error(
      { instanceId: allocation.instanceId, cause: String(cause) },
      'cannot write the state file of an instance',
    )
  }
  return instance
}

/**
 * Starts the instance's shell. Returns null if the instance is no longer wanted. On null or an error, no process is
 * left running.
 */
async function startShell(
  launch: Launch,
  allocation: InstanceAllocation,
  placing: Pick<ShellStart, 'identity' | 'cgroup' | 'serviceCgroups'>,
): Promise<Child | null> {
  const { cgroup } = placing
  const { context, options, definition } = launch
  const { directory } = allocation
  const tree = { pid: null, startTicks: null, sandbox: directory, cgroup, known: new Set<string>() }
  const { environment: added, workingDirectory = directory, mount, notice } = launch.additions
  const relay = launch.additions.relay && (await openRelay(launch.additions.relay))
  const environment = computeEnvironment(options, definition, allocation, { ...added, ...relay?.environment })
  const child = await context.shell
    .start({ command: definition.effective.cmd, directory, workingDirectory, mount, notice, environment, ...placing })
    .catch(async cause => {
      relay?.cancel()
      await endLaunch(context, tree)
      throw cause
    })
  relay?.serve({ pid: child.pid, uid: placing.identity?.uid ?? process.getuid!() })
  if (launch.isStillWanted()) return child
  await endLaunch(context, { ...tree, pid: child.pid, startTicks: child.startTicks })
  return null
}

function provideServiceCgroups({ context, definition }: Launch, identity: UserIdentity | null): readonly string[] {
  const user = definition.effective['run-as-user']
  try {
    return context.cgroups?.services?.provide({ name: definition.id, user, identity }) ?? []
  } catch (cause) {
    context.log.warn({ serviceId: definition.id, cause: String(cause) }, 'cannot create a cgroup for a service')
    return []
  }
}

/** Returns null if no cgroup can be created. The instance's processes are then tracked through `/proc` only. */
function createCgroup(
  { context, definition }: Launch,
  allocation: InstanceAllocation,
  identity: UserIdentity | null,
  serviceCgroup: string | undefined,
): Cgroup | null {
  const name = allocation.instanceId.slice(definition.id.length + 1)
  try {
    return context.cgroups?.create(name, definition.effective.mem, identity, serviceCgroup) ?? null
  } catch (cause) {
    context.log.warn(
      { instanceId: allocation.instanceId, cause: String(cause) },
      'cannot create a cgroup for an instance',
    )
    return null
  }
}

export function createLaunchRecord(launch: Launch, allocation: InstanceAllocation): InstanceRecord {
  const [port = 0, ...extraPorts] = allocation.ports
  return createRecord({
    serviceId: launch.definition.id,
    instanceId: allocation.instanceId,
    host: allocation.host,
    port,
    extraPorts,
    startedAtMs: launch.options.clock.wallMs(),
    logDirectory: allocation.directory,
    extra: { ...launch.additions.extra, 'shell-scheduler/working-directory': allocation.directory },
  })
}
