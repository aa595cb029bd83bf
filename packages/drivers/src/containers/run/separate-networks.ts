import { hash } from 'node:crypto'
import { schedulerError } from '@waiter/schedulers'
import type { EngineClient } from '../api/engine-client.ts'
import { type NetworkPlan, provideNetwork } from './own-network.ts'

const OWNER_HASH_CHARS = 12
const PODMAN_WITHOUT_ISOLATION = /^4\.[01]\./
const PROVIDE_MS_MAX = 10_000

/**
 * Chooses networks in which the containers of different owners cannot reach each other.
 *
 * Docker has subnets for only about 30 networks, but can forbid all traffic within one. Podman cannot, so it gets
 * networks for each owner. It forbids traffic between two networks if both were created through Docker's API.
 */
export class SeparateNetworks {
  readonly #client: EngineClient
  readonly #ownerId: string
  /** Docker would create a network twice for two calls at the same time. */
  readonly #providing = new Map<string, Promise<unknown>>()

  constructor(client: EngineClient, ownerId: string) {
    this.#client = client
    this.#ownerId = ownerId
  }

  /**
   * @param addresses whether Waiter chooses the addresses of the containers, or the engine does
   * @throws WaiterError if the engine cannot separate containers
   */
  async plan(owner: string, addresses: NetworkPlan['addresses']): Promise<NetworkPlan> {
    const { kind, release } = await this.#client.version()
    const name = `waiter-${this.#ownerId}-${addresses}`
    if (kind === 'docker') return { name, addresses, options: { 'com.docker.network.bridge.enable_icc': 'false' } }
    if (PODMAN_WITHOUT_ISOLATION.test(release))
      throw schedulerError(
        'WTR_START_FAILED',
        `scheduler-config.containers.separate-owners needs Podman 4.2, but this host has ${release}.`,
      )
    return { name: `${name}-${hash('sha256', owner).slice(0, OWNER_HASH_CHARS)}`, addresses }
  }

  /** Provides the network for an owner's containers whose addresses no router uses, and returns its name. */
  async provideAutomatic(owner: string): Promise<string> {
    const plan = await this.plan(owner, 'automatic')
    const { name } = plan
    await this.#providing.getOrInsertComputed(name, () =>
      provideNetwork(this.#client, plan, this.#ownerId, AbortSignal.timeout(PROVIDE_MS_MAX)).finally(() =>
        this.#providing.delete(name),
      ),
    )
    return name
  }
}
