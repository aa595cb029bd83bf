import type { LeaderWriter, Millis, ServiceId } from '@waiter/base'
import type { SourceToken } from '@waiter/protocol'
import { keepsRunning, type ServiceDescription, STORE_PREFIXES, type TokenSets } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { LeaderState } from '../state/leader-state.ts'

/** The stored record of a service. It adds what the scheduler does not keep: the tokens that refer to the service. */
export interface ArchivedService {
  readonly core: ServiceDescription
  readonly 'source-tokens': readonly (readonly SourceToken[])[]
  readonly 'on-the-fly'?: boolean
  readonly 'other-references'?: TokenSets | undefined
  /** Set if a user has killed an always-on service: the writes that its tokens had at that moment. */
  readonly 'killed-at'?: readonly SourceToken[] | undefined
  /** True if the service must not start again from this record, because it is deleted, or its token has moved on. */
  readonly 'is-replaced'?: boolean
  /** True if the service is deleted, and the record stays only while an unreachable host may still run it. */
  readonly 'is-deleted'?: boolean
}

export function archivedOf({ definition, references }: ManagedService): ArchivedService {
  return {
    core: definition.core,
    'source-tokens': references.sourceTokens,
    'other-references': references.others,
    ...(references.isOnTheFly ? { 'on-the-fly': true } : {}),
  }
}

/**
 * Writes service definitions to the store in the background. Instance starts never wait for these writes, because the
 * scheduler stores the data that it needs.
 */
export class ServiceArchive {
  readonly #state: LeaderState
  readonly #writer: LeaderWriter

  constructor(state: LeaderState) {
    this.#state = state
    this.#writer = state.openWriter(STORE_PREFIXES.services, 'serviceId')
  }

  save(service: ManagedService): void {
    void this.#writer.put(service.id, JSON.stringify(archivedOf(service)), this.#delayOf(service))
  }

  /** Resolves when the record is stored. The promise may be ignored. */
  put(serviceId: ServiceId, record: ArchivedService): Promise<void> {
    return this.#writer.put(serviceId, JSON.stringify(record))
  }

  /** Removes the record of a deleted service, so that the store does not grow without limit. */
  remove(serviceId: ServiceId): Promise<void> {
    return this.#writer.put(serviceId, undefined)
  }

  /** Like `remove`, for a service that this leader has deleted. */
  removeEnded(service: ManagedService): Promise<void> {
    // Somebody may be waiting for a deletion that is not revocable, such as `waiter kill`.
    return this.#writer.put(service.id, undefined, service.deletion?.isRevocable ? this.#delayOf(service) : 0)
  }

  /**
   * A write may wait, because its loss does no harm: routers send their references to the next leader, and a record
   * alone starts nothing. But only its record brings back a service that keeps running by itself.
   */
  #delayOf({ definition, needs }: ManagedService): Millis {
    return needs.hasAlwaysOnToken || keepsRunning(definition.effective) ? 0 : this.#state.delayToBeat()
  }

  /**
   * Restores the token references of running services from the store, and passes the other records to `onAbsent`.
   *
   * @returns false if the store could not be read
   */
  async restore(
    services: ReadonlyMap<ServiceId, ManagedService>,
    onRestored: (service: ManagedService) => void,
    onAbsent?: (serviceId: ServiceId, record: ArchivedService) => void,
  ): Promise<boolean> {
    const { store, log } = this.#state.options
    try {
      // List all records at once, because each single read would cost a round trip between the control nodes.
      for await (const { key, value } of store.list(STORE_PREFIXES.services)) {
        const serviceId = key.slice(STORE_PREFIXES.services.length)
        const service = services.get(serviceId)
        try {
          if (service === undefined) onAbsent?.(serviceId, JSON.parse(value) as ArchivedService)
          else this.#restore(service, JSON.parse(value) as ArchivedService)
        } catch (error) {
          log.warn({ err: error, serviceId }, 'could not read the stored service record')
        }
        if (service !== undefined) onRestored(service)
      }
      return true
    } catch (error) {
      log.warn({ err: error }, 'could not read the stored service records')
      return false
    }
  }

  #restore(service: ManagedService, archived: ArchivedService): void {
    for (const tokens of archived['source-tokens']) service.references.add(tokens)
    if (archived['on-the-fly'] === true) service.references.add([])
    service.references.addOthers(archived['other-references'] ?? [])
    // The service runs after all, so clear the marks that would keep it stopped after a reboot.
    if (archived['killed-at'] !== undefined || archived['is-replaced']) void this.put(service.id, archivedOf(service))
  }
}
