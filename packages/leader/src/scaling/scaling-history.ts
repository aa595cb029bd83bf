import {
  attempt,
  type LeaderWriter,
  type Millis,
  RECORDS_AT_ONCE,
  type ServiceId,
  type WorkQueue,
  wallTimeOf,
} from '@waiter/base'
import { STORE_PREFIXES } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import type { Restored } from '../services/service-scaler.ts'
import type { LeaderState } from '../state/leader-state.ts'

const PREFIX = STORE_PREFIXES.scalingHistory
export const HISTORIES_MAX = 10_000
/** The delay before a history joins the next batch. Histories change slowly, so losing the last minute is harmless. */
const SAVE_AFTER_MS = 58_000
/**
 * Histories are written in batches, which share a round of Raft and its fsync on every control node. The writer would
 * split a larger batch into two rounds.
 */
const BATCH = { everyMs: 2_000, writesMax: RECORDS_AT_ONCE }
const RETRY_MS = 5_000

interface HistoryRecord {
  readonly learned: readonly number[]
  /** Absent unless a first answer was slow. */
  readonly 'warm-up'?: readonly number[] | undefined
  /** When the service was last used, by the wall clock. */
  readonly 'used-at': Millis
}

/** Persists what scaling policies have learned, for the next leader and for services that are started again. */
export class ScalingHistory {
  readonly #state: LeaderState
  readonly #writer: LeaderWriter
  /** The stored histories, in the order in which they were written. */
  readonly #stored = new Map<ServiceId, string>()
  /** The services with unsaved history. Nothing is saved until the histories have been loaded. */
  readonly #unsaved: WorkQueue<ManagedService>
  #nextBatch: Promise<void> | undefined
  #loading: Promise<void> | undefined

  constructor(state: LeaderState) {
    this.#state = state
    this.#writer = state.openWriter(PREFIX, 'serviceId')
    this.#unsaved = state.openQueue({ work: service => this.#save(service), atOnce: BATCH.writesMax, isPaused: true })
  }

  /** Reads all histories when the first is needed. Scaling does not wait for this. */
  async #load(): Promise<void> {
    const { services, options, clock, log } = this.#state
    try {
      const entries = await Array.fromAsync(options.store.list(PREFIX))
      for (const entry of entries.sort((a, b) => a.version - b.version))
        this.#stored.set(entry.key.slice(PREFIX.length), entry.value)
    } catch (error) {
      log.warn({ err: error }, 'could not read the habits of services; retrying')
      this.#state.later(RETRY_MS, () => void this.#load())
      return
    }
    for (const service of services.values()) {
      if (!this.#stored.has(service.id) || service.scaler.policyName !== 'adaptive') continue
      service.scaler.restart(this.find(service), clock.nowMs())
      this.#state.touch(service)
    }
    this.#unsaved.start()
  }

  find(service: ManagedService): Restored {
    if (service.scaler.policyName !== 'adaptive') return undefined
    this.#loading ??= this.#load()
    const record = parseRecord(this.#stored.get(service.id))
    if (record === undefined) return undefined
    // A running instance may have served requests since the last write.
    const idleMs =
      service.healthyCount > 0 && service.standby === undefined ? 0 : this.#state.clock.wallMs() - record['used-at']
    return { learned: record.learned, warmUp: record['warm-up'], idleSeconds: Math.max(0, idleMs) / 1_000 }
  }

  /** Schedules a save of the service's history after it has had traffic. */
  noteChange(service: ManagedService, nowMs: Millis): void {
    if (this.#unsaved.size >= HISTORIES_MAX) return
    this.#unsaved.markAfter(service, this.#state.delayToBeat(nowMs + SAVE_AFTER_MS - this.#state.clock.nowMs()))
  }

  async #save(service: ManagedService): Promise<void> {
    this.#nextBatch ??= new Promise(resolve => this.#state.later(this.#state.delayToBeat(BATCH.everyMs), resolve))
    await this.#nextBatch
    this.#nextBatch = undefined
    const { id, scaler, lastModifiedMs } = service
    const { clock } = this.#state
    const learned = scaler.learned()?.map(shorten)
    if (learned === undefined) return
    const [oldest] = this.#stored.keys()
    if (oldest !== undefined && this.#stored.size >= HISTORIES_MAX && !this.#stored.has(id))
      void this.#write(oldest, undefined)
    const warmUp = scaler.warmUp.learned?.map(shorten)
    const record: HistoryRecord = { learned, 'warm-up': warmUp, 'used-at': wallTimeOf(lastModifiedMs, clock) }
    await this.#write(id, JSON.stringify(record))
  }

  async #write(id: ServiceId, text: string | undefined): Promise<void> {
    this.#stored.delete(id)
    if (text !== undefined) this.#stored.set(id, text)
    // If the writer gives up, it logs why. The history is then only in memory.
    await this.#writer.put(id, text).catch(() => undefined)
  }
}

function shorten(value: number): number {
  return Number(value.toPrecision(4))
}

/** Parses a stored history. Returns undefined if it is corrupt. The policy validates the numbers. */
function parseRecord(text: string | undefined): HistoryRecord | undefined {
  if (text === undefined) return undefined
  const record = attempt((): HistoryRecord | null => JSON.parse(text))
  return Array.isArray(record?.learned) ? record : undefined
}
