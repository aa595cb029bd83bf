import type { CancelTimer, InstanceId, Logger, RouterId, ServiceId } from '@waiter/base'
import type { MemberChange, MemberId } from '@waiter/gossip'
import type { PeerChange } from '@waiter/protocol'
import type { EjectionReport, Suspicion } from '@waiter/slots'
import type { ServiceRuntime } from '../services/service-runtime.ts'
import { AdviceBoard } from './advice-board.ts'
import type { GossipMember } from './gossip-member.ts'
import { MemberLog } from './member-log.ts'
import {
  ABOUT_KEY,
  type AboutRouter,
  chooseLoads,
  EJECTED_PREFIX,
  ejectedKey,
  LOAD_PREFIX,
  LOOP_KEY,
  parseAbout,
  renderAbout,
  renderLoad,
  renderObservation,
  roundLoopDelay,
} from './row.ts'

export interface RouterGossipSettings {
  /** How often the router publishes its load, if it has changed. */
  readonly loadIntervalMs: number
  /** The load is published for at most this many services, the busiest first. */
  readonly loadServicesMax: number
  /** Whether to publish this router's ejections and use those of other routers. */
  readonly sharesEjections: boolean
}

export interface RouterGossipOptions {
  readonly settings: RouterGossipSettings
  /** The services of this router. */
  readonly table: {
    listBusy(): readonly ServiceRuntime[]
    runtimes(): Iterable<ServiceRuntime>
    get(id: ServiceId): ServiceRuntime | undefined
  }
  readonly nowMs: () => number
  /** Runs a job at an interval, without keeping the process alive. */
  readonly repeat: (intervalMs: number, job: () => void) => CancelTimer
  readonly log: Logger
}

/** The limit on ejections that this router publishes. */
const SHARED_MAX = 256
/** Shorter ejections are not published, because they would end before other routers receive them. */
const SHARED_MS_MIN = 500
/**
 * The router publishes its event loop delay once for every this many times that it checks whether to publish its load.
 */
const LOOP_EVERY = 10
/** The limit on seed addresses, through which this router contacts routers that are not gossip members yet. */
const SEEDS_MAX = 1_024

/**
 * Publishes this router's identity, load and ejections by gossip, and reads those of other routers. The data is only
 * advisory, so a router also works without gossip.
 */
export class RouterGossip {
  readonly advice: AdviceBoard = new AdviceBoard()
  readonly #options: RouterGossipOptions
  readonly #memberLog: MemberLog
  readonly #seeds = new Map<RouterId, string>()
  /** When each published ejection ends. */
  readonly #shared = new Map<ServiceId, ReadonlyMap<InstanceId, number>>()
  #sharedCount = 0
  #ejections = 0
  /** The number of ejections that were not published because a count or size limit was reached. */
  unshared = 0
  #about: AboutRouter | undefined
  #loads = new Set<ServiceId>()
  #rounds = 0
  #member: GossipMember | undefined
  #cancelRounds: CancelTimer | undefined

  constructor(options: RouterGossipOptions) {
    this.#options = options
    this.#memberLog = new MemberLog(options.log, options.nowMs)
  }

  /** This router's membership, or undefined while it is not in the group. */
  get member(): GossipMember | undefined {
    return this.#member
  }

  /** Starts gossiping as the given member. */
  join(member: GossipMember): void {
    this.#member = member
    member.setSeeds([...this.#seeds.values()])
    if (this.#about !== undefined) member.set(ABOUT_KEY, renderAbout(this.#about))
    this.#shared.clear()
    this.#sharedCount = 0
    this.#loads.clear()
    this.#rounds = 0
    for (const runtime of this.#options.table.runtimes()) this.noteSuspicions(runtime)
    this.#tellLoad()
    this.#cancelRounds?.()
    this.#cancelRounds = this.#options.repeat(this.#options.settings.loadIntervalMs, () => this.#tellLoad())
  }

  /** Stops publishing, and drops the data of other routers, after this router has left the gossip group. */
  quit(): void {
    const ids = this.#member?.members().map(({ id }) => id) ?? []
    this.#member = undefined
    this.#cancelRounds?.()
    for (const id of ids) this.#receive(id)
  }

  /** Publishes the router's identity, which is known once it listens. */
  introduce(about: AboutRouter): void {
    this.#about = about
    this.#member?.set(ABOUT_KEY, renderAbout(about))
  }

  /** Applies the leader's list of routers, and contacts those that are not gossip members yet. */
  applyPeers({ isFull, peers, dead }: PeerChange): void {
    if (isFull) this.#seeds.clear()
    for (const { routerId, gossipAddress } of peers)
      if (gossipAddress && this.#seeds.size < SEEDS_MAX) this.#seeds.set(routerId, gossipAddress)
    for (const routerId of dead) this.#seeds.delete(routerId)
    this.#member?.setSeeds([...this.#seeds.values()])
  }

  onMember(change: MemberChange): void {
    this.#memberLog.tell(change)
    // The data that a member has published stays valid while it is only suspected of having failed, until it is
    // declared dead.
    if (change.state !== 'suspect') this.#receive(change.id)
  }

  onRow(id: MemberId): void {
    this.#receive(id)
  }

  /** Checks whether gossip considers this router process alive. A suspected member counts as alive. */
  reaches(routerId: RouterId): boolean {
    return this.#listPresent().some(about => about.routerId === routerId)
  }

  /** Lists the URLs of the routers that gossip has not declared dead. */
  listUrls(): readonly string[] {
    return this.#listPresent().map(({ httpUrl }) => httpUrl)
  }

  #listPresent(): readonly AboutRouter[] {
    const present = this.#member?.members().filter(({ state }) => state === 'alive' || state === 'suspect') ?? []
    return present.flatMap(({ id }) => aboutOf(this.#member, id) ?? [])
  }

  /** Returns the ejections that other routers report for a service's instances. */
  adviceOn(serviceId: ServiceId): readonly EjectionReport[] {
    return this.advice.against(serviceId)
  }

  /** Publishes a change in the instances that this router has ejected. */
  noteSuspicions(runtime: ServiceRuntime): void {
    if (this.#member === undefined || !this.#options.settings.sharesEjections) return
    this.#share(this.#member, runtime.id, runtime.machine.suspicions())
  }

  #share(member: GossipMember, serviceId: ServiceId, suspicions: readonly Suspicion[]): void {
    const nowMs = this.#options.nowMs()
    const before = this.#shared.get(serviceId)
    const now = new Map<InstanceId, number>()
    for (const { instanceId, untilMs, consecutiveFailures: failures } of suspicions) {
      const leftMs = Math.round(untilMs - nowMs)
      if (leftMs < SHARED_MS_MIN) continue
      const known = before?.get(instanceId)
      if (known === untilMs) {
        now.set(instanceId, untilMs)
        continue
      }
      const hasRoom = known !== undefined || this.#sharedCount - (before?.size ?? 0) + now.size < SHARED_MAX
      const value = renderObservation({ serviceId, failures, ejection: ++this.#ejections })
      if (hasRoom && member.set(ejectedKey(instanceId), value, leftMs)) now.set(instanceId, untilMs)
      else this.unshared++
    }
    for (const instanceId of before?.keys() ?? []) if (!now.has(instanceId)) member.delete(ejectedKey(instanceId))
    this.#sharedCount += now.size - (before?.size ?? 0)
    if (now.size === 0) this.#shared.delete(serviceId)
    else this.#shared.set(serviceId, now)
  }

  stop(): void {
    this.#cancelRounds?.()
    this.#member = undefined
  }

  #receive(from: MemberId): void {
    const { settings, nowMs, table } = this.#options
    if (!settings.sharesEjections) return
    const entries = this.#member?.entries(from, EJECTED_PREFIX) ?? []
    const reporter = entries.length === 0 ? from : (aboutOf(this.#member, from)?.nodeId ?? from)
    const changed = this.advice.receive(from, reporter, { entries, nowMs: nowMs() })
    for (const serviceId of changed) table.get(serviceId)?.advise(this.advice.against(serviceId))
  }

  /** Publishes only the load figures that have changed, so an idle router sends almost nothing. */
  #tellLoad(): void {
    const member = this.#member
    if (member === undefined) return
    const { table, settings } = this.#options
    for (const serviceId of this.#shared.keys())
      if (table.get(serviceId) === undefined) this.#share(member, serviceId, [])
    const loads = new Set<ServiceId>()
    for (const { serviceId, ...load } of chooseLoads(table.listBusy().map(loadOf), settings.loadServicesMax))
      if (member.set(LOAD_PREFIX + serviceId, renderLoad(load))) loads.add(serviceId)
    for (const serviceId of this.#loads) if (!loads.has(serviceId)) member.delete(LOAD_PREFIX + serviceId)
    this.#loads = loads
    if (this.#rounds++ % LOOP_EVERY > 0) return
    member.set(LOOP_KEY, String(roundLoopDelay(member.status().loopDelayP99Ms)))
  }
}

/** Reads a member's self-description. */
export function aboutOf(member: GossipMember | undefined, id: MemberId): AboutRouter | undefined {
  return parseAbout(member?.entries(id, ABOUT_KEY)[0]?.value)
}

function loadOf({ id, counts, machine }: ServiceRuntime) {
  return { serviceId: id, outstanding: counts.outstanding, waiting: machine.waiting }
}
