import type { ClientDuplexStream } from '@grpc/grpc-js'
import { Backoff, type BackoffLimits, type Logger, type RouterId, type ServiceId, type Term } from '@waiter/base'
import {
  type AgentHost,
  type AnswerQuestion,
  type AssignmentChange,
  fromNeed,
  fromSlotsRow,
  fromSuccession,
  type LeaderLink,
  type SourceToken,
  type SuccessionRequest,
  toAssignmentChange,
} from '@waiter/protocol'
import type { Assignment, AttachRequest, AttachResponse, RouterQuestion, Welcome } from '@waiter/protocol/messages'
import type { PlatformStatus } from '@waiter/schedulers'
import type { ServiceDefinition } from '@waiter/services'
import type { LeaderEvent } from '../peers/cluster-contact.ts'
import { joinAssignments } from './join-pieces.ts'
import { LeaderCalls, type LeaderCallsOptions } from './leader-calls.ts'
import { RouterUplink } from './router-uplink.ts'

/** The minimum interval between load reports. Under load, the counters change with every request. */
const REPORT_FLOOR_MS = 50
/** A full load report is sent at this interval, so that a lost report cannot keep an instance running. */
const REPEAT_LOADS_MS = 30_000
/** A stop waits this long for the leader to take note of it. A leader that misses it waits for the usual time-out. */
const LEAVE_MS_MAX = 500
const RECONNECT: BackoffLimits = { firstMs: 20, maxMs: 500 }

type AttachStream = ClientDuplexStream<AttachRequest, AttachResponse>

export interface RouterAgentOptions extends LeaderCallsOptions {
  /** The source of jitter for retries. Defaults to `Math.random`. */
  readonly random?: () => number
  readonly routerId: RouterId
  readonly nodeId: string
  /** The ids of the router's host and of the host's current run. */
  readonly hostId?: string
  readonly startId?: string
  /** The result of `markOwnProcess`. */
  readonly processMark?: string
  /** The worker's number within its node, starting at 1. */
  readonly worker: number
  readonly httpUrl: string
  /** The address at which other routers borrow slots. Absent if this router lends none. */
  readonly peerAddress?: string
  /** Returns this router's gossip address, or an empty string while it has none. */
  readonly gossipAddress?: () => string
  readonly host: AgentHost
  /** Handles the leader's queries. If it is absent, the router responds to every query with null. */
  readonly answer?: AnswerQuestion
  /** Called after each assignment has been applied. */
  readonly onAssignment?: () => void
  readonly onLeaderEvent?: (event: LeaderEvent) => void
  readonly log: Logger
}

/**
 * The router's side of `Coordinator.Attach`: reports load, and applies and acknowledges assignments. Without a leader
 * it keeps reconnecting, and the router serves with its last assignment.
 */
export class RouterAgent extends LeaderCalls implements LeaderLink {
  readonly #options: RouterAgentOptions
  readonly #unsubscribe: () => void
  /** The address of the current stream. */
  #address: string | undefined
  #stream: AttachStream | undefined
  #isClosed = false
  #leaderId: string | null = null
  #term: Term = 0
  /**
   * The last restore of the cluster from a backup that this router has handled. A restore resets `#term`, the leader's
   * Raft term, and this field keeps the same restore from resetting it twice.
   */
  #restored: object | undefined
  /** Undefined until a leader has accepted this router. Start requests and loads are collected anew for each leader. */
  #uplink: RouterUplink | undefined
  #platforms: readonly PlatformStatus[] = []
  /** The definitions that the host cannot return yet. The leader sends each only once. */
  readonly #definitions = new Map<ServiceId, ServiceDefinition>()
  /** The parts of a split assignment that have arrived so far. */
  #pieces: AssignmentChange | undefined
  readonly #backoff: Backoff
  #cancelReconnect: () => void = () => undefined
  #lastReportMs = 0
  #cancelReport: () => void = () => undefined
  #cancelRepeat: () => void = () => undefined
  #isReportDue = false
  #isNeedReportDue = false
  #isAckDue = false
  #areSessionsDue = false
  #isDraining = false

  constructor(options: RouterAgentOptions) {
    super(options)
    this.#options = options
    this.#backoff = new Backoff(RECONNECT, options.random ?? Math.random)
    this.#unsubscribe = options.locator.onLeader(() => this.#onLeader())
    this.#attach()
    this.#repeatLoadsLater()
  }

  get leader(): LeaderLink['leader'] {
    return { isConnected: this.#isWelcome, leaderId: this.#leaderId, term: this.#term }
  }

  get platforms(): readonly PlatformStatus[] {
    return this.#platforms
  }

  needService(definition: ServiceDefinition, sourceTokens: readonly SourceToken[]): void {
    this.#uplink?.need(fromNeed(definition, sourceTokens))
    // Report the load immediately, ignoring the minimum interval: the leader needs it to move a slot from another
    // router, and this router has no running request that would free a slot. All start requests of an event loop turn
    // share one report.
    if (this.#isNeedReportDue) return
    this.#isNeedReportDue = true
    setImmediate(() => {
      this.#isNeedReportDue = false
      this.#report()
    })
  }

  wantSuccession(request: SuccessionRequest): void {
    this.#uplink?.send({ $case: 'succession', value: fromSuccession(request) })
  }

  followService(serviceId: ServiceId): void {
    this.#uplink?.send({ $case: 'follow', value: { serviceIds: [serviceId] } })
  }

  noteLoadChange(): void {
    if (this.#isReportDue) return
    this.#isReportDue = true
    const waitMs = Math.max(0, this.#lastReportMs + REPORT_FLOOR_MS - this.clock.nowMs())
    const report = (): void => this.#report()
    this.#uplink?.lag.probe(this.clock, waitMs)
    // Even a report that is due waits until the end of this event loop turn, so that a burst causes only one report.
    if (waitMs === 0) this.clock.soon(report)
    else this.#cancelReport = this.clock.schedule(waitMs, report)
  }

  setDraining(isDraining: boolean): void {
    this.#isDraining = isDraining
    if (this.#isWelcome) this.#tellDraining()
  }

  /**
   * Reports that another router's process has exited. Without a leader the report is dropped, and the next leader
   * detects the exit later.
   */
  reportEnded(routerId: RouterId): void {
    this.#uplink?.send({ $case: 'ended', value: { routerId } })
  }

  noteReducedUse(): void {
    if (this.#isAckDue) return
    this.#isAckDue = true
    this.clock.soon(() => {
      this.#isAckDue = false
      this.#uplink?.acknowledgeReducedUse()
    })
  }

  noteSessions(): void {
    if (this.#areSessionsDue) return
    this.#areSessionsDue = true
    this.clock.soon(() => {
      this.#areSessionsDue = false
      this.#uplink?.sendSessions()
    })
  }

  async leave(): Promise<void> {
    const stream = this.#stream
    if (stream === undefined || !this.#isWelcome) return
    // The leader ends the stream of a router that has ended, and this one must not attach again.
    this.#isClosed = true
    const { promise, resolve } = Promise.withResolvers<void>()
    const cancel = this.clock.schedule(LEAVE_MS_MAX, resolve)
    stream.on('error', () => resolve()).on('end', resolve)
    this.reportEnded(this.#options.routerId)
    await promise
    cancel()
  }

  close(): void {
    this.#isClosed = true
    this.#uplink?.close()
    this.#uplink = undefined
    this.#cancelReconnect()
    this.#cancelReport()
    this.#cancelRepeat()
    this.#unsubscribe()
    this.#stream?.cancel()
    this.clients.close()
  }

  get #isWelcome(): boolean {
    return this.#uplink !== undefined
  }

  /** Reconnects to the new leader, even if the stream to the old one is still open but unresponsive. */
  #onLeader(): void {
    const address = this.leaderAddress()
    if (this.#isClosed || (address === this.#address && this.#isWelcome)) return
    this.#backoff.reset()
    const stream = this.#stream
    if (stream === undefined) this.#reconnect(0)
    else {
      this.#onLost(stream, undefined, true)
      stream.cancel()
    }
  }

  #tellDraining(): void {
    this.#stream?.write({ message: { $case: 'draining', value: { isOver: !this.#isDraining } } })
  }

  #attach(): void {
    const address = this.leaderAddress()
    this.#address = address
    const stream = this.clients.get(address).attach()
    this.#stream = stream
    const { routerId, nodeId, worker, httpUrl, peerAddress = '', hostId = '', startId = '' } = this.#options
    const gossipAddress = this.#options.gossipAddress?.() ?? ''
    stream.on('data', (response: AttachResponse) => this.#onResponse(stream, response))
    stream.on('error', error => this.#onLost(stream, error))
    stream.on('end', () => this.#onLost(stream, undefined))
    const beliefs = this.#options.host.collectSlots().map(fromSlotsRow)
    const relatedRouterIds = [...this.#options.host.collectRelated()]
    const where = { nodeId, worker, hostId, startId, httpUrl, peerAddress, gossipAddress }
    const value = {
      routerId,
      ...where,
      processMark: this.#options.processMark ?? '',
      relatedRouterIds,
      // Leaders of 0.6.0 read these three.
      joinsPieces: true,
      keepsDeferred: true,
      obeysPermits: true,
      beliefs,
    }
    stream.write({ message: { $case: 'hello', value } })
  }

  #onResponse(stream: AttachStream, response: AttachResponse): void {
    if (stream !== this.#stream) return
    switch (response.message?.$case) {
      case 'welcome':
        this.#onWelcome(stream, response.message.value)
        return
      case 'assignment':
        this.#onAssignment(response.message.value)
        return
      case 'question':
        void this.#answer(stream, response.message.value)
        return
      case 'sessions':
        this.#options.host.sessions?.receive(response.message.value)
        return
      case 'platforms':
        this.#platforms = JSON.parse(response.message.value.platformsJson) as PlatformStatus[]
        return
      default:
    }
  }

  #onWelcome(stream: AttachStream, welcome: Welcome): void {
    const { term, leaderId } = welcome
    const { restored } = this.#options.locator
    if (restored !== undefined && restored !== this.#restored) this.#term = restored.term
    this.#restored = restored
    if (term < this.#term) {
      this.#options.log.warn({ term, knownTerm: this.#term, leaderId }, 'refused a leader of an older term')
      this.#options.onLeaderEvent?.('refused')
      stream.cancel()
      return
    }
    this.#term = term
    this.#uplink = new RouterUplink(stream, this.#options.host, welcome)
    this.#definitions.clear()
    this.#pieces = undefined
    this.#platforms = []
    this.#leaderId = leaderId
    this.#options.log.info({ term, leaderId }, 'attached to the leader')
    this.#options.onLeaderEvent?.('attached')
    if (this.#isDraining) this.#tellDraining()
    // Send start requests first, because the leader ignores the load of a service that it does not know.
    for (const need of this.#options.host.collectNeeds()) this.needService(need.definition, need.sourceTokens)
    this.#report()
  }

  #onAssignment(assignment: Assignment): void {
    const isNewer = assignment.term === this.#term && assignment.version > (this.#uplink?.version ?? 0)
    if (!isNewer) {
      this.#options.log.warn({ term: assignment.term, version: assignment.version }, 'ignored a stale slot assignment')
      return
    }
    const { host } = this.#options
    for (const { serviceId, definitionJson } of assignment.upserts) {
      const known = definitionJson === '' && !this.#definitions.has(serviceId) && host.definitionOf?.(serviceId)
      if (known) this.#definitions.set(serviceId, known)
    }
    const change = joinAssignments(this.#pieces, toAssignmentChange(assignment, this.#definitions))
    this.#pieces = assignment.moreFollows ? change : undefined
    if (assignment.moreFollows) return
    host.applyAssignment(change)
    this.#options.onAssignment?.()
    if (host.definitionOf !== undefined) this.#definitions.clear()
    this.#backoff.reset()
    const serviceIds = change.upserts.map(({ definition }) => definition.id)
    this.#uplink?.acknowledge(assignment.version, serviceIds)
  }

  /** Responds to a query from the leader. On a failure it sends nothing, so the leader waits until its timeout. */
  async #answer(stream: AttachStream, question: RouterQuestion): Promise<void> {
    const { answer, log } = this.#options
    try {
      const answerJson = JSON.stringify((await answer?.(question.topic, JSON.parse(question.argumentJson))) ?? null)
      if (stream !== this.#stream) return
      stream.write({ message: { $case: 'answer', value: { questionId: question.questionId, answerJson } } })
    } catch (error) {
      log.warn({ err: error, topic: question.topic }, 'could not answer a query from the leader')
    }
  }

  #onLost(stream: AttachStream, error: Error | undefined, hasNewLeader = false): void {
    if (stream !== this.#stream || this.#isClosed) return
    if (this.#isWelcome)
      this.#options.log.warn({ cause: error?.message }, 'leader connection lost; still serving requests')
    this.#stream = undefined
    this.#uplink?.close()
    this.#uplink = undefined
    this.#options.host.leaderLost()
    this.#options.onLeaderEvent?.('lost')
    const delayMs = this.#backoff.nextMs()
    this.#reconnect(hasNewLeader ? 0 : delayMs)
  }

  #reconnect(delayMs: number): void {
    this.#cancelReconnect()
    this.#cancelReconnect = this.clock.schedule(delayMs, () => this.#attach())
  }

  #repeatLoadsLater(): void {
    this.#cancelRepeat = this.clock.schedule(REPEAT_LOADS_MS, () => {
      this.#repeatLoadsLater()
      this.#uplink?.repeatLoads()
      this.#options.host.packDormant?.()
    })
  }

  #report(): void {
    this.#isReportDue = false
    this.#cancelReport()
    // Without a leader, send nothing: the services stay marked as changed, so their load is reported to the next
    // leader.
    if (!this.#isWelcome) return
    this.#lastReportMs = this.clock.nowMs()
    this.#uplink?.report()
  }
}
