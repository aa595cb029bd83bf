import type { Clock, InstanceId, RouterId, ServiceId, Term } from '@waiter/base'
import { fillPiece, fromServiceLeases, PIECE_SIZE, type ServiceLeases } from '@waiter/protocol'
import type {
  Assignment,
  AttachResponse,
  PeerRouter,
  RouterQuestion,
  ServiceAssignment,
  SessionUpdate,
} from '@waiter/protocol/messages'
import type { InstanceRef, PlatformStatus } from '@waiter/schedulers'
import { hashText } from '@waiter/slots'
import type { Subscriber } from '../services/subscriber.ts'
import { PendingServices, type PostponedChange } from './pending-services.ts'

/** The sending half of a router's stream. */
export interface SessionStream {
  /** Returns false under backpressure. The caller must then wait for `onDrain` before it writes again. */
  write(response: AttachResponse): boolean
  onDrain(callback: () => void): void
  end(): void
}

/** Provides the data that a session sends to its router. */
export interface SessionSource {
  /** Returns the router's assignment for a service with its version, or undefined if the service is deleted. */
  leasesFor(
    serviceId: ServiceId,
    routerId: RouterId,
  ): { readonly leases: ServiceLeases; readonly version: number; readonly subscriber: Subscriber } | undefined
  /** Returns true if a router without requests for the service can do without its state for some seconds. */
  mayDefer(serviceId: ServiceId): boolean
  /** True if the leader is overloaded, so that non-urgent updates should wait. */
  readonly isStrained: boolean
  readonly routerCount: number
  /** Returns the other routers that lend slots. */
  peersOf(routerId: RouterId): readonly PeerRouter[]
  /** The routers that are not attached but may still be serving. */
  readonly awaitedRouterIds: readonly RouterId[]
}

/**
 * The approximate size in characters of one instance in a message to a router, and (`REST_SIZE`) of the fixed fields of
 * a service's assignment.
 */
const INSTANCE_SIZE = 256
const REST_SIZE = 1_024

/** Estimates the size in characters from the large fields only, because this runs for every service and router. */
function sizeOf(service: ServiceAssignment | undefined): number {
  if (service === undefined) return 0
  const { definitionJson, instances, summary } = service
  const jsonSize = definitionJson.length + (summary?.sourceTokensJson.length ?? 0)
  return REST_SIZE + jsonSize + instances.length * INSTANCE_SIZE
}

/** Non-urgent changes wait between one and two times this long, so that they are not sent to all routers at once. */
const POSTPONE_MS = 250
/** An overloaded leader postpones changes this many times as long. Further changes to the same services are merged. */
const STRAINED_PERIODS = 8
/**
 * The maximum number of postponed service updates that are sent to all routers together per postponement period.
 * Sending more would delay urgent slot assignments.
 */
const POSTPONED_PER_PERIOD = 2_000

/** Each assignment takes this many deferred services along. More would delay the next urgent one. */
const DEFERRED_PER_MESSAGE = 32

const NO_INSTANCES: InstanceRef[] = []
const NO_ROUTERS = {
  full: false,
  peers: [],
  deadRouterIds: [],
  awaitedRouterIds: [],
  namesAllRouters: false,
  deferredServiceIds: [],
}

/**
 * The leader's session with one attached router. Changed services are sent in batches, at most once per event loop
 * turn. A router that reads slowly gets the newest state, not a backlog.
 */
export class RouterSession {
  /** Distinguishes this session from other sessions of the same router. */
  readonly key: symbol = Symbol('session')
  readonly routerId: RouterId
  readonly nodeId: string
  readonly worker: number
  readonly httpUrl: string
  /** The address at which the router lends slots. Empty if it lends none. */
  readonly peerAddress: string
  readonly gossipAddress: string
  readonly processMark: string
  /** A draining router gets no slots. */
  isDraining = false
  /**
   * The services that have had requests at this router in or since its last complete load report (one that lists all
   * services with requests). Undefined before the first such report.
   */
  loadedServices: Set<ServiceId> | undefined
  #isIntroduced: boolean
  readonly #stream: SessionStream
  readonly #source: SessionSource
  readonly #term: Term
  readonly #turns: Clock
  readonly #pending = new PendingServices()
  /** The dormant services that this session has not sent yet. */
  readonly #deferred = new Set<ServiceId>()
  /** The new and dead peers that have not been announced yet, and the stream version that announced each death. */
  readonly #freshPeers = new Set<RouterId>()
  readonly #deadPeers = new Set<RouterId>()
  #deathsSent: { readonly streamVersion: number; readonly routerId: RouterId }[] = []
  readonly #unreachable = new Map<InstanceId, InstanceRef>()
  #streamVersion = 0
  #isFull = true
  /** True between the parts of a split assignment. */
  #isSplit = false
  #isFlushDue = false
  #isReleaseDue = false
  #isBlocked = false
  #isAllowed = false
  #isClosed = false

  constructor(options: {
    readonly routerId: RouterId
    readonly nodeId: string
    readonly worker: number
    readonly httpUrl: string
    readonly peerAddress?: string
    readonly gossipAddress?: string
    readonly processMark?: string
    readonly stream: SessionStream
    readonly source: SessionSource
    readonly term: Term
    /**
     * True if the router is not in the registry. It may have been declared dead, and may use slots that others now
     * hold.
     */
    readonly isUnregistered?: boolean
    readonly turns: Clock
  }) {
    this.routerId = options.routerId
    this.nodeId = options.nodeId
    this.worker = options.worker
    this.httpUrl = options.httpUrl
    this.peerAddress = options.peerAddress ?? ''
    this.gossipAddress = options.gossipAddress ?? ''
    this.processMark = options.processMark ?? ''
    this.#stream = options.stream
    this.#source = options.source
    this.#term = options.term
    this.#isIntroduced = options.isUnregistered !== true
    this.#turns = options.turns
  }

  /** Queues the service for the next assignment. */
  markDirty(serviceId: ServiceId): void {
    if (this.#deferred.has(serviceId) && this.#source.mayDefer(serviceId)) return
    this.#deferred.delete(serviceId)
    this.#pending.add(serviceId)
    this.#scheduleFlush()
  }

  /**
   * Queues a service for a router that has just attached, and holds nothing of it. While the service is dormant, it may
   * follow the full assignment, so that thousands of them do not keep the router from getting slots.
   */
  defer(serviceId: ServiceId): void {
    if (!this.#source.mayDefer(serviceId)) this.markDirty(serviceId)
    else {
      this.#pending.remove(serviceId)
      this.#deferred.add(serviceId)
    }
  }

  /** Queues the service like `markDirty`, but allows the update to be delayed. */
  postpone(serviceId: ServiceId, change: PostponedChange): void {
    if (this.#deferred.has(serviceId)) return
    this.#pending.postpone(serviceId, change)
    if (!this.#isReleaseDue) this.#releaseLater(1)
  }

  /** Sends a deferred service or a postponed routing change now, because the router has a request for the service. */
  catchUp(serviceId: ServiceId): void {
    if (this.#deferred.delete(serviceId) || this.#pending.isRoutingPostponed(serviceId)) this.markDirty(serviceId)
  }

  #releaseLater(period: number): void {
    this.#isReleaseDue = this.#pending.hasPostponed && !this.#isClosed
    if (!this.#isReleaseDue) return
    this.#turns.schedule(POSTPONE_MS + (hashText(this.routerId) % POSTPONE_MS), () => {
      if (!this.#source.isStrained || period % STRAINED_PERIODS === 0) {
        this.#pending.release(Math.ceil(POSTPONED_PER_PERIOD / Math.max(1, this.#source.routerCount)))
        this.#scheduleFlush()
      }
      this.#releaseLater(period + 1)
    })
  }

  /**
   * Queues the notice that another router has attached. Any pending notice of that router's earlier death is dropped,
   * so that its acknowledgement cannot count for a later death.
   */
  markPeer(routerId: RouterId): void {
    this.#deadPeers.delete(routerId)
    this.#deathsSent = this.#deathsSent.filter(sent => sent.routerId !== routerId)
    if (!this.#isIntroduced) return
    this.#freshPeers.add(routerId)
    this.#scheduleFlush()
  }

  /** True once the router uses this leader's assignments, so that it and its peers may be announced to each other. */
  get isIntroduced(): boolean {
    return this.#isIntroduced
  }

  introduce(): void {
    this.#isIntroduced = true
    for (const { routerId } of this.#source.peersOf(this.routerId)) this.markPeer(routerId)
  }

  /** Queues the notice that another router is dead. `acknowledgedDeaths` reports when this router has confirmed it. */
  markDead(routerId: RouterId): void {
    this.#freshPeers.delete(routerId)
    this.#deadPeers.add(routerId)
    this.#scheduleFlush()
  }

  /** Queues the notice that the requests on an instance must be aborted. */
  markUnreachable(instance: InstanceRef): void {
    this.#unreachable.set(instance.instanceId, instance)
    this.#scheduleFlush()
  }

  /** Returns the dead routers that this stream version acknowledges. Each death is returned only once. */
  acknowledgedDeaths(streamVersion: number): readonly RouterId[] {
    if (this.#deathsSent.length === 0) return []
    const acknowledged = this.#deathsSent.filter(sent => sent.streamVersion <= streamVersion)
    this.#deathsSent = this.#deathsSent.filter(sent => sent.streamVersion > streamVersion)
    return acknowledged.map(({ routerId }) => routerId)
  }

  begin(leaderId: string): void {
    const value = { term: this.#term, leaderId, takesNeedBatches: true }
    this.#stream.write({ message: { $case: 'welcome', value } })
  }

  /** Allows the router to get slots. Sends the first, full assignment even if there is nothing to assign. */
  allow(): void {
    this.#isAllowed = true
    this.#scheduleFlush()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  ask(question: RouterQuestion): void {
    if (!this.#isClosed) this.#stream.write({ message: { $case: 'question', value: question } })
  }

  tellSessions(update: SessionUpdate): void {
    if (!this.#isClosed) this.#stream.write({ message: { $case: 'sessions', value: update } })
  }

  reportPlatforms(platforms: readonly PlatformStatus[]): void {
    if (this.#isClosed || platforms.length === 0) return
    this.#stream.write({ message: { $case: 'platforms', value: { platformsJson: JSON.stringify(platforms) } } })
  }

  /**
   * Marks the session as closed after its stream has ended, because sending its queued changes later would overwrite
   * the state of the router's next session.
   */
  abandon(): void {
    this.#isClosed = true
  }

  close(): void {
    this.#isClosed = true
    this.#stream.end()
  }

  #scheduleFlush(): void {
    if (this.#isFlushDue || this.#isBlocked || this.#isClosed || !this.#isAllowed) return
    this.#isFlushDue = true
    this.#turns.soon(() => {
      this.#isFlushDue = false
      this.#flush()
    })
  }

  get #hasNews(): boolean {
    const count = this.#pending.due.size + this.#freshPeers.size + this.#deadPeers.size + this.#unreachable.size
    return this.#isFull || count + this.#deferred.size > 0
  }

  #flush(): void {
    if (this.#isClosed || !this.#hasNews) return
    this.#streamVersion += 1
    if (!this.#isSplit) this.#releaseDeferred()
    const services = this.#takeServices()
    // The router applies a split assignment when its last part arrives.
    const moreFollows = this.#pending.due.size > 0
    this.#isSplit = moreFollows
    const routers = moreFollows ? NO_ROUTERS : this.#takeRouters()
    const unreachable = moreFollows ? NO_INSTANCES : this.#takeUnreachable()
    const value = { term: this.#term, version: this.#streamVersion, ...services, ...routers, unreachable, moreFollows }
    if (this.#stream.write({ message: { $case: 'assignment', value } })) {
      if (this.#hasNews) this.#scheduleFlush()
      return
    }
    this.#isBlocked = true
    this.#stream.onDrain(() => {
      this.#isBlocked = false
      if (this.#hasNews) this.#scheduleFlush()
    })
  }

  #releaseDeferred(): void {
    let left = DEFERRED_PER_MESSAGE
    for (const serviceId of this.#deferred) {
      if (left-- === 0) return
      this.#deferred.delete(serviceId)
      this.#pending.add(serviceId)
    }
  }

  /** Takes as many due services as fit into one message. */
  #takeServices(): Pick<Assignment, 'upserts' | 'removals'> {
    const removals: ServiceId[] = []
    const take = (serviceId: ServiceId): ServiceAssignment | undefined => {
      const found = this.#source.leasesFor(serviceId, this.routerId)
      this.#pending.remove(serviceId)
      if (found === undefined) {
        removals.push(serviceId)
        return undefined
      }
      const { leases, version, subscriber } = found
      const isKnown = subscriber.knows(this.key, leases.definition)
      subscriber.noteSent(this.key, leases.definition, { streamVersion: this.#streamVersion, version })
      return fromServiceLeases(leases, isKnown)
    }
    const taken = fillPiece(this.#pending.due, take, sizeOf, PIECE_SIZE)
    return { upserts: [...taken].filter(service => service !== undefined), removals }
  }

  #takeUnreachable(): InstanceRef[] {
    if (this.#unreachable.size === 0) return NO_INSTANCES
    const instances = [...this.#unreachable.values()]
    this.#unreachable.clear()
    return instances
  }

  /** Takes the pending updates about other routers, and the marks of a full assignment. */
  #takeRouters(): Omit<Assignment, 'term' | 'version' | 'upserts' | 'removals' | 'unreachable' | 'moreFollows'> {
    const isFull = this.#isFull
    if (!isFull && this.#freshPeers.size + this.#deadPeers.size === 0) return NO_ROUTERS
    this.#isFull = false
    // An unregistered router gets an empty peer list, so that it treats all other routers as dead and closes its
    // streams to them before it rejoins.
    const isAlone = !this.#isIntroduced
    const known = !isAlone && (isFull || this.#freshPeers.size > 0) ? this.#source.peersOf(this.routerId) : []
    const peers = known.filter(peer => isFull || this.#freshPeers.has(peer.routerId))
    const deadRouterIds = [...this.#deadPeers]
    for (const routerId of deadRouterIds) this.#deathsSent.push({ streamVersion: this.#streamVersion, routerId })
    this.#freshPeers.clear()
    this.#deadPeers.clear()
    return {
      full: isFull,
      peers,
      deadRouterIds,
      awaitedRouterIds: isFull && !isAlone ? [...this.#source.awaitedRouterIds] : [],
      namesAllRouters: isFull,
      deferredServiceIds: isFull ? [...this.#deferred] : [],
    }
  }
}
