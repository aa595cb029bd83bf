import { alignPause, type Clock, type Logger, type ServiceId, sleep } from '@waiter/base'
import { type ServiceDefinition, STORE_PREFIXES } from '@waiter/services'
import type { InstanceFacts } from '../platform/instance-records.ts'
import type { LeaderStore, StoreEntry } from '../platform/leader-store.ts'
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
  /** The stored entries, by key without the prefix. */
  readonly #stored = new Map<string, Omit<StoreEntry, 'key'>>()
  readonly #changed = new Set<ServiceId>()

  constructor(options: CheckpointOptions) {
    this.#options = options
    this.#prefix = `${STORE_PREFIXES.checkpoints}${options.platform}/`
  }

  /** Reads what the previous leader saved. An unreadable or old checkpoint counts as empty. */
  async load(): Promise<readonly SavedService[]> {
    const { store, platform, log } = this.#options
    try {
      const texts: string[] = []
      for await (const entry of store.list(this.#prefix)) {
        const key = entry.key.slice(this.#prefix.length)
        this.#stored.set(key, entry)
        if (!key.startsWith(SERVICE_PREFIX)) continue
        this.markChanged(key.slice(SERVICE_PREFIX.length))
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
    this.#changed.add(id)
  }

  /** Saves changes until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, platform, log } = this.#options
    let isFailing = false
    while (!signal.aborted) {
      try {
        await this.#save(signal)
        isFailing = false
      } catch (error) {
        if (!isFailing && !signal.aborted)
          log.warn({ err: error, platform }, 'cannot save the instance list for the next leader; retrying')
        isFailing = true
      }
      await sleep(clock, alignPause(clock, SAVE_EVERY_MS), signal)
    }
  }

  async #save(signal: AbortSignal): Promise<void> {
    const { find, clock } = this.#options
    for (const id of [...this.#changed]) {
      if (signal.aborted) return
      this.#changed.delete(id)
      await this.#write(SERVICE_PREFIX + id, renderService(find(id))).catch(error => {
        this.markChanged(id)
        throw error
      })
    }
    const hasServices = this.#stored.size > (this.#stored.has(CONFIRMED_KEY) ? 1 : 0)
    if (!hasServices) await this.#write(CONFIRMED_KEY, undefined)
    else if (this.#ageMs() >= CONFIRM_EVERY_MS) await this.#write(CONFIRMED_KEY, String(Math.floor(clock.wallMs())))
  }

  #ageMs(): number {
    return Math.abs(this.#options.clock.wallMs() - Number(this.#stored.get(CONFIRMED_KEY)?.value ?? 0))
  }

  async #write(key: string, value: string | undefined): Promise<void> {
    const known = this.#stored.get(key)
    if (known?.value === value) return
    const outcome = await this.#options.store.compareAndSet(this.#prefix + key, known?.version ?? 0, value)
    this.#stored.delete(key)
    if (outcome.kind === 'conflict') {
      if (outcome.current !== undefined) this.#stored.set(key, outcome.current)
      throw new Error(`${this.#prefix}${key} has changed in the store`)
    }
    if (value !== undefined) this.#stored.set(key, { value, version: outcome.version })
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
