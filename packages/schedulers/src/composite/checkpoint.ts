import {
  type Clock,
  type LeaderStore,
  LeaderWriter,
  type Logger,
  type Millis,
  type ServiceId,
  WorkQueue,
} from '@waiter/base'
import { type ServiceDefinition, STORE_PREFIXES } from '@waiter/services'
import type { InstanceFacts } from '../platform/instance-records.ts'
import type { ServiceRecord } from '../scheduler.ts'

/**
 * Changes to instances are batched for this long before they are saved to the store, so that a burst of starts costs
 * one write per service.
 */
const SAVE_EVERY_MS = 500
/**
 * The interval at which the leader stores a timestamp to show that its saved list of instances (the checkpoint) is
 * still up to date.
 */
const CONFIRM_EVERY_MS = 60_000
/** The maximum age of a usable checkpoint. The addresses in an older one may have been reused by other services. */
export const AGE_MS_MAX: number = 5 * CONFIRM_EVERY_MS
const CONFIRMED_KEY = 'confirmed-at'
const SERVICE_PREFIX = 'services/'

export interface SavedService {
  readonly definition: ServiceDefinition
  readonly requested: number
  readonly instances: readonly InstanceFacts[]
}

export interface CheckpointOptions {
  readonly platform: string
  readonly store: LeaderStore
  readonly clock: Clock
  /** Aborts when this node stops leading. */
  readonly signal: AbortSignal
  readonly log: Logger
  /** Returns the current state of a service, or undefined if it no longer exists. */
  find(id: ServiceId): ServiceRecord | undefined
}

/**
 * A copy of one platform's serving instances, kept in the cluster's store. A leader that is elected while the platform
 * is unreachable uses it for routing. It is written in the background, so it does not delay instance starts.
 */
export class Checkpoint {
  readonly #options: CheckpointOptions
  readonly #prefix: string
  readonly #writer: LeaderWriter
  /** The stored texts, by key without the prefix. */
  readonly #stored = new Map<string, string>()
  /** The keys that may be outdated. They are saved one by one, so that a confirmation follows the earlier changes. */
  readonly #unsaved: WorkQueue

  constructor(options: CheckpointOptions) {
    this.#options = options
    this.#prefix = `${STORE_PREFIXES.checkpoints}${options.platform}/`
    const logFieldsOf = () => ({ platform: options.platform })
    this.#writer = new LeaderWriter({ ...options, prefix: this.#prefix, logFieldsOf })
    const work = (key: string) => (key === CONFIRMED_KEY ? this.#confirm() : this.#saveService(key))
    this.#unsaved = new WorkQueue({ ...options, work, atOnce: 1, isPaused: true })
  }

  /** Reads what the previous leader saved. An unreadable or old checkpoint counts as empty. */
  async load(): Promise<readonly SavedService[]> {
    const { store, platform, log } = this.#options
    try {
      const texts: string[] = []
      for await (const entry of store.list(this.#prefix)) {
        const key = entry.key.slice(this.#prefix.length)
        this.#stored.set(key, entry.value)
        if (!key.startsWith(SERVICE_PREFIX)) continue
        this.#unsaved.mark(key)
        texts.push(entry.value)
      }
      return this.#ageMs() <= AGE_MS_MAX ? texts.map(text => JSON.parse(text) as SavedService) : []
    } catch (error) {
      log.warn(
        { err: error, platform },
        'cannot read the instance list that the previous leader saved; continuing without it',
      )
      return []
    }
  }

  markChanged(id: ServiceId): void {
    this.#unsaved.markAfter(SERVICE_PREFIX + id, SAVE_EVERY_MS)
  }

  /** Begins to save changes. */
  start(): void {
    this.#unsaved.mark(CONFIRMED_KEY)
    this.#unsaved.start()
  }

  async #saveService(key: string): Promise<void> {
    await this.#write(key, renderService(this.#options.find(key.slice(SERVICE_PREFIX.length))))
    this.#unsaved.mark(CONFIRMED_KEY)
  }

  /** @returns after how long the next confirmation is due */
  async #confirm(): Promise<Millis | undefined> {
    const hasServices = this.#stored.size > (this.#stored.has(CONFIRMED_KEY) ? 1 : 0)
    const leftMs = CONFIRM_EVERY_MS - this.#ageMs()
    if (hasServices && leftMs > 0) return leftMs
    await this.#write(CONFIRMED_KEY, hasServices ? String(Math.floor(this.#options.clock.wallMs())) : undefined)
    return hasServices ? CONFIRM_EVERY_MS : undefined
  }

  #ageMs(): number {
    return Math.abs(this.#options.clock.wallMs() - Number(this.#stored.get(CONFIRMED_KEY) ?? 0))
  }

  async #write(key: string, text: string | undefined): Promise<void> {
    if (this.#stored.get(key) === text) return
    try {
      await this.#writer.put(key, text)
    } catch {
      // The writer gives up only at the end of the term, or on a record that the store refuses. It logs the latter.
      return
    }
    if (text === undefined) this.#stored.delete(key)
    else this.#stored.set(key, text)
  }
}

/** Serializes the running instances that have been healthy. Returns undefined if there are none. */
function renderService(service: ServiceRecord | undefined): string | undefined {
  const serving = service?.instances.filter(record => record.healthyAtMs !== null && record.endedAtMs === null) ?? []
  if (service === undefined || serving.length === 0) return undefined
  const instances = serving.map(record => {
    const { serviceId, instanceId, host, port, extraPorts, startedAtMs, healthyAtMs, extra } = record
    return { serviceId, instanceId, host, port, extraPorts, startedAtMs, healthyAtMs, extra }
  })
  const saved: SavedService = { definition: service.definition, requested: service.requested, instances }
  return JSON.stringify(saved)
}
