import { type Millis, MS_PER_SECOND, type ServiceId } from '@waiter/base'
import type { ServiceStatus, StatusCursor } from '@waiter/status'
import type { ManagedService } from '../services/managed-service.ts'

/** The limit on services per call, so that a call does not delay the leader's other work. */
const PAGE_ROWS_MAX = 1_000
/**
 * How many service statuses are refreshed per second when only their statistics have changed. The limit bounds the
 * leader's work in a busy cluster.
 */
export const FIGURE_ROWS_PER_SECOND = 200
/** The lower update rate for calm services: those with steady load, no queue and no new errors. */
export const CALM_ROWS_PER_SECOND = 20
/**
 * A calm service's status is refreshed at the normal rate once it is this old, because its statistics cover only the
 * last minute.
 */
const CALM_MS_MAX = 60_000
const FIGURE_ROWS_MIN = 20
/** The pause between two scans for changes grows with the number of services: one second for 10,000. */
const PAUSE_MS_PER_SERVICE = 0.1
/** The statistics of the last minute are refreshed at this interval, even without traffic. */
const AGING_MS = 5_000
/**
 * Each removed service leaves a tombstone entry in the feed of status changes. After this many, the feed is rebuilt
 * from scratch to free them.
 */
const REMOVALS_MAX = 10_000

interface Entry {
  readonly id: ServiceId
  readonly revision: number
  /** The serialized status, or undefined if the service was removed. */
  readonly json: string | undefined
  /** The service's event count when this entry was rendered. */
  readonly events: number | undefined
  readonly updates: number | undefined
  readonly sources: unknown
  readonly atMs: Millis
  readonly agesAtMs: Millis
  /** The result of `outlineOf` when the entry was rendered. Undefined unless the service was running steadily. */
  readonly outline: string | undefined
}

/** Assigns revisions to changes of service status. Each change is serialized once, however many routers read it. */
export class StatusFeed {
  readonly #epoch: string
  readonly #services: ReadonlyMap<ServiceId, ManagedService>
  readonly #describe: (id: ServiceId) => ServiceStatus | undefined
  /** The entries, ordered by revision. */
  readonly #entries = new Map<ServiceId, Entry>()
  readonly #due: Set<ServiceId>
  /** The services with changed statistics, in the order in which they will be updated. */
  readonly #queued = new Set<ServiceId>()
  readonly #calm = new Set<ServiceId>()
  #revision = 0
  #removals = 0
  #searchedAtMs: Millis = Number.NEGATIVE_INFINITY

  constructor(
    epoch: string,
    services: ReadonlyMap<ServiceId, ManagedService>,
    stopped: Iterable<ServiceId>,
    describe: (id: ServiceId) => ServiceStatus | undefined,
  ) {
    this.#epoch = epoch
    this.#services = services
    this.#due = new Set([...services.keys(), ...stopped])
    this.#describe = describe
  }

  get isWornOut(): boolean {
    return this.#removals > REMOVALS_MAX
  }

  /** Queues a status update for a service that has stopped or that the leader has forgotten. */
  mark(id: ServiceId): void {
    this.#due.add(id)
  }

  /** Returns the changes after the cursor, as JSON of `StatusChanges`. */
  read(cursor: StatusCursor, nowMs: Millis): string {
    if (nowMs >= this.#searchedAtMs + this.#services.size * PAUSE_MS_PER_SERVICE) this.#search(nowMs)
    for (const id of take(this.#due, PAGE_ROWS_MAX)) this.#update(id, nowMs)
    let revision = cursor.epoch === this.#epoch ? cursor.revision : 0
    const changed: string[] = []
    const removed: ServiceId[] = []
    for (const entry of this.#entries.values()) {
      if (revision === this.#revision || changed.length >= PAGE_ROWS_MAX) break
      if (entry.revision <= revision) continue
      revision = entry.revision
      if (entry.json === undefined) removed.push(entry.id)
      else changed.push(entry.json)
    }
    const moreFollows = revision < this.#revision || this.#due.size > 0
    const rest = JSON.stringify({ epoch: this.#epoch, revision, removed, moreFollows })
    return `{"changed":[${changed.join(',')}],${rest.slice(1)}`
  }

  #search(nowMs: Millis): void {
    for (const service of this.#services.values()) {
      const { id, journal, references } = service
      const entry = this.#entries.get(id)
      if (entry?.events !== journal.revision || entry.sources !== references.sourceTokens) this.#due.add(id)
      else if (entry.updates !== journal.updates || nowMs >= entry.agesAtMs)
        this.#queueOf(service, entry, nowMs).add(id)
    }
    const seconds = (nowMs - this.#searchedAtMs) / MS_PER_SECOND
    for (const id of take(this.#queued, Math.max(FIGURE_ROWS_MIN, seconds * FIGURE_ROWS_PER_SECOND))) this.#due.add(id)
    for (const id of take(this.#calm, Math.max(FIGURE_ROWS_MIN, seconds * CALM_ROWS_PER_SECOND))) this.#due.add(id)
    this.#searchedAtMs = nowMs
  }

  #queueOf(service: ManagedService, { atMs, outline }: Entry, nowMs: Millis): Set<ServiceId> {
    return nowMs < atMs + CALM_MS_MAX && outline === outlineOf(service) ? this.#calm : this.#queued
  }

  #update(id: ServiceId, nowMs: Millis): void {
    const status = this.#describe(id)
    const service = this.#services.get(id)
    const known = this.#entries.get(id)
    const json = status && JSON.stringify(status)
    const isSame = known !== undefined && known.json === json
    if (!isSame) this.#entries.delete(id)
    if (status === undefined) this.#removals += 1
    this.#calm.delete(id)
    this.#entries.set(id, {
      id,
      revision: isSame ? known.revision : ++this.#revision,
      json,
      events: service?.journal.revision,
      updates: service?.journal.updates,
      sources: service?.references.sourceTokens,
      atMs: nowMs,
      agesAtMs: service && status && isAging(status) ? nowMs + AGING_MS : Number.POSITIVE_INFINITY,
      outline: service && status && isCalm(status) ? outlineOf(service) : undefined,
    })
  }
}

/** Returns true if time alone can change the status: figures leave the last minute, or a wait becomes long. */
function isAging({ recent, waiting, state, facts }: ServiceStatus): boolean {
  return Boolean(recent?.requests || recent?.delay) || waiting > 0 || state === 'starting' || facts !== undefined
}

function isCalm({ state, facts, waiting, successions }: ServiceStatus): boolean {
  return state === 'running' && facts === undefined && waiting === 0 && successions.length === 0
}

/** Returns a fingerprint of the facts that viewers should see promptly. Load counts only when it doubles or halves. */
function outlineOf({ requested, loads, traffic, successions }: ManagedService): string {
  return `${requested} ${loads.waiting + loads.sessionWaiting} ${Math.clz32(loads.outstanding >> 1)} ${traffic.errors} ${successions.size}`
}

/** Removes and returns the first `count` ids of the set. */
function take(ids: Set<ServiceId>, count: number): readonly ServiceId[] {
  const taken = ids.values().take(Math.ceil(count)).toArray()
  for (const id of taken) ids.delete(id)
  return taken
}
