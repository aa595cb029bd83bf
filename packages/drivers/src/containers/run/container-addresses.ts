import { lookup } from 'node:dns/promises'
import { networkInterfaces } from 'node:os'
import type { InstanceRecord } from '@waiter/schedulers'
import { containerPortsOf, type ServiceDefinition } from '@waiter/services'
import type { InstanceContext } from '../../process/instance.ts'
import { PortPool } from '../../process/port-pool.ts'
import type { ResolvedProcessOptions } from '../../process/process-options.ts'
import { EngineError, hasStatus } from '../api/engine-error.ts'
import type { HostEngine } from '../host-engine.ts'
import type { ContainerNetwork } from './container-spec.ts'
import { listAddresses, provideNetwork, toAddress, toNumber } from './own-network.ts'

const LOOPBACK = '127.0.0.1'
const REMOVE_MS_MAX = 2_000

/** The place at which routers reach a container. */
export interface ContainerAddress {
  readonly host: string
  readonly ports: readonly number[]
  readonly network: ContainerNetwork
}

/** The fields of an instance's record that name its address. */
export type HeldAddress = Pick<InstanceRecord, 'host' | 'port' | 'extraPorts'>

/**
 * Gives each container an address in Waiter's own network or, where routers cannot reach that, ports of the host. Both
 * stay unused for a while after the container has ended.
 */
export class ContainerAddresses {
  readonly #engine: HostEngine
  readonly #context: InstanceContext
  readonly #options: ResolvedProcessOptions
  readonly #signal: AbortSignal
  readonly #name: string
  readonly #pool: PortPool
  /** Resolves with whether Waiter's own network exists. */
  #network: Promise<boolean> | undefined
  /** Whether the network has been asked for. Unlike `#network`, this outlasts a doubt. */
  #mayHaveNetwork = false

  constructor(engine: HostEngine, context: InstanceContext, options: ResolvedProcessOptions, signal: AbortSignal) {
    this.#engine = engine
    this.#context = context
    this.#options = options
    this.#signal = signal
    this.#name = `waiter-${engine.ownerId}`
    this.#pool = new PortPool({
      range: { first: 0, last: 0 },
      quarantineMs: options.portQuarantineMs,
      prng: options.prng,
      nowMs: () => options.clock.nowMs(),
      isFree: async () => true,
    })
  }

  /** Makes sure that Waiter's own network exists. Returns false if the engine refuses it. */
  prepareNetwork(): Promise<boolean> {
    this.#mayHaveNetwork = true
    this.#network ??= this.#createNetwork()
    return this.#network
  }

  /** Makes the next start look for the network again. `docker network prune` removes it while no container runs. */
  doubtNetwork(): void {
    this.#network = undefined
  }

  /** Removes Waiter's own network. The engine refuses that while a container uses it. */
  async removeNetwork(): Promise<void> {
    const call = { method: 'DELETE', path: `/networks/${this.#name}`, timeoutMs: REMOVE_MS_MAX } as const
    if (this.#mayHaveNetwork) await this.#engine.client.json(call).catch(() => undefined)
  }

  /** @throws WaiterError `WTR_NO_FREE_PORT` */
  async reserve(definition: ServiceDefinition, isDirect: boolean): Promise<ContainerAddress> {
    const hasNetwork = isDirect && (await this.prepareNetwork())
    const [number] = hasNetwork ? await this.#pool.reserve(1).catch(() => []) : []
    if (number !== undefined) {
      const address = toAddress(number)
      const network = { kind: 'direct', name: this.#name, address } as const
      return { host: address, ports: containerPortsOf(definition), network }
    }
    const address = await this.#findPublishedAddress()
    const ports = await this.#context.ports.reserve(definition.effective.ports)
    return { host: this.#context.advertise ?? LOOPBACK, ports, network: { kind: 'published', address, ports } }
  }

  adopt(isPublished: boolean, held: HeldAddress): void {
    const [pool, numbers] = this.#locate(isPublished, held)
    pool.adopt(numbers)
  }

  /** @param usedUntilMs when the address last got requests, or null if it never got any */
  release(isPublished: boolean, held: HeldAddress, usedUntilMs: number | null): void {
    const [pool, numbers] = this.#locate(isPublished, held)
    if (usedUntilMs === null) pool.releaseUnused(numbers)
    else pool.release(numbers, usedUntilMs)
  }

  #locate(isPublished: boolean, { host, port, extraPorts }: HeldAddress): [PortPool, readonly number[]] {
    return isPublished ? [this.#context.ports, [port, ...extraPorts]] : [this.#pool, [toNumber(host)]]
  }

  async #createNetwork(): Promise<boolean> {
    const { client, ownerId } = this.#engine
    try {
      const subnet = await provideNetwork(client, { name: this.#name, ownerId, signal: this.#signal })
      if (subnet !== undefined) this.#pool.moveTo(listAddresses(subnet))
      return subnet !== undefined
    } catch (error) {
      if (!(error instanceof EngineError) || hasStatus(error, 0)) {
        this.#network = undefined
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
