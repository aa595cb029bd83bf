import { BoundedMap, type Logger, type ServiceId } from '@waiter/base'
import type { LeaderApi } from '@waiter/protocol'
import {
  joinTokenSets,
  type ReferenceHistory,
  type ServiceDescription,
  STORE_PREFIXES,
  type TokenSets,
} from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import { askRouters } from '../questions/questions.ts'
import type { ServiceTable } from './service-table.ts'

/** Limits the cached descriptions from `/service-id` calls, which may never run. The oldest are evicted. */
const REMEMBERED_MAX = 10_000
/** The timeout for queries to other routers. It is short because a healthy router responds immediately. */
const ASK_TIMEOUT_MS = 1_000
const SERVICE_ID = /^[a-z0-9-]{1,256}$/

export interface KnownDescriptionsOptions {
  readonly table: ServiceTable
  readonly history: ReferenceHistory
  readonly store: KeyValueStore
  readonly leader: () => LeaderApi | undefined
  readonly log: Logger
}

/**
 * Finds core descriptions by service id, for requests that use `^SERVICE-ID#…`. It covers services that this router
 * knows, services that run anywhere, and descriptions recently sent to any router. The store does not keep the last
 * kind, because their number is unbounded.
 */
export class KnownDescriptions {
  readonly #options: KnownDescriptionsOptions
  readonly #remembered = new BoundedMap<ServiceId, ServiceDescription>(REMEMBERED_MAX)

  constructor(options: KnownDescriptionsOptions) {
    this.#options = options
  }

  find(id: ServiceId): ServiceDescription | undefined {
    return this.#options.table.get(id)?.definition.core ?? this.#remembered.get(id)
  }

  remember(id: ServiceId, core: ServiceDescription, references: TokenSets = []): void {
    this.#options.history.add(id, references)
    this.#remembered.setNewest(id, core)
  }

  /** Collects the tokens through which any router reached a service. Without a leader, only this router counts. */
  async gatherReferences(id: ServiceId): Promise<TokenSets> {
    const { history, leader } = this.#options
    const link = leader()
    const asked =
      link && (await askRouters(link, 'references', { serviceId: id }, ASK_TIMEOUT_MS).catch(() => undefined))
    return joinTokenSets(...[...(asked?.answers.values() ?? [])].map(sets => sets ?? []), history.find(id))
  }

  /** Loads a description from the store, or else from other routers. @returns true if it was found */
  async learn(id: ServiceId): Promise<boolean> {
    if (!SERVICE_ID.test(id)) return false
    const core = (await this.#readStored(id)) ?? (await this.#askOthers(id))
    if (core !== undefined) this.remember(id, core)
    return core !== undefined
  }

  async #readStored(id: ServiceId): Promise<ServiceDescription | undefined> {
    const entry = await this.#options.store.get(STORE_PREFIXES.services + id)
    return entry === undefined ? undefined : (JSON.parse(entry.value) as { core?: ServiceDescription }).core
  }

  async #askOthers(id: ServiceId): Promise<ServiceDescription | undefined> {
    const link = this.#options.leader()
    if (link === undefined) return undefined
    try {
      const { answers } = await askRouters(link, 'description', { serviceId: id }, ASK_TIMEOUT_MS)
      return [...answers.values()].find(core => core !== null) ?? undefined
    } catch (error) {
      this.#options.log.warn({ err: error, serviceId: id }, 'could not fetch a service description from other routers')
      return undefined
    }
  }
}
