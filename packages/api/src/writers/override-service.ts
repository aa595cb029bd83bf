import { recordBusy, updateRecord, WaiterError } from '@waiter/base'
import {
  type OverridesRecord,
  type ServiceDescription,
  type ServicesConfig,
  STORE_PREFIXES,
  validateOverrides,
} from '@waiter/services'
import type { KeyValueStore, StoreMirror } from '@waiter/store/port'

export interface OverrideServiceOptions {
  readonly store: KeyValueStore
  readonly mirror: StoreMirror<OverridesRecord>
  readonly services: ServicesConfig
}

/** A change to merge into a service's existing overrides. */
export interface OverridesChange {
  readonly serviceId: string
  readonly core: ServiceDescription
  /** True if a token refers to the service. */
  readonly hasToken?: boolean
  /** The request's body as parsed JSON. */
  readonly body: unknown
  readonly requester: string
  readonly nowMs: number
}

/**
 * Reads and writes per-service overrides. Routers and the leader learn of a change through their store watch and apply
 * it to the live service: neither its id nor its instances change.
 */
export class OverrideService {
  readonly #options: OverrideServiceOptions

  constructor(options: OverrideServiceOptions) {
    this.#options = options
  }

  /** Returns the overrides from this router's copy, which can be slightly out of date. */
  find(serviceId: string): OverridesRecord | undefined {
    return this.#options.mirror.find(serviceId)
  }

  /** Reads the overrides with a linearizable read. Returns undefined if the service has none. */
  async read(serviceId: string): Promise<OverridesRecord | undefined> {
    const entry = await this.#options.store.get(STORE_PREFIXES.overrides + serviceId)
    return entry === undefined ? undefined : (JSON.parse(entry.value) as OverridesRecord)
  }

  /**
   * Merges the body into the stored overrides.
   *
   * @throws WaiterError 400 with the validation messages if the result would make the service invalid
   */
  async merge({ serviceId, core, hasToken = false, body, requester, nowMs }: OverridesChange): Promise<void> {
    const { services: config } = this.#options
    await this.#update(serviceId, stored => {
      const existing = stored === undefined ? undefined : (JSON.parse(stored) as OverridesRecord)
      const merged = validateOverrides({ core, existing: existing?.overrides ?? {}, body, config, hasToken })
      if (!merged.ok)
        throw new WaiterError(merged.error, {
          code: 'WTR_OVERRIDES_REFUSED',
          status: 400,
          details: { 'service-id': serviceId },
        })
      const written: OverridesRecord = { overrides: merged.value, 'last-updated-by': requester, time: nowMs }
      return JSON.stringify(written)
    })
  }

  /** Removes a service's overrides. */
  async clear(serviceId: string): Promise<void> {
    await this.#update(serviceId, () => undefined)
  }

  async #update(serviceId: string, update: (stored: string | undefined) => string | undefined): Promise<void> {
    const { store, mirror } = this.#options
    const message = `The overrides of ${serviceId} are being changed by others right now: try again`
    await updateRecord({
      store,
      key: STORE_PREFIXES.overrides + serviceId,
      update,
      busy: () => recordBusy('WTR_OVERRIDES_BUSY', message),
      onWritten: (text, version) => mirror.learn(serviceId, text, version),
    })
  }
}
