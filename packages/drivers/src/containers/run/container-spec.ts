import { MIB } from '@waiter/base'
import { carryDottedNames, computeStopGraceMs } from '@waiter/schedulers/driver'
import { containerPortsOf, isFollowed, type ServiceDefinition, type TaskOrder } from '@waiter/services'
import { CONTAINER_DATA_PATH } from '@waiter/services/data'
import type { EngineFacts } from './engine-facts.ts'

export const OWNER_LABEL = 'waiter.owner'
/** Docker refuses a lower memory limit. */
const MEM_MB_MIN = 6
/** The weight of one processor, and the range of weights in Linux. */
const CPU_SHARES = { each: 1024, min: 2, max: 262_144 }
/** The size at which the engine rotates its own copy of the output. Waiter reads that copy as it is written. */
const ENGINE_LOG_SIZE = '16m'

/**
 * How routers reach a container: at a fixed address in a network of Waiter, or at ports of the host. Without a name, the
 * container is in the engine's default network.
 */
export type ContainerNetwork =
  | { readonly kind: 'direct'; readonly name: string; readonly address: string }
  | {
      readonly kind: 'published'
      readonly name?: string | undefined
      readonly address: string
      readonly ports: readonly number[]
    }

/** A directory that Waiter has made for the service. A token cannot choose its place on the host. */
export type HostDirectory = {
  readonly path: string
  /** Absent if any user can write to the directory. */
  readonly uid?: number
  readonly gid?: number
} & ({ readonly kind: 'data' | 'release' } | { readonly kind: 'kept'; readonly target: string })

export interface ContainerSpecInput {
  readonly definition: ServiceDefinition
  readonly instanceId: string
  readonly ownerId: string
  /** The image's id in the engine. */
  readonly image: string
  readonly environment: Readonly<Record<string, string>>
  readonly directories: readonly HostDirectory[]
  readonly network: ContainerNetwork
  readonly facts: EngineFacts
  readonly pidsMax: number
}

type CommonInput = Omit<ContainerSpecInput, 'instanceId' | 'network'>

/** The places of host directories inside a container. A release is where a pod has it. */
const TARGETS = { data: CONTAINER_DATA_PATH, release: '/waiter/release' } as const

/**
 * Creates the body of `POST /containers/create`. `cmd`, `env` and the ports mean what they mean for a pod. Nothing of the
 * token reaches `HostConfig` except numbers and the targets of kept paths.
 */
export function createContainerSpec(input: ContainerSpecInput): object {
  const { definition, network } = input
  const common = renderCommon(input, definition.effective.cmd, { 'waiter.instance': input.instanceId })
  const ports = containerPortsOf(definition).map(port => `${port}/tcp`)
  return {
    ...common,
    ExposedPorts: Object.fromEntries(ports.map(port => [port, {}])),
    HostConfig: {
      ...common.HostConfig,
      LogConfig: { Type: 'json-file', Config: { 'max-size': ENGINE_LOG_SIZE, 'max-file': '2' } },
      ...(network.name !== undefined && { NetworkMode: network.name }),
      ...(network.kind === 'published' && { PortBindings: renderBindings(ports, network.address, network.ports) }),
    },
    ...(network.kind === 'direct' && { NetworkingConfig: renderEndpoint(network.name, network.address) }),
  }
}

/** Creates that body for a task. Its keeper attaches to the streams, so the engine keeps no copy of the output. */
export function createTaskSpec(input: CommonInput, id: string, order: TaskOrder, network?: string): object {
  const { command, client } = order
  // The init process then sends signals to the whole process group, as Waiter does for a process.
  const environment = { ...input.environment, TINI_KILL_PROCESS_GROUP: '1' }
  const common = renderCommon({ ...input, environment }, command, { 'waiter.task': id })
  const hasInput = isFollowed(order)
  return {
    ...common,
    Tty: client?.terminal !== undefined,
    OpenStdin: hasInput,
    StdinOnce: hasInput,
    AttachStdin: hasInput,
    AttachStdout: true,
    AttachStderr: true,
    HostConfig: {
      ...common.HostConfig,
      LogConfig: { Type: 'none' },
      ...(network !== undefined && { NetworkMode: network }),
    },
  }
}

/** Renders what the containers of instances and of tasks have in common. */
function renderCommon(input: CommonInput, cmd: string, label: object) {
  const { definition, directories, facts } = input
  const { effective } = definition
  const has = (kind: HostDirectory['kind']): boolean => directories.some(directory => directory.kind === kind)
  const { command, variables } = carryDottedNames({
    command: cmd,
    variables: { ...input.environment, ...(has('data') && { WAITER_DATA: TARGETS.data }) },
  })
  const directory = directories.find(({ uid }) => uid !== undefined)
  return {
    Image: input.image,
    ...(command !== '' && { Entrypoint: ['/bin/sh', '-c'], Cmd: [command] }),
    Env: Object.entries(variables).map(([name, value]) => `${name}=${value}`),
    // Only its owner can open the directory, and files of another user, such as root, would be out of Waiter's reach.
    // In a rootless engine, root is the account that runs the engine.
    ...(directory && { User: facts.isRootless ? '0:0' : `${directory.uid}:${directory.gid}` }),
    ...(has('release') && { WorkingDir: TARGETS.release }),
    Labels: { [OWNER_LABEL]: input.ownerId, 'waiter.service': definition.id, ...label },
    Healthcheck: { Test: ['NONE'] },
    StopTimeout: Math.ceil(computeStopGraceMs(effective) / 1_000),
    HostConfig: {
      // Without an init process, the server would have pid 1, which ignores SIGTERM unless it handles the signal.
      Init: true,
      RestartPolicy: { Name: 'no' },
      SecurityOpt: ['no-new-privileges'],
      CapDrop: ['NET_RAW'],
      ...renderMounts(facts, directories),
      ...renderLimits(input),
    },
  }
}

/** With SELinux, a container may open only directories with its label, and only `Binds` can ask for that label. */
function renderMounts({ hasSelinux }: EngineFacts, directories: readonly HostDirectory[]): object {
  const mounts = directories.map(one => ({
    Type: 'bind',
    Source: one.path,
    Target: one.kind === 'kept' ? one.target : TARGETS[one.kind],
    ReadOnly: one.kind === 'release',
  }))
  if (!hasSelinux) return { Mounts: mounts }
  return { Binds: mounts.map(({ Source, Target, ReadOnly }) => `${Source}:${Target}:${ReadOnly ? 'ro' : 'rw'},z`) }
}

export function computeCpuShares(cpus: number): number {
  return Math.min(CPU_SHARES.max, Math.max(CPU_SHARES.min, Math.round(cpus * CPU_SHARES.each)))
}

function renderLimits({ definition: { effective }, facts, pidsMax }: CommonInput): object {
  const bytes = Math.max(MEM_MB_MIN, Math.ceil(effective.mem)) * MIB
  return {
    ...(facts.limitsMemory && { Memory: bytes }),
    ...(facts.limitsMemory && facts.limitsSwap && { MemorySwap: bytes }),
    ...(facts.sharesCpu && { CpuShares: computeCpuShares(effective.cpus) }),
    ...(facts.limitsPids && { PidsLimit: pidsMax }),
    Ulimits: Object.entries(facts.ulimits).map(([Name, limit]) => ({ Name, Soft: limit, Hard: limit })),
  }
}

function renderBindings(ports: readonly string[], address: string, hostPorts: readonly number[]): object {
  return Object.fromEntries(ports.map((port, at) => [port, [{ HostIp: address, HostPort: String(hostPorts[at]) }]]))
}

/** An address always gets the same MAC address, so that the host's ARP entry of an earlier container stays right. */
function renderEndpoint(name: string, address: string): object {
  const bytes = address.split('.').map(byte => Number(byte).toString(16).padStart(2, '0'))
  const endpoint = { IPAMConfig: { IPv4Address: address }, MacAddress: ['02', '42', ...bytes].join(':') }
  return { EndpointsConfig: { [name]: endpoint } }
}
