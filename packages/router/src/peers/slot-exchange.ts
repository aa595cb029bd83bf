import type { ServerDuplexStream } from '@grpc/grpc-js'
import {
  type BackoffLimits,
  BoundedMap,
  type CancelTimer,
  type Clock,
  computeRetryMs,
  type InstanceId,
  type Logger,
  type RouterId,
  type ServiceId,
  WaiterError,
} from '@waiter/base'
import { systemClock } from '@waiter/base/node'
import type { PeerChange, RpcClients } from '@waiter/protocol'
import type { BorrowRequest, BorrowResponse, RouterServiceServer } from '@waiter/protocol/messages'
import {
  type BorrowedSlot,
  type BorrowedUse,
  chooseHomes,
  EVERYBODY_MAX,
  type FindService,
  hashText,
  type ReleaseStatus,
  SlotBorrower,
  type SlotGrant,
  SlotLender,
} from '@waiter/slots'
import { LenderLine } from './lender-line.ts'
import { fromGrant, toNeed, toReturn } from './peer-wire.ts'

/** The retry delays for an unreachable lender. */
const RETRY: BackoffLimits = { firstMs: 20, maxMs: 1_000 }
/**
 * The interval of the check for idle streams between routers, so a stream is closed after one to two intervals without
 * use. The interval is long because reopening a stream delays a request.
 */
const IDLE_CHECK_MS = 300_000

/** The limit on dead routers that are tracked. */
const DEAD_MAX = 1_000

export interface SlotExchangeOptions {
  readonly routerId: RouterId
  readonly clients: Pick<RpcClients, 'router'>
  readonly find: FindService
  /** The clock used by the requests of the services that `find` returns. */
  readonly clock?: Clock
  /** The source of jitter for retries. Defaults to `Math.random`. */
  readonly random?: () => number
  readonly log: Logger
}

/** Counters for status output and metrics. */
export interface ExchangeCounts {
  readonly lent: number
  readonly borrowed: number
  readonly borrowedUnused: number
  readonly served: number
  readonly lentNow: readonly BorrowedUse[]
  readonly borrowedNow: readonly BorrowedUse[]
}

type BorrowCall = ServerDuplexStream<BorrowRequest, BorrowResponse>

/**
 * Lends and borrows slots over gRPC, with one stream per borrower and lender. A stream opens on demand and closes when
 * idle. News are batched, at least for a turn of the event loop. `SlotLender` and `SlotBorrower` make the decisions.
 */
export class SlotExchange {
  readonly #options: SlotExchangeOptions
  readonly #lender: SlotLender
  readonly #borrower: SlotBorrower
  readonly #addresses: Map<RouterId, string> = new Map()
  /** The routers that were declared dead and get no slots until they rejoin. The value is true once that was logged. */
  readonly #dead = new BoundedMap<RouterId, boolean>(DEAD_MAX)
  readonly #lines: Map<RouterId, LenderLine> = new Map()
  readonly #borrowers: Map<RouterId, BorrowCall> = new Map()
  readonly #grants: Map<RouterId, SlotGrant[]> = new Map()
  /** The streams on which a message with grants is being sent. */
  readonly #sending = new WeakSet<BorrowCall>()
  readonly #retries: Map<RouterId, { readonly cancel: CancelTimer | undefined; readonly count: number }> = new Map()
  readonly #idleOnce: Set<RouterId> = new Set()
  readonly #clock: Clock
  #cancelIdleCheck: () => void = () => undefined
  #isFlushDue = false
  #isClosed = false

  constructor(options: SlotExchangeOptions) {
    this.#options = options
    const { find, clock = systemClock } = options
    const nowMs = (): number => clock.nowMs()
    this.#clock = clock
    this.#lender = new SlotLender({ find, nowMs, send: (borrowerId, grant) => this.#sendGrant(borrowerId, grant) })
    this.#borrower = new SlotBorrower({ find, nowMs, onNews: () => this.#scheduleFlush() })
    this.#checkIdleLater()
  }

  /** The gRPC handlers that other routers call. */
  get handlers(): Pick<RouterServiceServer, 'borrow'> {
    return { borrow: (call: BorrowCall) => this.#serve(call) }
  }

  /** Notifies this router's `SlotBorrower` that this service's queue may have changed. */
  noteQueue(serviceId: ServiceId): void {
    this.#borrower.noteQueue(serviceId)
  }

  setLenders(serviceId: ServiceId, lenderIds: readonly RouterId[]): void {
    this.#borrower.setLenders(serviceId, lenderIds)
  }

  /**
   * Registers a new service. Until the leader lists its lenders, the router borrows from the service's home routers,
   * which every router can compute by hashing (rule H2). They refer it to the routers that have the slots (P18). This
   * saves one message and works without a leader.
   *
   * @param isAssigned true if the leader has listed the lenders already, as for a service that was dormant
   */
  serviceOpened(serviceId: ServiceId, isAssigned: boolean): void {
    this.#lender.serviceOpened(serviceId)
    const { routerId } = this.#options
    if (isAssigned || this.#addresses.size < EVERYBODY_MAX) return
    const routers = [routerId, ...this.#addresses.keys()].map(id => ({ routerId: id, hash: hashText(id) }))
    const homes = chooseHomes(hashText(serviceId), routers).filter(id => id !== routerId)
    this.#borrower.guessLenders(serviceId, homes)
  }

  release(slot: BorrowedSlot, status: ReleaseStatus, latencyMs?: number): void {
    this.#borrower.release(slot, status, latencyMs)
  }

  /** Temporarily rejects borrowed slots of these instances. @returns the borrowed slots that are in use on them */
  refuseSlotsOf(instanceIds: ReadonlySet<InstanceId>): readonly BorrowedSlot[] {
    return this.#borrower.refuseSlotsOf(instanceIds)
  }

  /**
   * Counts requests on borrowed slots as this router's own too, so that a new leader learns that those slots are in
   * use.
   */
  adoptAll(): void {
    this.#borrower.adoptAll()
  }

  /** The addresses of the other routers, as a leader last listed them. */
  get peerAddresses(): readonly string[] {
    return [...this.#addresses.values()]
  }

  /** The routers that this one lends to or borrows from. A new leader must wait for them or declare them dead. */
  get relatedRouterIds(): readonly RouterId[] {
    return [...new Set([...this.#lender.borrowerIds, ...this.#borrower.lenderIds])]
  }

  applyPeers({ isFull, peers, dead, awaited }: PeerChange): void {
    if (isFull) this.#addresses.clear()
    if (isFull && awaited !== undefined)
      this.#declareOthersDead(new Set([...awaited, ...peers.map(({ routerId }) => routerId)]))
    for (const { routerId, address } of peers) {
      this.#addresses.set(routerId, address)
      const isBack = this.#dead.delete(routerId)
      // Reconnect to send the lender the slots that we hold, because it may still count some that we dropped or never
      // received.
      if ((isBack || this.#retries.has(routerId)) && !this.#lines.has(routerId)) this.#open(routerId)
      this.#borrower.retry(routerId)
    }
    for (const routerId of dead) this.#declareDead(routerId)
  }

  counts(): ExchangeCounts {
    const { borrowed, borrowedUnused, served } = this.#borrower
    return {
      lent: this.#lender.lent,
      borrowed,
      borrowedUnused,
      served,
      lentNow: this.#lender.uses(),
      borrowedNow: this.#borrower.uses(),
    }
  }

  close(): void {
    this.#isClosed = true
    this.#cancelIdleCheck()
    for (const { cancel } of this.#retries.values()) cancel?.()
    for (const [lenderId, line] of this.#lines) {
      if (this.#borrower.isIdle(lenderId)) line.sayGoodbye()
      else line.cut()
    }
    for (const call of this.#borrowers.values()) call.end()
  }

  // -- borrowing ----------------------------------------------------------------------------------------------------

  /** Flushes at the end of the event loop turn, so that each peer gets at most one message per turn. */
  #scheduleFlush(): void {
    if (this.#isFlushDue) return
    this.#isFlushDue = true
    this.#clock.soon(() => {
      this.#isFlushDue = false
      if (this.#isClosed) return
      const news = this.#borrower.collect(lenderId => this.#open(lenderId))
      for (const [lenderId, message] of news) this.#lines.get(lenderId)?.send(message)
      for (const borrowerId of this.#grants.keys()) this.#flushGrants(borrowerId)
    })
  }

  #open(lenderId: RouterId): boolean {
    const address = this.#addresses.get(lenderId)
    if (address === undefined || this.#isClosed || this.#retries.get(lenderId)?.cancel !== undefined) return false
    const { clients, routerId } = this.#options
    this.#idleOnce.delete(lenderId)
    const line = new LenderLine({
      client: clients.router(address),
      borrowerId: routerId,
      lenderId,
      heldGrantIds: this.#borrower.connected(lenderId),
      onGrant: grant => {
        this.#retries.delete(lenderId)
        this.#borrower.granted(lenderId, grant)
      },
      onReferral: (serviceId, lenderIds) =>
        this.#borrower.referred(
          serviceId,
          lenderIds.filter(id => id !== routerId),
        ),
      onLost: error => this.#onLineLost(lenderId, error),
    })
    this.#lines.set(lenderId, line)
    return true
  }

  /**
   * Reconnects until the lender responds or is dead, because it counts our slots as in use until we report otherwise.
   */
  #onLineLost(lenderId: RouterId, error: Error | undefined): void {
    const count = this.#retries.get(lenderId)?.count ?? 0
    const delayMs = computeRetryMs(RETRY, count, this.#options.random ?? Math.random)
    this.#options.log.info({ err: error, lenderId, delayMs }, 'connection to a lending router lost; retrying')
    this.#lines.delete(lenderId)
    this.#borrower.lost(lenderId)
    const cancel = this.#clock.schedule(delayMs, () => {
      this.#retries.set(lenderId, { cancel: undefined, count: count + 1 })
      if (!this.#lines.has(lenderId)) this.#open(lenderId)
      this.#borrower.retry(lenderId)
    })
    this.#retries.set(lenderId, { cancel, count })
  }

  #checkIdleLater(): void {
    this.#cancelIdleCheck = this.#clock.schedule(IDLE_CHECK_MS, () => {
      this.#closeIdle()
      this.#checkIdleLater()
    })
  }

  #closeIdle(): void {
    for (const [lenderId, line] of this.#lines) {
      if (!this.#borrower.isIdle(lenderId)) this.#idleOnce.delete(lenderId)
      else if (this.#idleOnce.has(lenderId)) {
        this.#idleOnce.delete(lenderId)
        this.#lines.delete(lenderId)
        this.#borrower.closed(lenderId)
        line.sayGoodbye()
      } else this.#idleOnce.add(lenderId)
    }
  }

  // -- lending ------------------------------------------------------------------------------------------------------

  #sendGrant(borrowerId: RouterId, grant: SlotGrant): void {
    this.#grants.getOrInsertComputed(borrowerId, () => []).push(grant)
    this.#scheduleFlush()
  }

  /** Sends a borrower's grants together, after the message that is being sent. */
  #flushGrants(borrowerId: RouterId): void {
    const call = this.#borrowers.get(borrowerId)
    const grants = this.#grants.get(borrowerId)
    if (this.#isClosed || call === undefined || grants === undefined || this.#sending.has(call)) return
    this.#grants.delete(borrowerId)
    this.#sending.add(call)
    call.write({ grants: grants.map(fromGrant), referrals: [] }, () => {
      this.#sending.delete(call)
      this.#flushGrants(borrowerId)
    })
  }

  #serve(call: BorrowCall): void {
    let borrowerId: RouterId | undefined
    const leave = (): void => {
      if (borrowerId === undefined || this.#borrowers.get(borrowerId) !== call) return
      this.#borrowers.delete(borrowerId)
      this.#grants.delete(borrowerId)
      this.#lender.lost(borrowerId)
    }
    call.on('data', (request: BorrowRequest) => {
      try {
        if (request.hello !== undefined) borrowerId = this.#greet(call, request.hello)
        if (borrowerId === undefined || this.#borrowers.get(borrowerId) !== call) return
        this.#refer(call, request)
        this.#receive(borrowerId, request)
      } catch (error) {
        this.#explain(error, request.hello?.borrowerId ?? borrowerId)
        leave()
        call.end()
      }
    })
    call.on('end', () => {
      leave()
      call.end()
    })
    call.on('cancelled', leave)
    call.on('error', leave)
  }

  /** Logs why a borrower's stream is closed. A router that was declared dead keeps retrying, so it is logged once. */
  #explain(error: unknown, borrowerId: RouterId | undefined): void {
    const { log } = this.#options
    if (!(error instanceof WaiterError) || error.code !== 'WTR_ROUTER_GIVEN_UP' || borrowerId === undefined) {
      log.error({ err: error, borrowerId }, 'could not handle a message from a borrowing router; closing its stream')
      return
    }
    if (this.#dead.get(borrowerId) === true) return
    this.#dead.set(borrowerId, true)
    log.warn({ borrowerId }, 'refusing slots to an evicted router until the leader lists it again')
  }

  #greet(call: BorrowCall, { borrowerId, lenderId, heldGrantIds }: NonNullable<BorrowRequest['hello']>): RouterId {
    if (lenderId !== this.#options.routerId)
      throw new WaiterError(`router ${borrowerId} looks for ${lenderId} here`, { code: 'WTR_OTHER_ROUTER' })
    // Refuse a borrower that was declared dead, although it may be alive: if it later exited, the leader would not
    // report that again, and the slots lent to it would never be freed.
    if (this.#dead.has(borrowerId))
      throw new WaiterError(`router ${borrowerId} was given up by the leader`, { code: 'WTR_ROUTER_GIVEN_UP' })
    const former = this.#borrowers.get(borrowerId)
    this.#borrowers.set(borrowerId, call)
    this.#grants.delete(borrowerId)
    former?.end()
    this.#lender.connected(borrowerId, heldGrantIds)
    return borrowerId
  }

  #refer(call: BorrowCall, { needs }: BorrowRequest): void {
    for (const { serviceId, isGuess } of needs) {
      // A borrower that does not read its stream gets no further referrals.
      if (!isGuess || call.writableNeedDrain) continue
      const lenderIds = [...this.#borrower.refer(serviceId, this.#options.routerId)]
      if (lenderIds.length > 0) call.write({ grants: [], referrals: [{ serviceId, lenderIds }] })
    }
  }

  #receive(borrowerId: RouterId, { needs, returns, goodbye }: BorrowRequest): void {
    for (const need of needs) this.#lender.need(borrowerId, toNeed(need))
    for (const slot of returns) this.#lender.returned(borrowerId, toReturn(slot))
    if (!goodbye) return
    this.#borrowers.delete(borrowerId)
    this.#grants.delete(borrowerId)
    this.#lender.gone(borrowerId)
  }

  /**
   * Treats the routers that are missing from the leader's full list of routers as dead, because the leader does not
   * resend death notices that this router has missed.
   */
  #declareOthersDead(living: ReadonlySet<RouterId>): void {
    const known = [...this.relatedRouterIds, ...this.#lines.keys(), ...this.#borrowers.keys(), ...this.#retries.keys()]
    for (const routerId of new Set(known)) if (!living.has(routerId)) this.#declareDead(routerId)
  }

  #declareDead(routerId: RouterId): void {
    this.#dead.set(routerId, false)
    this.#addresses.delete(routerId)
    this.#retries.get(routerId)?.cancel?.()
    this.#retries.delete(routerId)
    this.#lines.get(routerId)?.cut()
    this.#lines.delete(routerId)
    this.#borrower.dead(routerId)
    this.#borrowers.get(routerId)?.end()
    this.#borrowers.delete(routerId)
    this.#grants.delete(routerId)
    this.#lender.gone(routerId)
  }
}
