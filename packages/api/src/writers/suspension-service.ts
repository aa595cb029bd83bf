import { recordBusy, type ServiceId, updateRecord } from '@waiter/base'
import { STORE_PREFIXES, type SuspensionRecord } from '@waiter/services'
import type { KeyValueStore, StoreMirror } from '@waiter/store/port'

export interface SuspensionServiceOptions {
  readonly store: KeyValueStore
  readonly mirror: StoreMirror<SuspensionRecord>
}

/**
 * Suspends and resumes services. Routers learn of a change through their store watch, and then refuse or accept
 * requests.
 */
export class SuspensionService {
  readonly #options: SuspensionServiceOptions

  constructor(options: SuspensionServiceOptions) {
    this.#options = options
  }

  /** The last suspension or resumption as this router knows it. */
  find(serviceId: ServiceId): SuspensionRecord | undefined {
    return this.#options.mirror.find(serviceId)
  }

  entries(): Iterable<[serviceId: ServiceId, record: SuspensionRecord]> {
    return this.#options.mirror.entries()
  }

  async write(serviceId: ServiceId, record: SuspensionRecord): Promise<void> {
    const { store, mirror } = this.#options
    const message = `${serviceId} is being suspended or resumed by others right now: try again`
    await updateRecord({
      store,
      key: STORE_PREFIXES.suspensions + serviceId,
      update: () => JSON.stringify(record),
      busy: () => recordBusy('WTR_SERVICE_BUSY', message),
      onWritten: (text, version) => mirror.learn(serviceId, text, version),
    })
  }
}
