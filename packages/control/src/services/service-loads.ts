import type { Clocks, InstanceId, Millis, RouterId } from '@waiter/base'
import type { ServiceLoadRow } from '../agent/leader-link.ts'
import { type MeteredTraffic, TrafficMeter } from './traffic-meter.ts'

const NO_SUSPECTS: ReadonlySet<InstanceId> = new Set()

/**
 * What routers report of one service, and the sums of that: kept up to date with every row, because they are asked for
 * far more often than any row is looked at.
 */
export class ServiceLoads {
  readonly #rows = new Map<RouterId, Remembered>()
  /** Routers with an instance that failed the last time. */
  #failing: Set<RouterId> | undefined
  readonly #meter = new TrafficMeter()
  #failingRevision = 0
  #outstanding = 0
  #waiting = 0
  #total = 0
  #lastRequestMs: Millis = 0

  get outstanding(): number {
    return this.#outstanding
  }

  get waiting(): number {
    return this.#waiting
  }

  /** Requests so far; those of routers that are gone stay counted. */
  get total(): number {
    return this.#total
  }

  get lastRequestMs(): Millis {
    return this.#lastRequestMs
  }

  /** Changes when `suspects` may answer something else. */
  get failingRevision(): number {
    return this.#failingRevision
  }

  /** How long the slowest request took that ended well lately. */
  get slowestSuccessMs(): number {
    let slowestMs = 0
    for (const row of this.#rows.values()) slowestMs = Math.max(slowestMs, row.slowestSuccessMs)
    return slowestMs
  }

  /**
   * For how long requests have run on an instance without an answer to any of them, or a part of one; undefined: none runs there.
   * A router that uses the slot of another one has no request there by its own count, but sees what comes.
   */
  unansweredMs(instanceId: InstanceId, nowMs: Millis): number | undefined {
    let longestMs: number | undefined
    let seenMs = Number.POSITIVE_INFINITY
    for (const { instances, reportedAtMs } of this.#rows.values())
      for (const one of instances) {
        if (one.instanceId !== instanceId || one.unansweredMs === undefined) continue
        const silentMs = one.unansweredMs + nowMs - reportedAtMs
        if (one.inUse > 0) longestMs = Math.max(longestMs ?? 0, silentMs)
        else seenMs = Math.min(seenMs, silentMs)
      }
    return longestMs === undefined ? undefined : Math.min(longestMs, seenMs)
  }

  of(routerId: RouterId): Readonly<Remembered> | undefined {
    return this.#rows.get(routerId)
  }

  rows(): IterableIterator<ServiceLoadRow> {
    return this.#rows.values()
  }

  entries(): IterableIterator<[RouterId, ServiceLoadRow]> {
    return this.#rows.entries()
  }

  /** Takes a router's newest row. What `of` answered before changes: rows come by the ten thousand, and are not kept. */
  set(routerId: RouterId, row: ServiceLoadRow, clocks: Clocks): void {
    const nowMs = clocks.nowMs()
    const known = this.#rows.get(routerId)
    this.#meter.advance(this, nowMs)
    if (known === undefined) this.#meter.addFirst(row, clocks.wallMs())
    else this.#meter.add(known, row, nowMs - known.reportedAtMs)
    this.#outstanding += row.outstanding - (known?.outstanding ?? 0)
    this.#waiting += row.waiting - (known?.waiting ?? 0)
    this.#total += row.total - (known?.total ?? 0)
    // A time in the future was reported before the clock was set back.
    this.#lastRequestMs = Math.min(clocks.wallMs(), Math.max(this.#lastRequestMs, row.lastRequestMs))
    if (known === undefined) this.#rows.set(routerId, rememberRow(row, nowMs))
    else updateRow(known, row, nowMs)
    this.#noteFailing(routerId, isAnyFailing(row))
  }

  /** The traffic since the last call. */
  takeTraffic(nowMs: Millis): MeteredTraffic {
    return this.#meter.take(this, nowMs)
  }

  /** A router has nothing to do with the service any more. Its requests have ended, one way or another. */
  drop(routerId: RouterId): void {
    const row = this.#rows.get(routerId)
    if (row === undefined) return
    this.#rows.delete(routerId)
    this.#outstanding -= row.outstanding
    this.#waiting -= row.waiting
    this.#noteFailing(routerId, false)
  }

  /** Requests in flight by instance, as routers reported last. */
  inUseByInstance(): ReadonlyMap<InstanceId, number> {
    const inUseByInstance = new Map<InstanceId, number>()
    for (const { instances } of this.#rows.values())
      for (const { instanceId, inUse } of instances)
        inUseByInstance.set(instanceId, (inUseByInstance.get(instanceId) ?? 0) + inUse)
    return inUseByInstance
  }

  /** Instances that clients may still ask about asynchronous requests. */
  asyncInstances(nowMs: Millis): ReadonlySet<InstanceId> {
    const ids = new Set<InstanceId>()
    for (const { instances, reportedAtMs } of this.#rows.values())
      for (const { instanceId, asyncMs = 0 } of instances) if (reportedAtMs + asyncMs > nowMs) ids.add(instanceId)
    return ids
  }

  /** Instances that failed some router so often in a row. */
  suspects(afterFailures: number): ReadonlySet<InstanceId> {
    if (this.#failing === undefined) return NO_SUSPECTS
    const suspects = new Set<InstanceId>()
    for (const routerId of this.#failing)
      for (const { instanceId, consecutiveFailures } of this.#rows.get(routerId)?.instances ?? [])
        if (consecutiveFailures >= afterFailures) suspects.add(instanceId)
    return suspects
  }

  #noteFailing(routerId: RouterId, isFailing: boolean): void {
    if (!isFailing && !this.#failing?.has(routerId)) return
    this.#failing ??= new Set()
    if (isFailing) this.#failing.add(routerId)
    else this.#failing.delete(routerId)
    this.#failingRevision += 1
  }
}

type Remembered = { -readonly [Key in keyof ServiceLoadRow]-?: ServiceLoadRow[Key] } & { reportedAtMs: Millis }

const EMPTY: readonly never[] = []

/** A decoded list has room for 16 more items, and a copy has none. */
function compact<Item>(list: readonly Item[]): readonly Item[] {
  return list.length === 0 ? EMPTY : list.slice()
}

function rememberRow(row: ServiceLoadRow, reportedAtMs: Millis): Remembered {
  return {
    serviceId: row.serviceId,
    outstanding: row.outstanding,
    outstandingMs: row.outstandingMs ?? 0,
    waiting: row.waiting,
    total: row.total,
    lastRequestMs: row.lastRequestMs,
    instances: compact(row.instances),
    finished: row.finished,
    failed: row.failed,
    refused: row.refused ?? 0,
    latencyCounts: compact(row.latencyCounts),
    slowestSuccessMs: row.slowestSuccessMs ?? 0,
    reportedAtMs,
  }
}

function updateRow(known: Remembered, row: ServiceLoadRow, reportedAtMs: Millis): void {
  known.outstanding = row.outstanding
  known.outstandingMs = row.outstandingMs ?? 0
  known.waiting = row.waiting
  known.total = row.total
  known.lastRequestMs = row.lastRequestMs
  if (!isSameUse(known.instances, row.instances)) known.instances = compact(row.instances)
  known.finished = row.finished
  known.failed = row.failed
  known.refused = row.refused ?? 0
  known.latencyCounts = compact(row.latencyCounts)
  known.slowestSuccessMs = row.slowestSuccessMs ?? 0
  known.reportedAtMs = reportedAtMs
}

/** A list that is replaced has usually become old garbage, which is expensive to collect. */
function isSameUse(known: ServiceLoadRow['instances'], reported: ServiceLoadRow['instances']): boolean {
  return (
    known.length === reported.length &&
    reported.every((one, at) => {
      const other = known[at]!
      return (
        one.inUse === other.inUse &&
        one.unansweredMs === other.unansweredMs &&
        one.asyncMs === other.asyncMs &&
        one.consecutiveFailures === other.consecutiveFailures &&
        one.instanceId === other.instanceId
      )
    })
  )
}

function isAnyFailing({ instances }: ServiceLoadRow): boolean {
  for (const { consecutiveFailures } of instances) if (consecutiveFailures > 0) return true
  return false
}
