import { type InstanceId, type Millis, MS_PER_SECOND, momentOf } from '@waiter/base'
import {
  type Bound,
  boundOf,
  chooseStandbyStops,
  decisionOf,
  rankStandby,
  type ScaleDecision,
  STANDBY_START_SECONDS_MIN,
  type StandbyCandidate,
} from '@waiter/scaling'
import type { StandbyNote, StandbyRecord } from '@waiter/schedulers'
import { LoggedDecision } from '../services/decision-log.ts'
import type { ManagedService } from '../services/managed-service.ts'
import type { Shown, Standby } from '../services/service-owners.ts'
import { isEnded, isOutOfReach, startSecondsOf, type TrackedInstance } from '../services/tracked-instance.ts'
import type { LeaderState } from '../state/leader-state.ts'
import { RETRY_MS } from './scale-actions.ts'
import { SleepLog } from './sleep-log.ts'
import { findStandbyObstacle } from './standby-obstacle.ts'

const NEVER = Number.POSITIVE_INFINITY
const STAYS = boundOf('standby', { atLeast: 1, reason: 'No instance is needed, and the last one stays on standby.' })

/** An instance that its platform has confirmed to be on standby. */
interface Member extends StandbyCandidate {
  readonly service: ManagedService
  readonly report: StandbyRecord
}

/**
 * Keeps the last instances of idle services on standby, within each host's memory budget. An instance leaves standby
 * when its service is needed again, or through an ordinary removal, so that a request which arrives meanwhile is served.
 */
export class StandbyKeeper {
  readonly sleeps: SleepLog = new SleepLog()
  readonly #state: LeaderState
  readonly #standbys = new WeakMap<ManagedService, Standby>()
  readonly shown: Shown<Standby> = this.#standbys
  readonly #members = new Map<ManagedService, Member>()
  readonly #places = new Map<string, Set<Member>>()
  /** The instances that are being removed from standby. They still hold their room, and rising load may spare them. */
  readonly #leaving = new Map<ManagedService, InstanceId>()
  /** The latest call to the scheduler for each service. The next call waits for it. */
  readonly #calls = new WeakMap<ManagedService, Promise<unknown>>()

  constructor(state: LeaderState) {
    this.#state = state
  }

  get isEmpty(): boolean {
    return this.#members.size === 0 && this.#leaving.size === 0
  }

  /** Returns true if the service's instance has left standby and is about to end. On a lost host it cannot end. */
  isMakingRoom(service: ManagedService): boolean {
    const instanceId = this.#leaving.get(service)
    return instanceId !== undefined && !isOutOfReach(service.instances.get(instanceId))
  }

  /** Lists the services that are on standby, least useful first. */
  rank(): readonly ManagedService[] {
    const nowSeconds = this.#state.clock.nowMs() / MS_PER_SECOND
    return rankStandby(this.#members.values(), nowSeconds).map(({ service }) => service)
  }

  /** Takes over an instance that an earlier leader has put on standby. */
  adopt(service: ManagedService): void {
    const record = service.staying().find(({ reported }) => reported.standby !== undefined)?.reported
    if (record?.standby === undefined || service.standby !== undefined) return
    const { note } = record.standby
    const sinceMs = momentOf(note.sinceMs, this.#state.clock)
    this.sleeps.fallAsleep(service.id, sinceMs, { wakes: note.wakes, sleptSeconds: note.sleptSeconds })
    this.#standbys.set(service, { instanceId: record.instanceId, sinceMs, note })
  }

  /** Returns the bound that keeps an instance on standby. */
  findBound(service: ManagedService, from: number): Bound | undefined {
    // A platform may lower its count before it reports that the instance has ended. Nothing replaces that instance.
    return service.standby !== undefined && from > 0 ? STAYS : undefined
  }

  /**
   * Puts a last instance that would stop on standby, if it may stay.
   *
   * @param to the number of instances that all other rules give
   */
  offer(service: ManagedService, from: number, to: number, wish: ScaleDecision, nowMs: Millis): void {
    const { settings, scheduler, clock } = this.#state
    if (service.standby !== undefined || !settings.standbyMemMb || scheduler.setStandby === undefined) return
    if (to > 0) this.sleeps.wake(service.id, nowMs)
    const record = from === 1 && to === 0 ? this.#findLast(service, nowMs) : undefined
    if (record === undefined) return
    const history = this.sleeps.fallAsleep(service.id, nowMs)
    const note = { ...history, sinceMs: clock.wallMs(), lastRequestMs: service.loads.lastRequestMs }
    const standby = { instanceId: record.instanceId, sinceMs: nowMs, note }
    this.#standbys.set(service, standby)
    this.#leaving.delete(service)
    const { reason } = wish
    void this.#tell(service, record.instanceId, note).then(isAccepted => {
      if (!isAccepted && service.standby === standby) this.#remove(service, reason, false)
    })
  }

  /** Returns the service's only instance if it may go on standby. */
  #findLast(service: ManagedService, nowMs: Millis): TrackedInstance | undefined {
    const [record, other] = service.staying()
    if (record === undefined || other !== undefined) return undefined
    const hasWork = service.loads.outstanding > 0 || service.loads.asyncInstances(nowMs).size > 0
    if (hasWork || service.obstacles.shortage !== null || service.obstacles.lockWait !== null) return undefined
    const isWorthIt = startSecondsOf(record) > STANDBY_START_SECONDS_MIN
    return isWorthIt && this.#findObstacle(service, record, nowMs) === undefined ? record : undefined
  }

  /** Ends the standby of a service that is needed again or may not stay. @returns when the next review is due */
  review(service: ManagedService, nowMs: Millis): Millis {
    const { standby } = service
    const instanceId = standby?.instanceId ?? this.#leaving.get(service)
    if (instanceId === undefined) return NEVER
    const record = service.instances.get(instanceId)
    if (record === undefined || isEnded(record)) this.forget(service)
    // An instance that answers its last busy check with "busy" has work to finish, so it is not idle any more.
    else if (service.removals.get(instanceId)?.stay === 'busy') this.resume(service, nowMs)
    else if (service.removals.has(instanceId) || service.deletion !== undefined) this.#leave(service, instanceId)
    else if (standby === undefined || this.#isNeeded(service, standby)) this.resume(service, nowMs)
    // A new leader stops no instance before the routers have reported.
    else if (nowMs < this.#state.settledAtMs) return this.#state.settledAtMs
    else {
      const obstacle = this.#findObstacle(service, record, nowMs)
      const report = record.reported.standby
      if (obstacle !== undefined) this.stop(service, obstacle)
      else if (report !== undefined) this.#update(service, standby, record, report)
    }
    return NEVER
  }

  /** Returns the instance on standby to service. */
  resume(service: ManagedService, nowMs: Millis): void {
    const instanceId = service.standby?.instanceId ?? this.#leaving.get(service)
    if (instanceId === undefined) return
    if (this.#members.has(service))
      service.journal.note('standby-ended', 'It is needed again, and no instance has to start.', this.#state.clock)
    this.sleeps.wake(service.id, nowMs)
    this.forget(service)
    void this.#tellResumed(service, instanceId)
  }

  /** Stops the instance on standby. @param why a clause that completes "It was on standby, but" */
  stop(service: ManagedService, why: string): void {
    this.#remove(service, `It was on standby, but ${why}.`, true)
  }

  forget(service: ManagedService): void {
    this.#standbys.delete(service)
    this.#leaving.delete(service)
    if (this.#dropMember(service)) this.sleeps.noteMemory(service.id, undefined, this.#state.clock.nowMs())
  }

  #findObstacle(service: ManagedService, record: TrackedInstance, nowMs: Millis): string | undefined {
    return findStandbyObstacle(service, record, service.expired(nowMs, this.#state.settings.suspectAfterFailures).ids)
  }

  #isNeeded(service: ManagedService, { sinceMs, note }: Standby): boolean {
    const { loads, lastUsedMs } = service
    // The first reports that a new leader gets count all earlier requests as use, so only their times tell what is new.
    const wasUsed = loads.lastRequestMs > note.lastRequestMs || lastUsedMs > Math.max(sinceMs, this.#state.settledAtMs)
    return wasUsed || loads.outstanding > 0 || service.requested - service.pendingRemovals > 1
  }

  /** Applies the platform's latest report, and stops the instances for which its place has no memory. */
  #update(service: ManagedService, { sinceMs, note }: Standby, record: TrackedInstance, report: StandbyRecord): void {
    if (this.#members.get(service)?.report === report) return
    const { settings, clock } = this.#state
    const { memMb, place } = report
    const isNew = !this.#dropMember(service)
    const sinceSeconds = sinceMs / MS_PER_SECOND
    const member = { service, report, memMb, startSeconds: startSecondsOf(record), history: note, sinceSeconds }
    const neighbours = (this.#places.get(place) ?? new Set()).add(member)
    this.#members.set(service, member)
    this.#places.set(place, neighbours)

    const all = [...neighbours]
    const budgetMb = settings.standbyMemMb ?? 0
    const limitMb = all.reduce((least, one) => Math.min(least, one.report.placeMemMbMax ?? least), budgetMb)
    const why =
      limitMb < budgetMb
        ? `${place} is short of memory`
        : `the ${budgetMb} MiB of ${place} (scaling.standby-mem) had no room for it`
    for (const loser of chooseStandbyStops(all, limitMb, clock.nowMs() / MS_PER_SECOND)) this.stop(loser.service, why)
    if (service.standby === undefined) return
    this.sleeps.noteMemory(service.id, memMb, clock.nowMs())
    if (isNew) service.journal.note('standby-began', `Its idle instance keeps ${memMb} MiB on ${place}.`, clock)
  }

  #dropMember(service: ManagedService): boolean {
    const member = this.#members.get(service)
    if (member === undefined) return false
    const neighbours = this.#places.get(member.report.place)
    neighbours?.delete(member)
    if (neighbours?.size === 0) this.#places.delete(member.report.place)
    return this.#members.delete(service)
  }

  #remove(service: ManagedService, reason: string, isHurried: boolean): void {
    const { clock, log, isStopped } = this.#state
    if (service.standby === undefined || isStopped) return
    const { instanceId } = service.standby
    this.#leave(service, instanceId)
    this.#state.touch(service)
    const record = service.instances.get(instanceId)
    if (record === undefined || isEnded(record) || service.removals.has(instanceId)) return
    const sinceMs = clock.nowMs()
    log.info({ serviceId: service.id, victims: [instanceId], reason }, 'scaling down')
    service.decisions.add(new LoggedDecision(decisionOf(1, 0, reason), service.scaler.policyName, sinceMs))
    service.beginRemoval(instanceId, { reason, sinceMs, isStopping: false, isHurried })
  }

  #leave(service: ManagedService, instanceId: InstanceId): void {
    this.forget(service)
    this.#leaving.set(service, instanceId)
  }

  /** Repeats the call until the platform has accepted it. Otherwise the instance would not be replaced if it died. */
  async #tellResumed(service: ManagedService, instanceId: InstanceId): Promise<void> {
    if (await this.#tell(service, instanceId, null)) return
    this.#state.later(RETRY_MS, () => {
      const record = service.staying().find(one => one.instanceId === instanceId)
      const isKnown = this.#state.services.get(service.id) === service
      if (isKnown && record?.reported.standby !== undefined && service.standby === undefined)
        void this.#tellResumed(service, instanceId)
    })
  }

  /** Calls the scheduler. A failed call counts as a refusal. */
  #tell(service: ManagedService, instanceId: InstanceId, note: StandbyNote | null): Promise<boolean> {
    const { scheduler, fence, log } = this.#state
    const instance = { serviceId: service.id, instanceId }
    const call = Promise.resolve(this.#calls.get(service))
      .then(async () => (await scheduler.setStandby?.(instance, note, fence)) ?? false)
      .catch(error => {
        log.warn({ err: error, ...instance }, `could not ${note === null ? 'end' : 'begin'} the standby of an instance`)
        return false
      })
    this.#calls.set(service, call)
    return call
  }
}
