import { KeyedLock } from '@waiter/schedulers/driver'
import { readDefinition } from './app-spec.ts'
import { readDeclineReasons } from './declined-offers.ts'
import type { MarathonApi } from './marathon-api.ts'
import { type AppContext, MarathonApp } from './marathon-app.ts'
import type { App } from './messages.ts'

export interface AppTableOptions extends AppContext {
  readonly api: MarathonApi
  readonly clusterName: string
}

/**
 * Caches the apps of this cluster. Marathon's responses have no sequence number, so reads of one app are serialized.
 */
export class AppTable {
  readonly #options: AppTableOptions
  readonly #apps = new Map<string, MarathonApp>()
  readonly #lock = new KeyedLock()
  /** Reads that have not started yet, by app id. A burst of events shares one read. */
  readonly #queued = new Map<string, Promise<MarathonApp | undefined>>()
  readonly #reading = new Set<string>()
  /**
   * The ids of apps that were read individually while the request for all apps was in flight. The response to that
   * request may be older than those reads.
   */
  #overlapping: Set<string> | undefined

  constructor(options: AppTableOptions) {
    this.#options = options
  }

  get(appId: string): MarathonApp | undefined {
    return this.#apps.get(appId)
  }

  /** Reads one app. The result is at least as new as this call. */
  refresh(appId: string): Promise<MarathonApp | undefined> {
    return this.#queued.getOrInsertComputed(appId, () => this.#lock.run(appId, () => this.#read(appId)))
  }

  /** Reads all apps. Calls must not overlap. */
  async refreshAll(): Promise<void> {
    const { api, clusterName, inventory } = this.#options
    const overlapping = new Set(this.#reading)
    this.#overlapping = overlapping
    try {
      const listed = new Map((await api.listApps(clusterName)).map(app => [app.id, app]))
      for (const id of new Set([...this.#apps.keys(), ...listed.keys()]))
        if (!overlapping.has(id)) this.#apply(id, listed.get(id))
    } finally {
      this.#overlapping = undefined
    }
    await Promise.all([...overlapping].map(id => this.refresh(id)))
    inventory.endListing()
  }

  /** Queries Marathon's launch queue to find out why some apps have fewer tasks than requested. */
  async explainShortages(): Promise<void> {
    const short = () => [...this.#apps.values()].filter(app => app.activeCount < app.requested)
    if (short().length === 0) return
    const queue = new Map((await this.#options.api.readQueue()).map(entry => [entry.app?.id, entry]))
    for (const app of short()) app.setDeclineReasons(readDeclineReasons(queue.get(app.id)))
  }

  async #read(appId: string): Promise<MarathonApp | undefined> {
    this.#queued.delete(appId)
    this.#reading.add(appId)
    this.#overlapping?.add(appId)
    try {
      this.#apply(appId, await this.#options.api.readApp(appId))
      return this.#apps.get(appId)
    } finally {
      this.#reading.delete(appId)
    }
  }

  #apply(appId: string, state: App | undefined): void {
    const { inventory, clusterName } = this.#options
    const known = this.#apps.get(appId)
    if (state !== undefined) {
      const definition = known?.definition ?? readDefinition(state, clusterName)
      if (definition === undefined) return
      const app = known ?? new MarathonApp(definition, this.#options)
      this.#apps.set(appId, app)
      app.apply(state)
    } else if (known !== undefined) {
      this.#apps.delete(appId)
      known.tasks.clear()
      inventory.removeService(known.serviceId)
      if (!known.isDeleting) inventory.relist()
    }
  }
}
