import type { Logger, ServiceId } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import type { ServiceDescription, TokenSets } from '@waiter/services'
import type { KeyValueStore } from '@waiter/store'
import type { ManagedService } from '../services/managed-service.ts'

/** The key prefix of service definitions in the store. */
export const SERVICE_PREFIX = 'services/'

/** The stored record of a service. It adds what the scheduler does not keep: the tokens that refer to the service. */
interface ArchivedService {
  readonly core: ServiceDescription
  readonly 'source-tokens': readonly (readonly SourceToken[])[]
  readonly 'on-the-fly'?: boolean
  readonly 'other-references'?: TokenSets | undefined
}

/**
 * Writes service definitions to the store in the background. Instance starts never wait for these writes, because the
 * scheduler stores the data that it needs.
 */
export class ServiceArchive {
  readonly #store: KeyValueStore
  readonly #log: Logger
  /** Serializes writes, so that an earlier deletion cannot remove the record of a recreated service. */
  #writes: Promise<void> = Promise.resolve()

  constructor(store: KeyValueStore, log: Logger) {
    this.#store = store
    this.#log = log
  }

  save(service: ManagedService): void {
    const value: ArchivedService = {
      core: service.definition.core,
      'source-tokens': service.references.sourceTokens,
      'other-references': service.references.others,
      ...(service.references.isOnTheFly ? { 'on-the-fly': true } : {}),
    }
    this.#enqueue(service.id, JSON.stringify(value))
  }

  /** Removes the record of a deleted service, so that the store does not grow without limit. */
  remove(serviceId: ServiceId): void {
    this.#enqueue(serviceId, undefined)
  }

  #enqueue(serviceId: ServiceId, value: string | undefined): void {
    this.#writes = this.#writes
      .then(() => this.#write(SERVICE_PREFIX + serviceId, value))
      .catch(error => this.#log.warn({ err: error, serviceId }, 'could not record a service definition'))
  }

  /** Restores the token references of running services from the store. */
  async restore(
    services: ReadonlyMap<ServiceId, ManagedService>,
    onRestored: (service: ManagedService) => void,
  ): Promise<void> {
    try {
      // List all records at once, because each single read would cost a round trip between the control nodes.
      for await (const { key, value } of this.#store.list(SERVICE_PREFIX)) {
        const service = services.get(key.slice(SERVICE_PREFIX.length))
        if (service === undefined) continue
        this.#restore(service, value)
        onRestored(service)
      }
    } catch (error) {
      this.#log.warn({ err: error }, 'could not read the stored service records')
    }
  }

  #restore(service: ManagedService, value: string): void {
    try {
      const archived = JSON.parse(value) as ArchivedService
      for (const tokens of archived['source-tokens']) service.references.add(tokens)
      if (archived['on-the-fly'] === true) service.references.add([])
      service.references.addOthers(archived['other-references'] ?? [])
    } catch (error) {
      this.#log.warn({ err: error, serviceId: service.id }, 'could not read the stored service record')
    }
  }

  async #write(key: string, value: string | undefined): Promise<void> {
    const ATTEMPTS_MAX = 5
    let current = await this.#store.get(key)
    for (let attempt = 0; attempt < ATTEMPTS_MAX && current?.value !== value; attempt++) {
      const outcome = await this.#store.compareAndSet(key, current?.version ?? 0, value)
      if (outcome.kind === 'written') return
      current = outcome.current
    }
  }
}
