import { realpathSync, statSync } from 'node:fs'
import { basename } from 'node:path'
import { type EngineStatus, type InstanceRecord, schedulerError } from '@waiter/schedulers'
import { computeInstanceEnvironment, containerPortsOf, type ServiceDefinition } from '@waiter/services'
import type { ContainerReservation, ContainerRuntime, ContainerStart } from '../../process/container-runtime.ts'
import type { InstanceContext } from '../../process/instance.ts'
import type { OpenContainers, ResolvedProcessOptions } from '../../process/process-options.ts'
import type { StoredContainer } from '../../process/state-files.ts'
import type { Workload } from '../../process/workload.ts'
import { hasStatus, unlessGone } from '../api/engine-error.ts'
import type { HostEngine } from '../host-engine.ts'
import { ContainerAddresses } from './container-addresses.ts'
import { planContainerRelay } from './container-relay.ts'
import { createContainerSpec, type HostDirectory, OWNER_LABEL } from './container-spec.ts'
import {
  type ContainerFileHooks,
  type ContainerSetup,
  type ContainerShared,
  ContainerWorkload,
  removeContainer,
} from './container-workload.ts'
import { type EngineFacts, listEngineWarnings } from './engine-facts.ts'
import { EngineWatch } from './engine-watch.ts'
import { KernelKills } from './kernel-facts.ts'
import { removeNetworks } from './own-network.ts'

/** The limit on containers that the engine starts at once. Others wait before their grace period begins. */
const STARTS_MAX = 8
const EXPOSED =
  'despite scheduler-config.containers.separate-owners, each container can reach the ports that this host publishes for others'

export interface ContainerSettings {
  /** Whether ports are published even where routers could reach the containers' own addresses. */
  readonly publishesPorts: boolean
  readonly pidsMax: number
  /** The value of `WAITER_CLUSTER`. Default: `waiter`. */
  readonly clusterName?: string
  readonly files?: ContainerFileHooks
}

/** Returns the option with which a host's scheduler runs services with an `image` on this engine. */
export function prepareContainers(engine: HostEngine, settings: ContainerSettings): OpenContainers {
  return (context, options, onOutageChange) => new ContainerHost({ engine, settings, context, options, onOutageChange })
}

interface ContainerHostParts {
  readonly engine: HostEngine
  readonly settings: ContainerSettings
  readonly context: InstanceContext
  readonly options: ResolvedProcessOptions
  readonly onOutageChange: () => void
}

/** Keeps the containers of one scheduler. It removes each container of this Waiter that belongs to no instance. */
class ContainerHost implements ContainerRuntime {
  readonly #parts: ContainerHostParts
  readonly #closed = new AbortController()
  readonly #prefix: string
  readonly #workloads = new Map<string, ContainerWorkload>()
  readonly #starts = new Set<Promise<void>>()
  readonly #warned = new Set<string>()
  readonly #kills = new KernelKills()
  readonly #addresses: ContainerAddresses
  readonly #watch: EngineWatch
  readonly #shared: ContainerShared
  #isShuttingDown = false
  #isPodman = false

  constructor(parts: ContainerHostParts) {
    const { engine, context, options, onOutageChange } = parts
    const { client } = engine
    const { signal } = this.#closed
    this.#parts = parts
    this.#prefix = `waiter-${engine.ownerId}-`
    this.#addresses = new ContainerAddresses(engine, context, options, signal)
    this.#watch = new EngineWatch({
      client,
      context,
      signal,
      prepare: facts => this.#prepare(facts),
      list: () => this.#list(),
      onEvent: (action, name) => this.#onEvent(action, name),
      onPing: () => this.#kills.age(),
      onFailure: () => this.#onFailure(),
      onOutageChange,
    })
    this.#shared = {
      client,
      context,
      files: parts.settings.files,
      hasKernelKilled: () => this.#isPodman && this.#kills.hasRecent,
      isShuttingDown: () => this.#isShuttingDown,
      onRefusal: () => this.#addresses.doubtNetworks(),
      release: (container, record) => {
        this.#workloads.delete(container.name)
        this.#addresses.release(container, record, record.healthyAtMs === null ? null : context.clock.nowMs())
      },
    }
  }

  get status(): EngineStatus {
    return { outage: this.#watch.outage }
  }

  adopt(container: StoredContainer, record: InstanceRecord, definition: ServiceDefinition, sandbox: string): Workload {
    this.#addresses.adopt(container, record)
    return this.#add({ container, definition, sandbox, hasServed: record.healthyAtMs !== null })
  }

  rest(container: StoredContainer, record: InstanceRecord, endedAtMs: number): void {
    this.#addresses.release(container, record, endedAtMs)
  }

  open(): void {
    this.#watch.start()
  }

  async reserve(start: ContainerStart): Promise<ContainerReservation> {
    const done = await this.#takeTurn()
    try {
      return await this.#reserve(start, done)
    } catch (error) {
      done()
      throw error
    }
  }

  beginShutdown(): void {
    this.#isShuttingDown = true
    if (this.#watch.outage === null || this.#workloads.size === 0) return
    this.#parts.context.log.warn(
      { names: [...this.#workloads.keys()] },
      'cannot stop containers while their engine is unreachable; the next start of Waiter removes them',
    )
    for (const workload of this.#workloads.values()) workload.detach()
  }

  async close(): Promise<void> {
    if (this.#closed.signal.aborted) return
    this.#closed.abort()
    const { client, ownerId } = this.#parts.engine
    if (this.#isShuttingDown && this.#watch.outage === null) await removeNetworks(client, ownerId)
  }

  async #takeTurn(): Promise<() => void> {
    while (this.#starts.size >= STARTS_MAX) await Promise.race(this.#starts)
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#starts.add(promise)
    return () => {
      this.#starts.delete(promise)
      resolve()
    }
  }

  async #reserve(start: ContainerStart, done: () => void): Promise<ContainerReservation> {
    const { engine, settings } = this.#parts
    const { definition } = start
    const { image } = start.additions
    if (image === undefined) throw schedulerError('WTR_START_FAILED', `This host has no image for ${definition.id}.`)
    const facts = await this.#watch.reach()
    const directories = findDirectories(start)
    const environment = this.#computeEnvironment(start)
    const { host, ports, network } = await this.#addresses.reserve(definition, this.#isDirect(facts))
    const source = { isPublished: network.kind === 'published', network: network.name }
    const input = { definition, image, environment, directories, network, facts, pidsMax: settings.pidsMax }
    let name = ''
    const release = (): void => {
      const [port = 0, ...extraPorts] = ports
      this.#workloads.delete(name)
      this.#addresses.release(source, { host, port, extraPorts }, null)
    }
    const { relay: links } = start.additions
    const relay =
      links &&
      (await planContainerRelay(links, engine.client, facts, network.name).catch((error: unknown) => {
        release()
        throw error
      }))
    return {
      host,
      ports,
      create: ({ instanceId, sandbox }) => {
        name = this.#prefix + basename(sandbox)
        const spec = createContainerSpec({ ...input, instanceId, ownerId: engine.ownerId })
        const container = { name, ...source }
        return this.#add({ container, definition, sandbox, hasServed: false, launch: { spec, relay, done } })
      },
      cancel: () => {
        release()
        done()
      },
    }
  }

  /** The image chooses HOME and PATH, and nothing is inherited from the host, as for a pod. */
  #computeEnvironment({ definition, additions }: ContainerStart): Readonly<Record<string, string>> {
    const { context, settings } = this.#parts
    return computeInstanceEnvironment({
      definition,
      clusterName: settings.clusterName ?? 'waiter',
      password: context.password(definition.id),
      home: undefined,
      ports: containerPortsOf(definition),
      schedulerVariables: additions.environment ?? {},
    })
  }

  /** Other hosts cannot reach a bridge, and this host cannot reach that of a rootless engine or of a virtual machine. */
  #isDirect({ isRootless, isInVirtualMachine }: EngineFacts): boolean {
    if (isRootless || isInVirtualMachine) return false
    return !this.#parts.settings.publishesPorts && this.#parts.context.advertise === undefined
  }

  #add(setup: ContainerSetup): Workload {
    const workload = new ContainerWorkload(this.#shared, setup)
    this.#workloads.set(setup.container.name, workload)
    return workload
  }

  async #prepare(facts: EngineFacts): Promise<void> {
    const { context, engine, options } = this.#parts
    this.#isPodman = (await engine.client.version()).kind === 'podman'
    const sharesAccount = options.allowsCommands && process.getuid?.() !== 0
    const separates = engine.separateNetworks !== undefined
    const isExposed =
      separates && (facts.isInVirtualMachine || (context.advertise !== undefined && context.portFilter === null))
    for (const warning of [...listEngineWarnings(facts, sharesAccount), ...(isExposed ? [EXPOSED] : [])])
      if (!this.#warned.has(warning)) {
        this.#warned.add(warning)
        context.log.warn({ socket: engine.client.socket }, warning)
      }
    if (this.#isDirect(facts) && !separates) await this.#addresses.prepareNetwork()
  }

  #onFailure(): void {
    this.#addresses.doubtNetworks()
    for (const workload of this.#workloads.values()) workload.noteOutage()
  }

  #onEvent(action: string, name: string): void {
    if (!name.startsWith(this.#prefix)) return
    const workload = this.#workloads.get(name)
    if (action === 'die' || action === 'died') void workload?.check()
    // The engine has completed a call of a Waiter that crashed, or one that timed out.
    else if (workload === undefined && (action === 'create' || action === 'start')) this.#list().catch(() => undefined)
  }

  async #list(): Promise<void> {
    const { client, ownerId } = this.#parts.engine
    const listed = await client.json<readonly { readonly Names: readonly string[] | null; readonly State: string }[]>({
      method: 'GET',
      path: '/containers/json',
      query: { all: true, filters: { label: [`${OWNER_LABEL}=${ownerId}`] } },
      signal: this.#closed.signal,
    })
    const statuses = new Map(listed.map(({ Names, State }) => [Names?.[0]?.replace(/^\//, '') ?? '', State]))
    for (const [name, workload] of this.#workloads) workload.noteListed(statuses.get(name))
    // A container inherits the labels of its image, so the label alone does not prove that Waiter has created it.
    for (const name of statuses.keys()) if (name.startsWith(this.#prefix)) await this.#removeIfLeftOver(name)
  }

  async #removeIfLeftOver(name: string): Promise<void> {
    const { engine, context } = this.#parts
    if (this.#workloads.has(name) || context.isClosed()) return
    try {
      await unlessGone(removeContainer(engine.client, name, this.#closed.signal))
      context.log.info({ name }, 'removed a container that belongs to no instance')
    } catch (error) {
      if (hasStatus(error, 0) || this.#closed.signal.aborted) throw error
      context.log.warn({ err: error, name }, 'cannot remove a container that belongs to no instance; retrying later')
    }
  }
}

/** Finds the directories that the start steps have provided. Only Waiter can write the folders that contain them. */
export function findDirectories({ additions }: ContainerStart): readonly HostDirectory[] {
  const paths = [
    ['data', additions.dataDirectory],
    ['release', additions.workingDirectory],
  ] as const
  const owned = paths.flatMap(([kind, path]): HostDirectory[] => {
    if (path === undefined) return []
    const { uid, gid } = statSync(path)
    return [{ kind, path: realpathSync(path), ...(!(kind === 'data' && additions.isOpenToImageUser) && { uid, gid }) }]
  })
  const kept = (additions.keptMounts ?? []).map(
    ({ source, target }) => ({ kind: 'kept', path: source, target }) as const,
  )
  return [...owned, ...kept]
}
