import type { InstanceId, RouterId, ServiceId } from '@waiter/base'
import type { QueuedRequest } from '../queue/queued-request.ts'
import { AGE_SLACK_MS } from '../queue/rivals.ts'
import { type Standing, standingOf } from '../queue/standing.ts'
import type { ReleaseStatus } from '../slot.ts'
import {
  type BorrowedUse,
  type FindService,
  KEEPS_MAX,
  LENDERS_MAX,
  NEED_REQUESTS_MAX,
  type NeedingRequest,
  queueKeyOf,
  type SharedService,
  type SlotGrant,
  type SlotNeed,
  type SlotReturn,
} from './borrow-types.ts'
import { BorrowedSlot } from './borrowed-slot.ts'

export interface SlotBorrowerOptions {
  readonly find: FindService
  readonly nowMs: () => number
  /**
   * Called once when messages for lenders are pending. It must schedule `collect` for the end of this event loop
   * iteration.
   */
  readonly onNews: () => void
}

/** The pending messages for one lender, which must handle `needs` before `returns`. */
export interface BorrowerNews {
  readonly needs: SlotNeed[]
  readonly returns: SlotReturn[]
}

interface Lender {
  readonly id: RouterId
  isConnected: boolean
  /** True if the lender was declared dead. It is kept while requests run on its slots, because it may return. */
  isDead: boolean
  /** The id of the last grant received on the current stream. */
  lastGrantId: number
  readonly held: Map<number, BorrowedSlot>
  /** The waiting requests that were reported to the lender, by `queueKeyOf`. */
  readonly sent: Map<string, Listed[]>
  returns: SlotReturn[]
}

/** A waiting request as it stood when the lenders were updated. */
interface Listed {
  readonly ticket: number
  readonly standing: Standing | undefined
}

/** The next requests of one queue, and the routers that may have slots for them. */
interface Wanted {
  readonly serviceId: ServiceId
  readonly pinnedTo: InstanceId | undefined
  readonly requests: readonly QueuedRequest[]
  readonly lenderIds: readonly RouterId[]
}

const NO_REQUESTS: readonly QueuedRequest[] = []
const NOBODY: readonly RouterId[] = []
const NOTHING: readonly Listed[] = []

/**
 * If a lending router already knows about this many of the requests at the head of the local queue, it is not sent an
 * update for the requests behind them.
 */
const KNOWN_ENOUGH = 2
/**
 * How long this router rejects borrowed slots of an instance that has become unreachable. Other routers may keep
 * lending such slots until they also learn that the instance is unreachable.
 */
const REFUSED_MS = 1_000
/** While routes and clients take turns, a slot is reused only for this long, because a lighter one may wait elsewhere. */
const SORTED_KEEP_MS = 100

/**
 * Borrows slots of other routers for requests that wait here (rules P1, P7 to P12). A slot goes to the request that is
 * next when it arrives.
 */
export class SlotBorrower {
  readonly #options: SlotBorrowerOptions
  readonly #lenders: Map<RouterId, Lender> = new Map()
  readonly #lendersByService: Map<ServiceId, readonly RouterId[]> = new Map()
  /** The lists of `#lendersByService` that are guesses. */
  readonly #guesses = new WeakSet<readonly RouterId[]>()
  /** The instances for which pinned requests waited when the lenders were last updated. */
  readonly #awaited: Map<ServiceId, readonly InstanceId[]> = new Map()
  readonly #dirty: Set<ServiceId> = new Set()
  /** For each unreachable instance, the time until which its slots are rejected. */
  readonly #refused: Map<InstanceId, number> = new Map()
  #hasNews = false
  /** Counts of borrowed slots, of the unused ones among them, and of the requests that they served. */
  borrowed = 0
  borrowedUnused = 0
  served = 0

  constructor(options: SlotBorrowerOptions) {
    this.#options = options
  }

  /** Sets the routers that hold slots of a service. An empty list removes the service. */
  setLenders(serviceId: ServiceId, lenderIds: readonly RouterId[]): void {
    if (lenderIds.length === 0) this.#lendersByService.delete(serviceId)
    else this.#lendersByService.set(serviceId, lenderIds)
    this.#mark(serviceId)
  }

  /** Sets routers that may hold slots of a service, and that know who does (rule P18). */
  guessLenders(serviceId: ServiceId, routerIds: readonly RouterId[]): void {
    const guess = [...routerIds]
    this.#guesses.add(guess)
    this.setLenders(serviceId, guess)
  }

  /** Replaces a guess by the lenders that another router has named. Any other list stays. */
  referred(serviceId: ServiceId, lenderIds: readonly RouterId[]): void {
    if (this.#isGuessed(serviceId) && lenderIds.length > 0) this.setLenders(serviceId, lenderIds.slice(0, LENDERS_MAX))
  }

  /** Lists the routers that hold slots of a service, with this one if it does, for a router that only guesses. */
  refer(serviceId: ServiceId, ownId: RouterId): readonly RouterId[] {
    if (this.#isGuessed(serviceId)) return NOBODY
    const others = this.#lendersByService.get(serviceId) ?? NOBODY
    return this.#options.find(serviceId)?.machine.counts().slotsAssigned ? [ownId, ...others] : others
  }

  #isGuessed(serviceId: ServiceId): boolean {
    return this.#guesses.has(this.#lendersByService.get(serviceId) ?? NOBODY)
  }

  /** Marks a service whose queue may have changed, so that its lenders are updated. */
  noteQueue(serviceId: ServiceId): void {
    if (this.#lendersByService.has(serviceId)) this.#mark(serviceId)
  }

  /**
   * Returns the pending messages for each lender.
   *
   * @param open opens a stream to a lender and calls `connected`, or returns false; `retry` starts the next attempt
   */
  collect(open: (lenderId: RouterId) => boolean): ReadonlyMap<RouterId, BorrowerNews> {
    this.#hasNews = false
    const nowMs = this.#options.nowMs()
    const news = new Map<RouterId, BorrowerNews>()
    const dirty = [...this.#dirty]
    this.#dirty.clear()
    for (const serviceId of dirty) this.#collectNeeds(serviceId, nowMs, open, news)
    for (const lender of this.#lenders.values()) {
      if (!lender.isConnected || lender.returns.length === 0) continue
      newsFor(news, lender.id).returns.push(...lender.returns)
      lender.returns = []
    }
    return news
  }

  /**
   * Handles a newly opened stream to a router that lends slots.
   * @returns the grant ids of the borrowed slots that are still in use, which must be the first message on the stream
   */
  connected(lenderId: RouterId): readonly number[] {
    const lender = this.#open(lenderId)
    lender.isConnected = true
    lender.isDead = false
    lender.lastGrantId = 0
    lender.sent.clear()
    lender.returns = []
    return [...lender.held.keys()]
  }

  /** Retries a lender that was unreachable. */
  retry(lenderId: RouterId): void {
    for (const [serviceId, lenderIds] of this.#lendersByService)
      if (lenderIds.includes(lenderId)) this.noteQueue(serviceId)
    for (const serviceId of this.#awaited.keys()) this.#mark(serviceId)
  }

  /**
   * Gives an arriving slot to the next request, or returns it if none waits.
   */
  granted(lenderId: RouterId, grant: SlotGrant): void {
    const lender = this.#lenders.get(lenderId)
    if (lender === undefined || !lender.isConnected) return
    lender.lastGrantId = grant.grantId
    const slot = new BorrowedSlot(lenderId, grant, this.#options.nowMs())
    const key = queueKeyOf(slot.serviceId, slot.pinnedTo)
    lender.sent.get(key)?.shift()
    if (lender.sent.get(key)?.length === 0) lender.sent.delete(key)
    lender.held.set(grant.grantId, slot)
    this.borrowed += 1
    const isRefused = (this.#refused.get(slot.instanceId) ?? Number.NEGATIVE_INFINITY) > this.#options.nowMs()
    if (!isRefused && this.#bind(slot)) return
    this.borrowedUnused += 1
    // Return an unreachable instance's slot as `connect-failed`, so that the lender ejects it and lends another one's
    // slot.
    this.#giveBack(slot, isRefused ? 'connect-failed' : 'unused')
    if (isRefused) this.noteQueue(slot.serviceId)
  }

  /** Temporarily rejects slots of unreachable instances. @returns the borrowed slots that are in use on them */
  refuseSlotsOf(instanceIds: ReadonlySet<InstanceId>): readonly BorrowedSlot[] {
    const nowMs = this.#options.nowMs()
    for (const [instanceId, untilMs] of this.#refused) if (untilMs <= nowMs) this.#refused.delete(instanceId)
    for (const instanceId of instanceIds) this.#refused.set(instanceId, nowMs + REFUSED_MS)
    const slots = [...this.#lenders.values()].flatMap(({ held }) => [...held.values()])
    return slots.filter(({ instanceId }) => instanceIds.has(instanceId))
  }

  /** Releases a borrowed slot when its request ends. With `success-async`, the slot stays in use. */
  release(slot: BorrowedSlot, status: ReleaseStatus, latencyMs = -1): void {
    if (status === 'success-async' || slot.isOver) return
    if (this.#mayKeep(slot, status) && this.#bind(slot)) {
      slot.keeps += 1
      return
    }
    this.#giveBack(slot, status, latencyMs)
  }

  /** Handles a broken stream. Requests on the lender's slots continue and are counted locally; no new ones start. */
  lost(lenderId: RouterId): void {
    const lender = this.#lenders.get(lenderId)
    if (lender === undefined) return
    lender.isConnected = false
    lender.sent.clear()
    lender.returns = []
    for (const slot of lender.held.values()) this.#adopt(slot)
  }

  /** Handles a lender's death. Requests on its slots are counted locally, and are reported to it if it returns. */
  dead(lenderId: RouterId): void {
    this.lost(lenderId)
    const lender = this.#lenders.get(lenderId)
    if (lender === undefined) return
    lender.isDead = true
    if (lender.held.size === 0) this.#lenders.delete(lenderId)
  }

  /** Counts all requests on borrowed slots locally too, so that they appear in the report to a new leader. */
  adoptAll(): void {
    for (const { held } of this.#lenders.values()) for (const slot of held.values()) this.#adopt(slot)
  }

  /**
   * Returns true if the stream to a lending router can be closed: no slot is borrowed from it or waiting to be
   * returned, and it has not been asked for one.
   */
  isIdle(lenderId: RouterId): boolean {
    const lender = this.#lenders.get(lenderId)
    if (lender === undefined) return true
    if (lender.held.size > 0 || lender.returns.length > 0) return false
    for (const listed of lender.sent.values()) if (listed.length > 0) return false
    return true
  }

  /** Drops a lender whose idle stream was closed. */
  closed(lenderId: RouterId): void {
    this.#lenders.delete(lenderId)
  }

  /** The routers from which this router has borrowed slots that are in use. */
  get lenderIds(): readonly RouterId[] {
    return [...this.#lenders.values()].filter(({ held, isDead }) => held.size > 0 && !isDead).map(({ id }) => id)
  }

  /** Lists the borrowed slots. */
  uses(): readonly BorrowedUse[] {
    return [...this.#lenders.values()].flatMap(({ id, held }) =>
      [...held.values()].map(({ serviceId, instanceId }) => ({ routerId: id, serviceId, instanceId })),
    )
  }

  #mark(serviceId: ServiceId): void {
    this.#dirty.add(serviceId)
    this.#noteNews()
  }

  #open(id: RouterId): Lender {
    return this.#lenders.getOrInsertComputed(id, () => ({
      id,
      isConnected: false,
      isDead: false,
      lastGrantId: 0,
      held: new Map(),
      sent: new Map(),
      returns: [],
    }))
  }

  #collectNeeds(
    serviceId: ServiceId,
    nowMs: number,
    open: (lenderId: RouterId) => boolean,
    news: Map<RouterId, BorrowerNews>,
  ): void {
    const service = this.#options.find(serviceId)
    const borrows = service !== undefined && !service.machine.isSelfSufficient(nowMs)
    const requests = borrows ? service.machine.nextRequests(NEED_REQUESTS_MAX, nowMs) : NO_REQUESTS
    const lenderIds = this.#lendersByService.get(serviceId) ?? NOBODY
    const order = { isNewestFirst: service?.machine.isNewestFirst === true, nowMs }
    const tellAll = (wanted: Wanted): void => {
      const listed = wanted.requests.map((request, at, all) => ({
        ticket: request.link.ticket,
        standing: request.link.line && standingOf(request, all.slice(0, at), order),
      }))
      for (const lender of this.#lenders.values())
        if (!wanted.lenderIds.includes(lender.id)) this.#tell(lender, wanted, NOTHING, nowMs, news)
      for (const lenderId of wanted.lenderIds) {
        const known = this.#lenders.get(lenderId)
        if (!known?.isConnected && !(service?.isAskedFor && open(lenderId))) continue
        const lender = this.#lenders.get(lenderId)
        if (lender !== undefined) this.#tell(lender, wanted, listed, nowMs, news)
      }
    }
    tellAll({ serviceId, pinnedTo: undefined, requests, lenderIds })
    if (service?.sessions !== undefined || this.#awaited.has(serviceId))
      for (const wanted of this.#takePinned(serviceId, service)) tellAll(wanted)
  }

  /** Lists the queues of instances that have requests, and those that have emptied since the last call. */
  #takePinned(serviceId: ServiceId, service: SharedService | undefined): readonly Wanted[] {
    const pinned = service?.machine.pinned
    const awaited = [...(pinned?.instanceIds() ?? [])].filter(instanceId => pinned!.lengthOf(instanceId) > 0)
    const instanceIds = new Set([...awaited, ...(this.#awaited.get(serviceId) ?? [])])
    if (awaited.length === 0) this.#awaited.delete(serviceId)
    else this.#awaited.set(serviceId, awaited)
    return [...instanceIds].map(pinnedTo => ({
      serviceId,
      pinnedTo,
      requests: pinned?.first(pinnedTo, NEED_REQUESTS_MAX) ?? NO_REQUESTS,
      lenderIds: service?.sessions?.lendersOf(pinnedTo) ?? NOBODY,
    }))
  }

  #tell(
    lender: Lender,
    { serviceId, pinnedTo, requests }: Wanted,
    listed: readonly Listed[],
    nowMs: number,
    news: Map<RouterId, BorrowerNews>,
  ): void {
    const key = queueKeyOf(serviceId, pinnedTo)
    const sent = lender.sent.get(key)
    if (knowsEnough(sent ?? NOTHING, listed) || !lender.isConnected) return
    if (listed.length === 0) lender.sent.delete(key)
    else lender.sent.set(key, [...listed])
    const waiting = listed.map(({ standing }, at) => describe(requests[at]!, standing, nowMs))
    const need = {
      serviceId,
      lastGrantId: lender.lastGrantId,
      waiting,
      ...(this.#isGuessed(serviceId) && { isGuess: true }),
    }
    newsFor(news, lender.id).needs.push(pinnedTo === undefined ? need : { ...need, pinnedTo })
  }

  /** Gives the slot to the next queued request. Returns false if there is none. */
  #bind(slot: BorrowedSlot): boolean {
    const request = this.#options.find(slot.serviceId)?.machine.takeNextRequest(this.#options.nowMs(), slot.pinnedTo)
    if (request === undefined) return false
    this.served += 1
    this.noteQueue(slot.serviceId)
    request.granted(slot)
    return true
  }

  #mayKeep(slot: BorrowedSlot, status: ReleaseStatus): boolean {
    if (slot.adopted !== undefined || slot.keeps >= KEEPS_MAX || !this.#lenders.get(slot.lenderId)?.isConnected)
      return false
    // Reuse the slot only after a success, because nothing else proves that the instance is still reachable. The lender
    // may have lost it meanwhile.
    if (status !== 'success') return false
    const machine = this.#options.find(slot.serviceId)?.machine
    // Only the lender knows whether a newer request has come to another router.
    if (machine === undefined || machine.isNewestFirst) return false
    const nowMs = this.#options.nowMs()
    const [next] = machine.nextRequests(1, nowMs)
    if (next?.share !== undefined && nowMs - slot.borrowedAtMs >= SORTED_KEEP_MS) return false
    return next !== undefined && next.link.sinceMs <= slot.keepBeforeMs + AGE_SLACK_MS
  }

  #giveBack(slot: BorrowedSlot, status: ReleaseStatus, latencyMs = -1): void {
    slot.isOver = true
    const lender = this.#lenders.get(slot.lenderId)
    if (lender?.held.delete(slot.grantId) && lender.isConnected) {
      lender.returns.push({ grantId: slot.grantId, status, latencyMs })
      this.#noteNews()
    }
    if (lender?.isDead && lender.held.size === 0) this.#lenders.delete(lender.id)
    if (slot.adopted !== undefined) this.#serviceOf(slot)?.giveBack(slot.adopted, status, latencyMs)
  }

  #adopt(slot: BorrowedSlot): void {
    if (slot.adopted === undefined) slot.adopted = this.#serviceOf(slot)?.adopt(slot.instance)
  }

  #serviceOf({ serviceId }: BorrowedSlot): SharedService | undefined {
    return this.#options.find(serviceId)
  }

  #noteNews(): void {
    if (this.#hasNews) return
    this.#hasNews = true
    this.#options.onNews()
  }
}

const CROWDS = ['routeCrowd', 'clientCrowd', 'senderCrowd'] as const

/** Returns true if the lender's list of waiting requests is still accurate enough that it needs no update. */
function knowsEnough(sent: readonly Listed[], listed: readonly Listed[]): boolean {
  if (sent.length > listed.length || (sent.length < listed.length && sent.length < KNOWN_ENOUGH)) return false
  const [told, now] = [sent[0]?.standing, listed[0]?.standing]
  // Requests in flight have ended, so the next one has a better claim than the lender knows.
  if (told && now && CROWDS.some(crowd => now[crowd] < told[crowd])) return false
  return sent.every(({ ticket }, index) => listed[index]!.ticket === ticket)
}

function describe({ link }: QueuedRequest, standing: Standing | undefined, nowMs: number): NeedingRequest {
  const request = {
    ageMs: Math.max(0, nowMs - link.sinceMs),
    priority: link.priority,
    flow: link.flow?.key ?? 0,
    leftMs: link.deadlineMs - nowMs,
  }
  if (standing === undefined) return request
  const { turnSinceMs, ...crowds } = standing
  return { ...request, standing: { ...crowds, turnAgeMs: Math.max(0, nowMs - turnSinceMs) } }
}

function newsFor(news: Map<RouterId, BorrowerNews>, lenderId: RouterId): BorrowerNews {
  return news.getOrInsertComputed(lenderId, () => ({ needs: [], returns: [] }))
}
