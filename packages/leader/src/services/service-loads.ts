import {
  BoundedMap,
  type Clocks,
  type InstanceId,
  type Millis,
  NO_ENTRIES,
  type RouterId,
  type ServiceId,
  type Writable,
  withEntry,
} from '@waiter/base'
import type { ServiceLoadRow, WorkRow } from '@waiter/protocol'
import { type Hang, type Passage, RouterLag, type RouteWork, Timeline } from '@waiter/scaling'
import { HeadTotals } from './head-totals.ts'
import { type RouteDemand, RouteTotals } from './route-totals.ts'
import { countFailuresInRow, type KnownInstances, type LoadFigures, RouterLoad } from './router-load.ts'
import { type MeteredTraffic, TrafficMeter } from './traffic-meter.ts'

/** How requests have failed in a row. */
export type Accusation = 'failing' | 'unreachable'

/** A service for parts that only need its load. */
export interface LoadedService {
  readonly id: ServiceId
  readonly loads: ServiceLoads
}

const NOTHING: never[] = []
/** Twice the highest `max-instances`. Instances that have ended are the first to be dropped. */
const SESSION_TIMES_MAX = 4_000

/**
 * The routers' load reports for one service, and their sums. The sums are updated with every row, because they are read
 * far more often than the rows.
 */
export class ServiceLoads {
  readonly #rows = new Map<RouterId, RouterLoad>()
  /** The routers whose last request to some instance failed. */
  #failing: Set<RouterId> | undefined
  readonly #meter = new TrafficMeter()
  readonly heads: HeadTotals = new HeadTotals()
  /** Undefined until a router has been late with the service's answers. */
  lag: RouterLag | undefined
  /** Undefined while no route has requests or news. */
  #routes: RouteTotals | undefined
  /** Undefined while no router reports the times of requests. */
  #timeline: Timeline | undefined
  /** The routers that have hanging requests. Every review asks for those, and there are rarely any. */
  #hanging = 0
  #lastSessionMs: BoundedMap<InstanceId, Millis> | undefined
  /** Changes whenever a router reports while there are `accusations`, and when they end. */
  readonly failingRevision: number = 0
  readonly outstanding: number = 0
  readonly waiting: number = 0
  /** When the queue was last empty. */
  readonly waitingSinceMs: Millis = 0
  /** The total number of requests, including those of routers that have left. */
  readonly total: number = 0
  readonly lastRequestMs: Millis = 0

  get #own(): Writable<ServiceLoads> {
    return this
  }

  /** The requests that wait for the instance of their session. They are not part of `waiting`. */
  get sessionWaiting(): number {
    let count = 0
    for (const row of this.#rows.values()) count += row.sessionWaiting
    return count
  }

  /** Names one of the scheduled calls that run on the service's instances. */
  get runningCall(): string | undefined {
    for (const { runningCall } of this.#rows.values()) if (runningCall !== '') return runningCall
    return undefined
  }

  /** The duration of the slowest recent successful request. */
  get slowestSuccessMs(): number {
    let slowestMs = 0
    for (const row of this.#rows.values()) slowestMs = Math.max(slowestMs, row.slowestSuccessMs)
    return slowestMs
  }

  /**
   * Returns how long an instance has had requests without sending any response data, or undefined if it has no
   * requests. A router that borrows a slot does not report the slot as in use, but it does report the responses.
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

  /** Returns when a request of one of the instance's sessions was last seen, including at routers that have left. */
  lastSessionMs(instanceId: InstanceId): Millis | undefined {
    return this.#lastSessionMs?.get(instanceId)
  }

  /** Returns true while a request of one of the instance's sessions runs, or waits for a slot. */
  hasSessionRequests(instanceId: InstanceId): boolean {
    for (const { instances } of this.#rows.values())
      if (instances.some(one => one.instanceId === instanceId && one.sessionIdleMs === 0)) return true
    return false
  }

  of(routerId: RouterId): RouterLoad | undefined {
    return this.#rows.get(routerId)
  }

  rows(): IterableIterator<LoadFigures> {
    return this.#rows.values()
  }

  entries(): IterableIterator<[RouterId, LoadFigures]> {
    return this.#rows.entries()
  }

  /** Applies a router's latest load report. The object that `of` returns is updated in place to avoid garbage. */
  set(
    routerId: RouterId,
    row: Omit<ServiceLoadRow, 'serviceId'>,
    clocks: Clocks,
    instances: KnownInstances = NO_ENTRIES,
  ): void {
    const nowMs = clocks.nowMs()
    const known = this.#rows.get(routerId)
    const elapsedMs = nowMs - (known?.reportedAtMs ?? nowMs)
    this.#meter.advance(this, nowMs)
    if (known === undefined) this.#meter.addFirst(row, clocks.wallMs())
    else this.#meter.add(known, row, elapsedMs)
    if (row.work !== undefined) this.heads.add(known?.work, row.work, row.isFirst === true)
    if (row.work !== undefined && known?.work !== undefined) this.#noteLag(known.work, row.work, nowMs)
    if (row.routes?.length) this.#routes ??= new RouteTotals()
    this.#routes?.set(routerId, row.routes ?? NOTHING, nowMs)
    this.#noteTimings(routerId, row, known, nowMs)
    this.#own.outstanding += row.outstanding - (known?.outstanding ?? 0)
    if (this.waiting === 0) this.#own.waitingSinceMs = nowMs
    this.#own.waiting += row.waiting - (known?.waiting ?? 0)
    this.#own.total += row.total - (known?.total ?? 0)
    // Clamp to the present, because a time reported before the clock was set back may lie in the future.
    this.#own.lastRequestMs = Math.min(clocks.wallMs(), Math.max(this.lastRequestMs, row.lastRequestMs))
    const load = known ?? new RouterLoad()
    if (known === undefined) this.#rows.set(routerId, load)
    if (load.hangs.length > 0) this.#hanging -= 1
    load.update(row, instances, nowMs)
    if (load.hangs.length > 0) this.#hanging += 1
    for (const { instanceId, sessionIdleMs } of row.instances)
      if (sessionIdleMs !== undefined) this.#noteSession(instanceId, nowMs - sessionIdleMs)
    this.#noteFailing(routerId, countFailuresInRow(row) > 0)
  }

  /** Returns the traffic since the last call. */
  takeTraffic(nowMs: Millis): MeteredTraffic {
    return this.#meter.take(this, nowMs)
  }

  /** Returns the routes that have requests, or news since the last call. */
  takeRoutes(nowMs: Millis): readonly RouteWork[] {
    const routes = this.#routes?.take(nowMs) ?? NOTHING
    if (this.#routes?.isEmpty) this.#routes = undefined
    return routes
  }

  /** Returns some of the requests that have ended since the last call, with what they found at their instances. */
  takePassages(nowMs: Millis): readonly Passage[] {
    const passages = this.#timeline?.take(nowMs / 1_000) ?? NOTHING
    if (this.#timeline?.isIdle) this.#timeline = undefined
    return passages
  }

  /** Returns the requests on these routes, for each router that has any. */
  demandOn(routes: readonly string[]): ReadonlyMap<RouterId, RouteDemand> {
    return this.#routes?.demandOn(routes) ?? NO_ENTRIES
  }

  /** Removes a router's load when it stops following the service. Its requests count as ended. */
  drop(routerId: RouterId, nowMs: Millis): void {
    const row = this.#rows.get(routerId)
    if (row === undefined) return
    this.#rows.delete(routerId)
    if (row.hangs.length > 0) this.#hanging -= 1
    for (const { instanceId, sessionIdleMs } of row.instances)
      if (sessionIdleMs === 0) this.#noteSession(instanceId, nowMs)
    this.#routes?.drop(routerId, nowMs)
    this.#timeline?.drop(routerId)
    this.#own.outstanding -= row.outstanding
    this.#own.waiting -= row.waiting
    this.#noteFailing(routerId, false)
  }

  /** Returns the number of in-flight requests per instance, as last reported by the routers. */
  inUseByInstance(): ReadonlyMap<InstanceId, number> {
    const inUseByInstance = new Map<InstanceId, number>()
    for (const { instances } of this.#rows.values())
      for (const { instanceId, inUse } of instances)
        inUseByInstance.set(instanceId, (inUseByInstance.get(instanceId) ?? 0) + inUse)
    return inUseByInstance
  }

  /** Returns the number of upgraded connections of each instance that has any, and perhaps its answered event streams. */
  socketsByInstance(withStreams: boolean): ReadonlyMap<InstanceId, number> {
    let all: ReadonlyMap<InstanceId, number> = NO_ENTRIES
    for (const { instances } of this.#rows.values())
      for (const { instanceId, sockets = 0, streams = 0 } of instances) {
        const count = withStreams ? sockets + streams : sockets
        if (count > 0) all = withEntry(all, instanceId, (all.get(instanceId) ?? 0) + count)
      }
    return all
  }

  /** Returns the instances that clients may still poll for the results of asynchronous requests. */
  asyncInstances(nowMs: Millis): ReadonlySet<InstanceId> {
    const ids = new Set<InstanceId>()
    for (const { instances, reportedAtMs } of this.#rows.values())
      for (const { instanceId, asyncMs = 0 } of instances) if (reportedAtMs + asyncMs > nowMs) ids.add(instanceId)
    return ids
  }

  /** Returns the hanging requests of all routers, by instance. */
  hangs(): ReadonlyMap<InstanceId, Hang> {
    if (this.#hanging === 0) return NO_ENTRIES
    let all: ReadonlyMap<InstanceId, Hang> = NO_ENTRIES
    for (const { hangs, reportedAtMs } of this.#rows.values())
      for (const { instanceId, hanging, hangingMs, isOvertaken } of hangs) {
        const known = all.get(instanceId)
        all = withEntry(all, instanceId, {
          requests: hanging + (known?.requests ?? 0),
          sinceMs: Math.min(reportedAtMs - hangingMs, known?.sinceMs ?? reportedAtMs),
          isOvertaken: isOvertaken || known?.isOvertaken === true,
        })
      }
    return all
  }

  /** Returns the instances that have failed at least `afterFailures` times in a row at some router. */
  accusations(afterFailures: number): ReadonlyMap<InstanceId, Accusation> {
    let found: ReadonlyMap<InstanceId, Accusation> = NO_ENTRIES
    for (const routerId of this.#failing ?? [])
      for (const { instanceId, consecutiveFailures, isListening } of this.#rows.get(routerId)?.instances ?? []) {
        // A router that reaches the instance knows the most about it.
        if (consecutiveFailures < afterFailures || found.get(instanceId) === 'failing') continue
        found = withEntry(found, instanceId, isListening ? 'failing' : 'unreachable')
      }
    return found
  }

  #noteTimings(
    routerId: RouterId,
    row: Omit<ServiceLoadRow, 'serviceId'>,
    known: RouterLoad | undefined,
    nowMs: Millis,
  ): void {
    const now = nowMs / 1_000
    if (row.timings === undefined) {
      const hasHadRequests = row.total !== known?.total || known.outstanding > 0
      if (hasHadRequests) this.#timeline?.addGap(routerId, row.outstanding > row.waiting, now)
      return
    }
    if (this.#timeline === undefined) {
      this.#timeline = new Timeline()
      for (const [id, { outstanding, waiting }] of this.#rows)
        if (outstanding > waiting) this.#timeline.addGap(id, true, now)
    }
    this.#timeline.add(routerId, row.timings, now)
  }

  #noteLag(before: WorkRow, row: WorkRow, nowMs: Millis): void {
    if (row.lagMs <= before.lagMs || row.answers <= before.answers) return
    this.lag ??= new RouterLag()
    this.lag.add(row.lagMs - before.lagMs, row.answers - before.answers, nowMs)
  }

  #noteSession(instanceId: InstanceId, atMs: Millis): void {
    this.#lastSessionMs ??= new BoundedMap(SESSION_TIMES_MAX)
    this.#lastSessionMs.setNewest(instanceId, Math.max(atMs, this.#lastSessionMs.get(instanceId) ?? atMs))
  }

  #noteFailing(routerId: RouterId, isFailing: boolean): void {
    if (!isFailing && !this.#failing?.size) return
    this.#failing ??= new Set()
    if (isFailing) this.#failing.add(routerId)
    else this.#failing.delete(routerId)
    this.#own.failingRevision += 1
  }
}
