import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import type { InstanceRecord } from '@waiter/schedulers'
import { containerPortsOf, isBypassService, type ServiceDefinition } from '@waiter/services'
import type { InstanceContext } from '../../process/instance.ts'
import { PortPool } from '../../process/port-pool.ts'
import type { ResolvedProcessOptions } from '../../process/process-options.ts'
import type { StoredContainer } from '../../process/state-files.ts'
import { EngineError, hasStatus } from '../api/engine-error.ts'
import type { HostEngine } from '../host-engine.ts'
import type { ContainerNetwork } from './container-spec.ts'
import { listAddresses, type NetworkPlan, provideNetwork, toAddress, toNumber } from './own-network.ts'

const LOOPBACK = '127.0.0.1'

/** The place at which routers reach a container. */
export interface ContainerAddress {
  readonly host: string
  readonly ports: readonly number[]
  readonly network: ContainerNetwork
}

/** The fields of an instance's record that name its address. */
export type HeldAddress = Pick<InstanceRecord, 'host' | 'port' | 'extraPorts'>

type AddressSource = Omit<StoredContainer, 'name'>

/** A network in which Waiter chooses the addresses. */
interface OwnNetwork {
  readonly pool: PortPool
  /** Resolves with whether the network exists. */
  exists?: Promise<boolean> | undefined
}

/**
 * Gives each container an address in a network of Waiter or, where routers cannot reach that, ports of the host. Both
 * stay unused for a while after the container has ended.
 */
export class ContainerAddresses {
  readonly #engine: HostEngine
  readonly #context: InstanceContext
  readonly #options: ResolvedProcessOptions
  readonly #signal: AbortSignal
  /** The network of all owners, unless they are separated. */
  readonly #common: NetworkPlan
  /** The networks by their names. There is at most one for each owner. */
  readonly #networks = new Map<string, OwnNetwork>()

  constructor(engine: HostEngine, context: InstanceContext, options: ResolvedProcessOptions, signal: AbortSignal) {
    this.#engine = engine
    this.#context = context
    this.#options = options
    this.#signal = signal
    this.#common = { name: `waiter-${engine.ownerId}`, addresses: 'fixed' }
  }

  /** Makes sure that a network exists. Returns false if the engine refuses it. */
  prepareNetwork(plan: NetworkPlan = this.#common): Promise<boolean> {
    const network = this.#networkOf(plan.name)
    network.exists ??= this.#createNetwork(plan, network)
    return network.exists
  }

  /** Makes the next start look for its network again. `docker network prune` removes it while no container runs. */
  doubtNetworks(): void {
    for (const network of this.#networks.values()) network.exists = undefined
  }

  /** @throws WaiterError `WTR_NO_FREE_PORT`, or if owners are separated and the engine has no network for that */
  async reserve(definition: ServiceDefinition, isDirect: boolean): Promise<ContainerAddress> {
    const { separateNetworks } = this.#engine
    const owner = definition.effective['run-as-user']
    const plan = (await separateNetworks?.plan(owner, 'fixed')) ?? this.#common
    const hasNetwork = isDirect && (await this.prepareNetwork(plan))
    const { pool } = this.#networkOf(plan.name)
    const [number] = hasNetwork ? await pool.reserve(1).catch(() => []) : []
    if (number !== undefined) {
      const address = toAddress(number)
      const network = { kind: 'direct', name: plan.name, address } as const
      return { host: address, ports: containerPortsOf(definition), network }
    }
    const name = await separateNetworks?.provideAutomatic(owner)
    const address = await this.#findPublishedAddress()
    const ports = await this.#context.ports.reserve(definition.effective.ports)
    if (!isBypassService(definition.effective)) await this.#close(ports)
    return { host: this.#context.advertise ?? LOOPBACK, ports, network: { kind: 'published', name, address, ports } }
  }

  adopt(source: AddressSource, held: HeldAddress): void {
    const [pool, numbers] = this.#locate(source, held)
    pool.adopt(numbers)
  }

  /** @param usedUntilMs when the address last got requests, or null if it never got any */
  release(source: AddressSource, held: HeldAddress, usedUntilMs: number | null): void {
    const [pool, numbers] = this.#locate(source, held)
    if (source.isPublished) this.#context.portFilter?.release(numbers)
    if (usedUntilMs === null) pool.releaseUnused(numbers)
    else pool.release(numbers, usedUntilMs)
  }

  async #close(published: readonly number[]): Promise<void> {
    const { portFilter, ports } = this.#context
    await portFilter?.close(published, 'container').catch((error: unknown) => {
      portFilter.release(published)
      ports.releaseUnused(published)
      throw error
    })
  }

  #locate(source: AddressSource, { host, port, extraPorts }: HeldAddress): [PortPool, readonly number[]] {
    if (source.isPublished) return [this.#context.ports, [port, ...extraPorts]]
    return [this.#networkOf(source.network ?? this.#common.name).pool, [toNumber(host)]]
  }

  #networkOf(name: string): OwnNetwork {
    const { portQuarantineMs: quarantineMs, prng, clock } = this.#options
    return this.#networks.getOrInsertComputed(name, () => ({
      pool: new PortPool({
        range: { first: 0, last: 0 },
        quarantineMs,
        prng,
        nowMs: () => clock.nowMs(),
        isFree: async () => true,
      }),
    }))
  }

  async #createNetwork(plan: NetworkPlan, network: OwnNetwork): Promise<boolean> {
    const { client, ownerId } = this.#engine
    try {
      const subnet = await provideNetwork(client, plan, ownerId, this.#signal)
      if (subnet !== undefined) network.pool.moveTo(listAddresses(subnet))
      return subnet !== undefined
    } catch (error) {
      if (!(error instanceof EngineError) || hasStatus(error, 0)) {
        network.exists = undefined
        throw error
      }
      this.#context.log.warn({ err: error }, 'cannot create a network for containers; publishing their ports instead')
      return false
    }
  }

  /**
   * Published ports bypass firewalls such as ufw, so they are bound to the advertised address alone. Only behind NAT,
   * where this host does not have that address, are they bound to the one on which Waiter listens for other hosts.
   */
  async #findPublishedAddress(): Promise<string> {
    const { network } = this.#options
    if (network === undefined) return LOOPBACK
    const own = Object.values(networkInterfaces()).flatMap(all => all?.map(({ address }) => address) ?? [])
    const advertised = await lookup(network.advertise, { all: true }).catch(() => [])
    return (advertised.find(({ address }) => own.includes(address)) ?? (await lookup(network.listen))).address
  }
}
