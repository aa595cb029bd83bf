import { type LeaderWriter, MS_PER_SECOND, type ServiceId } from '@waiter/base'
import { isAsGood, nextWriteAt, WRITE_PAUSE_SECONDS } from '@waiter/scaling'
import { ordinaryIdOf, STORE_PREFIXES } from '@waiter/services'
import type { ManagedService } from '../services/managed-service.ts'
import { parseHandover, TROUBLE_MS_MAX, toStored } from '../services/stored-handover.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { isAutoTuned } from './feed-learner.ts'

const PREFIX = STORE_PREFIXES.learnedLevels
/** A record is written again if one of its times has fallen so far behind. */
const RENEW_MS = TROUBLE_MS_MAX / 2
const READ_RETRY_MS = 500
/** A record waits this long for its service, whose host may report late, or which a restart of the cluster has stopped. */
const UNCLAIMED_MS = 600_000

/**
 * Stores the level that `auto-tune` has learned for each service, a limit that is at work, and a reserve. Without them,
 * a new leader would stop instances that are needed, and flood those that are overloaded.
 */
export class StoredLevels {
  readonly #state: LeaderState
  readonly #writer: LeaderWriter
  /** The records of earlier leaders whose services this leader does not know yet. */
  readonly #unclaimed = new Map<ServiceId, string>()
  /** The services whose write or pause is under way, and for each whether another write must follow. */
  readonly #busy = new Map<ServiceId, boolean>()
  /** The time in seconds from which each service may be written again. */
  readonly #dueAt = new WeakMap<ManagedService, number>()

  constructor(state: LeaderState) {
    this.#state = state
    this.#writer = state.openWriter(PREFIX, 'serviceId')
  }

  /** Reads all records, and retries while this node leads. No service may be adopted before this resolves. */
  async load(): Promise<void> {
    const { options, log } = this.#state
    try {
      for await (const { key, value } of options.store.list(PREFIX))
        this.#unclaimed.set(key.slice(PREFIX.length), value)
    } catch (error) {
      log.warn({ err: error }, 'could not read the learned levels; retrying before scaling')
      await new Promise<void>(resolve => this.#state.later(READ_RETRY_MS, resolve))
      await this.load()
    }
  }

  /** Gives a service that is new to this leader the level that an earlier leader has stored, or that its version has shown before it was pinned. */
  recall(service: ManagedService): void {
    const text = this.#unclaimed.get(service.id)
    if (text === undefined) {
      const former = this.#state.services.get(ordinaryIdOf(service.definition))
      if (former === service || former?.storedLevel === undefined || !isAutoTuned(service)) return
      service.storedLevel = former.storedLevel
      this.#write(service.id)
      return
    }
    this.#unclaimed.delete(service.id)
    service.storedLevel = isAutoTuned(service) ? parseHandover(text, this.#state.clock.wallMs()) : undefined
    if (service.storedLevel === undefined) this.#write(service.id)
  }

  /** Removes the records that no service claims in time. A leader of 0.4.0 leaves them behind, for example. */
  sweepLater(): void {
    if (this.#unclaimed.size === 0) return
    this.#state.later(UNCLAIMED_MS, () => {
      for (const serviceId of this.#unclaimed.keys()) this.#write(serviceId)
      this.#unclaimed.clear()
    })
  }

  /** Stores the service's level if it has changed. Call it after each `feedLearner`. */
  follow(service: ManagedService): void {
    const { learner, storedLevel, scaler } = service
    const learned = learner?.learned
    const present = learned && toStored(learned, this.#state.clock.wallMs())
    const isRecent = isNear(storedLevel?.writtenAt, present?.writtenAt) && isNear(storedLevel?.lostAt, present?.lostAt)
    const countsAlike = !storedLevel?.countsStreams === !present?.countsStreams
    if (isRecent && countsAlike && isAsGood(storedLevel, present)) return
    // A new leader has no learner for the service until it knows the tokens, which choose the policy.
    if (!scaler.isChosen && isAutoTuned(service)) return
    service.storedLevel = present
    this.#write(service.id)
  }

  /** Removes the record of a service that the leader no longer has. */
  forget(service: ManagedService): void {
    if (service.storedLevel !== undefined) this.#write(service.id)
  }

  /** Brings a record up to date in the background: at once, or after the pause that follows its last write. */
  #write(serviceId: ServiceId): void {
    const isBusy = this.#busy.has(serviceId)
    this.#busy.set(serviceId, isBusy)
    if (isBusy) return
    const service = this.#state.services.get(serviceId)
    const level = service?.storedLevel
    const endPause = (): void => {
      const isDue = this.#busy.get(serviceId)
      this.#busy.delete(serviceId)
      if (isDue) this.#write(serviceId)
    }
    void this.#writer
      .put(serviceId, level && JSON.stringify(level))
      // The writer outlasts an outage by itself. If it gives up, it logs why.
      .catch(() => this.#busy.set(serviceId, true))
      .then(() => this.#state.later(MS_PER_SECOND * this.#takePause(service), endPause))
  }

  /** Counts a write, and returns the seconds until the next one. */
  #takePause(service: ManagedService | undefined): number {
    if (service === undefined) return WRITE_PAUSE_SECONDS
    const now = this.#state.clock.nowMs() / MS_PER_SECOND
    const dueAt = nextWriteAt(this.#dueAt.get(service) ?? Number.NEGATIVE_INFINITY, now)
    this.#dueAt.set(service, dueAt)
    return Math.max(0, dueAt - now)
  }
}

function isNear(storedMs: number | undefined, presentMs: number | undefined): boolean {
  return presentMs === undefined || presentMs < (storedMs ?? 0) + RENEW_MS
}
